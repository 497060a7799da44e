"""An HTTP server whose capacity is known by construction. It shares no code with swarmproof.

    python known_capacity.py PORT CAPACITY [queue | varied | shed | collapse]

It is one first-come, first-served queue in which every request takes 1 / CAPACITY seconds, without using the CPU.
`varied` draws each time uniformly between 0.2 and 1.8 times that.
`shed` answers 503 at once instead of letting a request wait for more than 20 ms. `collapse` stays at a third of its
speed for good once a request has waited for 50 ms; `GET /count` returns how many requests it has answered with 200.
"""

import random
import select
import socket
import sys
import time
from collections import deque

OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
BUSY = b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n"


def serve(port: int, capacity: float, mode: str = "queue") -> None:
    listener = socket.create_server(("127.0.0.1", port), backlog=4096)
    poller, rng = select.epoll(), random.Random(1)
    clients: dict[int, socket.socket] = {}
    waiting: deque[tuple[float, socket.socket]] = deque()
    poller.register(listener, select.EPOLLIN)
    free_at, service_s, served = 0.0, 1 / capacity, 0
    print(f"listening on {listener.getsockname()[1]}", flush=True)
    while True:
        # epoll counts in milliseconds, which is many service times of a fast server: that one polls while it has work.
        is_polling = service_s < 0.0002 and time.monotonic() < free_at + 0.001
        for number, _ in poller.poll(
            0 if is_polling else max(0.0, waiting[0][0] - time.monotonic()) if waiting else -1
        ):
            if number == listener.fileno():
                client = listener.accept()[0]
                client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                clients[client.fileno()] = client
                poller.register(client, select.EPOLLIN)
                continue
            client, now = clients[number], time.monotonic()
            try:
                data = client.recv(65536)
            except OSError:
                data = b""
            if not data:
                clients.pop(number).close()
            elif data.startswith(b"GET /count"):
                send(client, b"HTTP/1.1 200 OK\r\nContent-Length: 12\r\n\r\n%12d" % served)
            elif mode == "shed" and free_at - now > 0.02:
                send(client, BUSY)
            else:
                if mode == "collapse" and free_at - now > 0.05:
                    service_s = 3 / capacity
                for _ in range(data.count(b" HTTP/1.1\r\n")):  # a client may pipeline
                    free_at = max(free_at, now) + service_s * (rng.uniform(0.2, 1.8) if mode == "varied" else 1)
                    waiting.append((free_at, client))
        now = time.monotonic()
        while waiting and waiting[0][0] <= now:
            served += send(waiting.popleft()[1], OK)


def send(client: socket.socket, data: bytes) -> bool:
    try:
        client.sendall(data)
    except OSError:
        return False
    return True


if __name__ == "__main__":
    serve(int(sys.argv[1]), float(sys.argv[2]), *sys.argv[3:])
