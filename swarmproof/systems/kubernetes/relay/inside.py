"""The relay's program, whose standard input and output are a tunnel. It is sent to the pod, and must run on Python 3.9.

OPEN has the JSON [host, port, is_probe]. OPENED answers a probe, and a connection that could not be made.
"""

import errno
import json
import os
import resource
import signal
import socket
import sys
import threading
import time
from contextlib import suppress

from swarmproof.running.launcher.pods.tunnel import PIECE_BYTES, SILENCE_S, Connection, Kind, Tunnel

#: Each takes two threads at both ends.
MAX_CONNECTIONS = 4000
PROBE_WITHIN_S = 1.5
#: Long enough for several repeated SYNs, which a server with a full backlog needs.
_CONNECT_WITHIN_S = 35.0
_OTHER_DESCRIPTORS = 1024
_AGAIN_S = 0.05


def main() -> None:
    """The argument names the socket of the container's main process, which ends when this process does."""
    signal.alarm(int(SILENCE_S))
    allow_connections()
    threading.excepthook = _crash
    with socket.socket(socket.AF_UNIX) as container:
        while container.connect_ex("\0" + sys.argv[1]):
            time.sleep(_AGAIN_S)
        tunnel = Tunnel(_write)
        tunnel.send(Kind.HELLO)
        while data := os.read(0, PIECE_BYTES):
            for kind, number, payload in tunnel.receive(data):
                if kind is Kind.HEARTBEAT:
                    signal.alarm(int(SILENCE_S))
                    tunnel.send(kind, payload)
                elif kind is Kind.OPEN:
                    host, port, is_probe = json.loads(payload)
                    arguments = (tunnel, number, (host, port), None if is_probe else tunnel.add(number))
                    threading.Thread(target=_connect, args=arguments, daemon=True).start()
        os._exit(0)


def allow_connections() -> None:
    """Raise this process's limit of open files as far as the connections need."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = MAX_CONNECTIONS + _OTHER_DESCRIPTORS
    with suppress(OSError, ValueError):
        if 0 < soft < wanted:
            resource.setrlimit(resource.RLIMIT_NOFILE, (hard if 0 < hard < wanted else wanted, hard))


def _connect(tunnel: Tunnel, number: int, address: tuple[str, int], connection: "Connection | None") -> None:
    try:
        with socket.socket(socket.AF_INET6 if ":" in address[0] else socket.AF_INET) as server:
            server.settimeout(_CONNECT_WITHIN_S if connection else PROBE_WITHIN_S)
            server.connect(address)
            if connection:
                connection.carry(server)
            else:
                tunnel.send(Kind.OPENED, b"", number)
    except OSError as error:
        tunnel.send(Kind.OPENED, errno.errorcode[error.errno or errno.ETIMEDOUT].encode(), number)
        if connection:
            connection.refuse()


def _write(data: bytes) -> None:
    while data:
        data = data[os.write(1, data) :]


def _crash(failure: threading.ExceptHookArgs) -> None:
    """A connection that fails here, as for lack of threads, must not pass for the application's failure."""
    os.write(2, repr(failure.exc_value).encode())
    os._exit(1)
