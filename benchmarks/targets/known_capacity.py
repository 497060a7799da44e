"""A server whose capacity is known by construction, for HTTP GETs and envelope echoes. It uses no code of swarmproof.

    python known_capacity.py PORT CAPACITY [queue | varied | shed | collapse] [LOGIN_SECONDS]

It is one first-come, first-served queue in which every request takes 1 / CAPACITY seconds, without using the CPU.
`GET /login` takes LOGIN_SECONDS in the same queue.

- `varied` draws each time uniformly between 0.2 and 1.8 times that.
- `shed` answers 503 at once instead of letting a request wait for more than 20 ms.
- `collapse` drops to a third of its speed for good once a request has waited for 50 ms.
"""

import contextlib
import random
import select
import socket
import sys
import time
from collections import defaultdict, deque
from collections.abc import Iterator

OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
BUSY = b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n"


def take_replies(received: bytearray) -> Iterator[tuple[bytes, bool]]:
    """One for each complete request, which is removed, and whether that was a login."""
    while received:
        is_http = received[0] == ord("G")
        end = received.find(b"\r\n\r\n") + 4 if is_http else int.from_bytes(received[:4], "big") + 4
        if not 4 < end <= len(received):
            return
        yield OK if is_http else bytes(received[:end]), received.startswith(b"GET /login")
        del received[:end]


class Server:
    def __init__(self, port: int, capacity: float, mode: str = "queue", login_s: str = "0") -> None:
        self._listener = socket.create_server(("127.0.0.1", port), backlog=4096)
        self._poller = select.epoll()
        self._poller.register(self._listener, select.EPOLLIN)
        self._clients: dict[int, tuple[socket.socket, bytearray]] = {}
        self._waiting: deque[tuple[float, socket.socket, bytes]] = deque()
        self._capacity, self._mode, self._rng = capacity, mode, random.Random(1)
        self._service_s, self._login_s, self._free_s = 1 / capacity, float(login_s), 0.0

    def serve(self) -> None:
        print(f"listening on {self._listener.getsockname()[1]}", flush=True)
        waiting = self._waiting
        while True:
            for number, _ in self._poller.poll(max(0.0, waiting[0][0] - time.monotonic()) if waiting else -1):
                if number == self._listener.fileno():
                    self._accept()
                else:
                    self._read(number)
            now, due = time.monotonic(), defaultdict(list)
            while waiting and waiting[0][0] <= now:
                _, client, reply = waiting.popleft()
                due[client].append(reply)
            for client, replies in due.items():
                with contextlib.suppress(OSError):
                    client.sendall(b"".join(replies))

    def _accept(self) -> None:
        client = self._listener.accept()[0]
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._clients[client.fileno()] = client, bytearray()
        self._poller.register(client, select.EPOLLIN)

    def _read(self, number: int) -> None:
        client, received = self._clients[number]
        data = b""
        with contextlib.suppress(OSError):
            data = client.recv(65536)
        if not data:
            self._clients.pop(number)[0].close()
        received += data
        now = time.monotonic()
        for reply, is_login in take_replies(received):
            if self._mode == "shed" and self._free_s - now > 0.02:
                self._waiting.appendleft((now, client, BUSY))
                continue
            if self._mode == "collapse" and self._free_s - now > 0.05:
                self._service_s = 3 / self._capacity
            factor = self._rng.uniform(0.2, 1.8) if self._mode == "varied" else 1
            self._free_s = max(self._free_s, now) + (self._login_s if is_login else self._service_s * factor)
            self._waiting.append((self._free_s, client, reply))


if __name__ == "__main__":
    Server(int(sys.argv[1]), float(sys.argv[2]), *sys.argv[3:]).serve()
