"""Marks the packets of Locust's HTTP client, so that a capture can separate users from proofs and final reads.

Both send the same headers. The mark is the IP type of service, so no request changes and no code is patched.
"""

import _socket
import sys

USER_MARK = 0x20


def _mark(event: str, arguments: tuple) -> None:
    if event != "socket.connect" or arguments[0].family != _socket.AF_INET:
        return
    frame = sys._getframe()
    while frame := frame.f_back:
        if frame.f_globals.get("__name__") == "locust.clients":
            arguments[0].setsockopt(_socket.IPPROTO_IP, _socket.IP_TOS, USER_MARK)
            return


if __name__ == "sitecustomize":
    sys.addaudithook(_mark)
