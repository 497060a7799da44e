"""The visits of locustfile.py on bare gevent sockets, as a floor: no users, HTTP parser, timeouts or statistics."""

import os
import random
import signal
from pathlib import Path

import gevent
import orjson
from gevent import socket, ssl

_ADDRESS = ("127.0.0.1", int(os.environ["TRAFFIC_HOST"].rpartition(":")[2]))
_STEPS = range(1, int(os.environ["TRAFFIC_VISIT_REQUESTS"]) + 1)
_counts = {"num_requests": 0, "num_failures": 0}


def _visit_forever(context: ssl.SSLContext) -> None:
    while True:
        plain = socket.socket()
        plain.connect(_ADDRESS)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with context.wrap_socket(plain, server_hostname=_ADDRESS[0]) as sock:
            cookie = ""
            for step in _STEPS:
                number = random.getrandbits(30)
                head = f"GET /api/visits/{step}?id={number} HTTP/1.1\r\nHost: shop\r\nCookie: session={cookie}\r\n\r\n"
                sock.sendall(head.encode())
                page = orjson.loads(sock.recv(65_536).partition(b"\r\n\r\n")[2])
                _counts["num_requests"] += 1
                _counts["num_failures"] += page["id"] != number or page["session"] != cookie
                cookie = cookie or page["trace"]


def main() -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations("bundle.pem")
    users = [gevent.spawn(_visit_forever, context) for _ in range(int(os.environ["TRAFFIC_USERS"]))]
    gevent.signal_handler(signal.SIGTERM, gevent.killall, users)
    gevent.joinall(users, timeout=int(os.environ["TRAFFIC_LIMIT_S"]), raise_error=True)
    Path("summary.json").write_bytes(orjson.dumps([_counts]))


if __name__ == "__main__":
    main()
