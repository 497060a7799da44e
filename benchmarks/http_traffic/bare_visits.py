"""The visits of locustfile.py on gevent's sockets, as two floors.

`bare` has no users, HTTP parser, timeouts or statistics. `minimal` adds only what every client in Locust needs: a
new user with its greenlet and task loop, a timeout, a parsed head with its cookie, and a row in Locust's table.
"""

import gc
import os
import random
import signal
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

import gevent
import orjson
from gevent import socket, ssl
from gevent.pool import Group

_ADDRESS = ("127.0.0.1", int(os.environ["TRAFFIC_HOST"].rpartition(":")[2]))
_STEPS = range(1, int(os.environ["TRAFFIC_VISIT_REQUESTS"]) + 1)
_LIMIT_S = int(os.environ["TRAFFIC_LIMIT_S"])
_counts = {"num_requests": 0, "num_failures": 0}
_visitors = Group()


def _connect(context: ssl.SSLContext) -> ssl.SSLSocket:
    plain = socket.socket()
    plain.connect(_ADDRESS)
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return context.wrap_socket(plain, server_hostname=_ADDRESS[0])


def _get(sock: ssl.SSLSocket, step: int, cookie: str) -> tuple[bytes, str]:
    """Check a page, and return the whole response and its trace id."""
    number = random.getrandbits(30)
    head = f"GET /api/visits/{step}?id={number} HTTP/1.1\r\nHost: shop\r\nCookie: session={cookie}\r\n\r\n"
    sock.sendall(head.encode())
    response = sock.recv(65_536)
    page = orjson.loads(response.partition(b"\r\n\r\n")[2])
    _counts["num_requests"] += 1
    _counts["num_failures"] += page["id"] != number or page["session"] != cookie
    return response, page["trace"]


def _visit_bare(context: ssl.SSLContext) -> None:
    with _connect(context) as sock:
        cookie = ""
        for step in _STEPS:
            _, trace = _get(sock, step, cookie)
            cookie = cookie or trace


def _minimal_visit(context: ssl.SSLContext) -> Callable[[], object]:
    from locust import User, task  # it patches the process, which the bare socket is spared
    from locust.env import Environment
    from locust.exception import StopUser

    from swarmproof.protocols.http_parsing.heads import head_at

    class Visitor(User):
        @task
        def visit(self) -> None:
            with gevent.Timeout(_LIMIT_S), _connect(context) as sock:
                cookie = ""
                for step in _STEPS:
                    start_s = time.perf_counter()
                    head = head_at(_get(sock, step, cookie)[0])
                    if head is None or head.status != 200:
                        _counts["num_failures"] += 1
                        break
                    if head.sets_cookies:
                        cookie = head.values("set-cookie")[0].partition(";")[0].partition("=")[2]
                    took_ms = (time.perf_counter() - start_s) * 1000
                    self.environment.stats.log_request("GET", f"step {step}", took_ms, head.size)
            raise StopUser

    environment = Environment()
    return lambda: Visitor(environment).start(_visitors).get()


def _repeat(visit: Callable[[], object]) -> None:
    while True:
        visit()


def main() -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations("bundle.pem")
    visit = _minimal_visit(context) if sys.argv[1] == "minimal" else partial(_visit_bare, context)
    gc.freeze()
    users = [gevent.spawn(_repeat, visit) for _ in range(int(os.environ["TRAFFIC_USERS"]))]
    gevent.signal_handler(signal.SIGTERM, gevent.killall, users)
    gevent.joinall(users, timeout=_LIMIT_S, raise_error=True)
    _visitors.kill()
    Path("summary.json").write_bytes(orjson.dumps([_counts]))


if __name__ == "__main__":
    main()
