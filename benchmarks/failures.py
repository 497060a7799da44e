"""What examples of failures add to the CPU time of a request when every request fails. It may be 5%.

Batches with and without examples alternate in one process, so that both meet the same state of the machine.
"""

import locust  # isort: skip  # it patches the standard library

import argparse
import subprocess
import sys
import tempfile
import time
from statistics import median
from typing import Any, Final
from unittest.mock import patch

import gevent
from locust.env import Environment

import swarmproof
from swarmproof.load.script import other_clients
from swarmproof.load.script.failure_examples import failure_examples
from swarmproof.load.tracking.recorder import recorder

BUDGET: Final = 1.05
USERS: Final = 20
#: Each client, and its requests per user and batch.
CLIENTS: Final[dict[str, tuple[Any, int]]] = {
    "swarmproof's FastHttpUser": (swarmproof.FastHttpUser, 10),
    "Locust's FastHttpUser": (locust.FastHttpUser, 3),
    "Locust's HttpUser": (locust.HttpUser, 1),
}
REPLIES: Final = {"always the same": "/same", "each with an id": "/id"}
_SERVER: Final = r"""
import asyncio, sys, uuid
class Failing(asyncio.Protocol):
    def connection_made(self, transport):
        self.write = transport.write
    def data_received(self, data):
        trace = str(uuid.uuid4() if data.startswith(b"GET /id") else None).encode()
        body = b'{"detail": "field quantity is required", "trace": "%b"}' % trace
        self.write(b"HTTP/1.1 422 Unprocessable\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body))
async def main():
    server = await asyncio.get_running_loop().create_server(Failing, "127.0.0.1", 0)
    print(server.sockets[0].getsockname()[1], flush=True)
    await asyncio.to_thread(sys.stdin.read)
asyncio.run(main())
"""


class _NoExamples:
    add = "".format  # takes any arguments, and costs less than a function


def _batch_us(users: list[Any], path: str, requests: int, examples: object) -> float:
    def send(user: Any) -> None:
        for _ in range(requests):
            user.client.get(path)

    with patch.object(other_clients, "failure_examples", examples):
        began = time.process_time()
        gevent.joinall([gevent.spawn(send, user) for user in users], raise_error=True)
        return (time.process_time() - began) / requests / len(users) * 1e6


def _measure(users: list[Any], path: str, requests: int, rounds: int) -> tuple[float, float]:
    """Return the median time without examples, and the median ratio of the pairs."""
    failure_examples.start()
    without, pairs, kept, taken_s = _NoExamples(), [], 0, time.monotonic()
    for number in range(rounds):
        order = (without, failure_examples) if number % 2 else (failure_examples, without)
        pairs.append({examples: _batch_us(users, path, requests, examples) for examples in order})
        if time.monotonic() > taken_s + 1:
            kept, taken_s = kept + len(failure_examples.take()), time.monotonic()
    if not (kept or failure_examples.take()):
        raise RuntimeError("no example was kept")
    return median(pair[without] for pair in pairs), median(pair[failure_examples] / pair[without] for pair in pairs)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=100, help="pairs of batches (default: 100)")
    rounds, worst = parser.parse_args().rounds, 0.0
    environment = Environment()
    environment.create_local_runner()
    other_clients.record_all_requests(environment)
    print("| client | replies | µs of CPU without examples | with examples |\n|---|---|--:|--:|")
    with (
        subprocess.Popen([sys.executable, "-c", _SERVER], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server,
        tempfile.TemporaryDirectory() as folder,
    ):
        assert server.stdout is not None
        host = f"http://127.0.0.1:{int(server.stdout.readline())}"
        recorder.start(folder, "benchmark")
        for title, (base, requests) in CLIENTS.items():
            user_class = type(base)("Failing", (base,), {"host": host})
            users = [user_class(environment) for _ in range(USERS)]
            for replies, path in REPLIES.items():
                cpu_us, ratio = _measure(users, path, requests, rounds)
                worst = max(worst, ratio)
                print(f"| {title} | {replies} | {cpu_us:.0f} | {ratio - 1:+.1%} |", flush=True)
        recorder.stop()
    sys.exit(worst > BUDGET)


if __name__ == "__main__":
    main()
