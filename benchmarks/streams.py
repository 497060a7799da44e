"""The cost of open event streams: swarmproof's client in Locust beside bare gevent sockets, against one server.

    python -m benchmarks.streams [--streams 5000] [--rate 10000] [--seconds 4] [--rounds 2]

The events vary in size, fields and number of lines. The bare client only receives and counts them: it parses neither
chunks nor fields, and records nothing. Ours runs `iter_events()` in a recorded run. Exits with 1 if a target is missed.
"""

import argparse
import json
import math
import os
import random
import resource
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final, NamedTuple

MAX_KIB: Final = 64
MAX_RATIO: Final = 1.5

_HEAD: Final = b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nTransfer-Encoding: chunked\r\n\r\n"
_CLIENTS: Final = Path(__file__).with_name("stream_clients.py")
_TICK_S: Final = 0.002


class Cost(NamedTuple):
    """What `stream_clients` measures."""

    us_per_event: float
    kib_per_stream: float
    events_per_s: float


def varied_chunks(count: int) -> list[bytes]:
    """Return chunks of one event each: mostly tokens of a chat, some with a type and an id, some of several lines."""
    rng, chunks = random.Random(1), []
    for number in range(count):
        text = "".join(rng.choices("abcdefghij klmnopé✓", k=rng.choice((2, 4, 6, 9, 40, 400))))
        delta = {"id": f"chat-{rng.getrandbits(48):x}", "choices": [{"index": 0, "delta": {"content": text}}]}
        lines = [f"data: {json.dumps(delta, ensure_ascii=False)}"]
        if (kind := rng.random()) < 0.25:
            lines = [f"id: {number}", f"event: {rng.choice(('delta', 'update'))}", *lines]
        elif kind < 0.3:
            lines += [f"data: {text}", ": a comment"]
        event = "\n".join([*lines, "", ""]).encode()
        chunks.append(b"%x\r\n%s\r\n" % (len(event), event))
    return chunks


def serve(listener: socket.socket, rate: int) -> None:
    """Send `rate` events a second, to the open streams in turn."""
    chunks, sent = varied_chunks(4_099), 0
    waiting: list[socket.socket] = []
    peers: list[socket.socket] = []
    listener.setblocking(False)
    due = time.monotonic()
    while True:
        try:
            while True:
                waiting.append(listener.accept()[0])
        except BlockingIOError:
            pass
        for peer in list(waiting):
            try:
                peer.recv(4_096, socket.MSG_DONTWAIT)
            except BlockingIOError:
                continue
            peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            peer.sendall(_HEAD)
            waiting.remove(peer)
            peers.append(peer)
        for _ in range(min(math.ceil(len(peers) / 50), round(rate * _TICK_S))):
            sent += 1
            peers[sent % len(peers)].sendall(chunks[sent % len(chunks)])
        due = max(due + _TICK_S, time.monotonic() - 0.1)
        time.sleep(max(0.0, due - time.monotonic()))


@contextmanager
def _server(rate: int) -> Iterator[int]:
    with socket.create_server(("127.0.0.1", 0), backlog=4_096) as listener:
        if not (pid := os.fork()):
            try:
                serve(listener, rate)
            finally:
                os._exit(0)  # its client has left
        try:
            yield listener.getsockname()[1]
        finally:
            os.kill(pid, 9)
            os.waitpid(pid, 0)


def measure(client: str, streams: int, rate: int, seconds: float) -> Cost:
    """Run one client, "bare" or "swarmproof", against a new server."""
    with _server(rate) as port, tempfile.TemporaryDirectory() as folder:
        result = Path(folder) / "cost.json"
        settings = {"STREAMS": str(streams), "SECONDS": str(seconds), "PORT": str(port), "RESULT": str(result)}
        command = [sys.executable, str(_CLIENTS)]
        if client != "bare":
            command = [sys.executable, "-m", "locust", "-f", str(_CLIENTS), "--headless", "--only-summary"]
            command += ["-u", str(streams), "-r", "2500", "-H", f"http://127.0.0.1:{port}"]
        done = subprocess.run(
            command, env=os.environ | settings, cwd=folder, capture_output=True, text=True, timeout=120, check=False
        )
        if not result.exists():
            sys.exit(f"the client {client} measured nothing:\n{done.stderr[-2000:]}")
        return Cost(*json.loads(result.read_text()))


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default in (("streams", 5_000), ("rate", 10_000), ("seconds", 4), ("rounds", 2)):
        parser.add_argument(f"--{name}", type=int, default=default)
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    costs: dict[str, list[Cost]] = {"bare": [], "swarmproof": []}
    for _ in range(options.rounds):
        for client, found in costs.items():
            found.append(measure(client, options.streams, options.rate, options.seconds))
            print(client, found[-1], file=sys.stderr, flush=True)
    bare, ours = (Cost(*map(statistics.median, zip(*found, strict=True))) for found in costs.values())
    print(f"| {options.streams:,} streams | events/s | CPU per event | × bare | memory per stream |")
    print("|---|---|---|---|---|")
    for name, (us, kib, rate) in (("bare gevent socket", bare), ("swarmproof", ours)):
        print(f"| {name} | {rate:,.0f} | {us:.1f} µs | {us / bare.us_per_event:.2f} | {kib:.0f} KiB |")
    print(f"| target | | | {MAX_RATIO} | {MAX_KIB} KiB |")
    sys.exit(ours.us_per_event > MAX_RATIO * bare.us_per_event or ours.kib_per_stream > MAX_KIB)


if __name__ == "__main__":
    main()
