"""The GET of locustfile.py in callbacks of gevent's event loop: the floor for a Python client at each pace.

It has no greenlets, HTTP parser, timeouts or statistics. In an open loop it sleeps until each request is due, so it is
late by the time that the machine takes to wake it.
"""

import gc
import os
import random
import signal
import socket
import ssl
import sys
import time
from collections import deque
from pathlib import Path

import gevent
import orjson
from gevent.event import Event

_ADDRESS = ("127.0.0.1", int(os.environ["TRAFFIC_HOST"].rpartition(":")[2]))
_THINK_S = float(os.environ["TRAFFIC_THINK_S"])
_RATE = int(os.environ["TRAFFIC_RATE"])
_READ = 1  # libev's event mask
_loop = gevent.get_hub().loop
_counts = {"num_requests": 0, "num_failures": 0}
_idle: deque[User] = deque()


class User:
    def __init__(self, context: ssl.SSLContext | None) -> None:
        sock = socket.create_connection(_ADDRESS)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._sock = context.wrap_socket(sock) if context else sock
        self._token, self._number = os.urandom(60).hex(), 0
        _loop.io(self._sock.fileno(), _READ).start(self._receive)

    def send(self) -> None:
        self._number = number = random.getrandbits(30)
        line = f"GET /api/items/{number}?page={number % 97} HTTP/1.1"
        self._sock.send(f"{line}\r\nHost: shop\r\nAuthorization: Bearer {self._token}\r\n\r\n".encode())

    def _receive(self) -> None:
        item = orjson.loads(self._sock.recv(16_384).partition(b"\r\n\r\n")[2])
        _counts["num_requests"] += 1
        _counts["num_failures"] += item["id"] != self._number
        if _RATE:
            _idle.append(self)
        elif _THINK_S:
            _loop.timer(_THINK_S).start(self.send)
        else:
            self.send()


def _follow_rate() -> None:
    timer, step_ns, backlog = os.timerfd_create(time.CLOCK_MONOTONIC, flags=os.TFD_NONBLOCK), 10**9 // _RATE, 0

    def send_due() -> None:
        nonlocal backlog
        backlog += int.from_bytes(os.read(timer, 8), sys.byteorder)
        while backlog and _idle:
            backlog -= 1
            _idle.popleft().send()

    os.timerfd_settime_ns(timer, initial=step_ns, interval=step_ns)
    _loop.io(timer, _READ).start(send_due)


def main() -> None:
    context = None
    if os.environ["TRAFFIC_LISTENER"] == "tls":
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    users = [User(context) for _ in range(int(os.environ["TRAFFIC_USERS"]))]
    gc.freeze()
    if _RATE:
        _idle.extend(users)
        _follow_rate()
    else:
        _loop.update_now()
        for user in users:  # users that stay in step would send in bursts
            _loop.timer(random.random() * _THINK_S).start(user.send)
    stopped = Event()
    gevent.signal_handler(signal.SIGTERM, stopped.set)
    stopped.wait(int(os.environ["TRAFFIC_LIMIT_S"]))
    Path("summary.json").write_bytes(orjson.dumps([_counts]))


if __name__ == "__main__":
    main()
