"""What the redirection of a compose file's ports adds to a new connection and to a round trip.

    python -m benchmarks.redirects [--rounds 20]

Each round starts one client with redirects and one without, in random order, and compares their medians.
"""

import argparse
import random
import socket
import statistics
import tempfile
from contextlib import nullcontext

from swarmproof.targets.runtime.guard import SCRIPT_PYTHON, Guard
from swarmproof.targets.runtime.sockets.redirects import Redirect

#: It is its own server, so that only the redirection involves a second process.
CLIENT = """
import socket, statistics, sys, time
server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
connects, trips = [], []
for _ in range(300):
    with socket.socket() as client:
        began = time.perf_counter()
        client.connect(("127.0.0.1", int(sys.argv[2])))
        connects.append(time.perf_counter() - began)
        with server.accept()[0] as peer:
            began = time.perf_counter()
            client.send(b"x"), peer.recv(1), peer.send(b"x"), client.recv(1)
            trips.append(time.perf_counter() - began)
print(statistics.median(connects) * 1e6, statistics.median(trips) * 1e6)
"""


def measure(guard: Guard, named: int, *, is_redirected: bool) -> list[float]:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    guard.redirects = [Redirect("tcp", "", named, port)]
    command = [*SCRIPT_PYTHON, "-c", CLIENT, str(port), str(named if is_redirected else port)]
    with tempfile.TemporaryFile() as output:
        guard.spawn(command, output=output, within=nullcontext if is_redirected else guard.without_redirects).wait(60)
        output.seek(0)
        return [float(word) for word in output.read().split()]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=20)
    count = parser.parse_args().rounds
    with Guard() as guard, socket.create_server(("127.0.0.1", 0)) as held:
        named = held.getsockname()[1]
        rounds = [
            {way: measure(guard, named, is_redirected=way) for way in random.sample([False, True], 2)}
            for _ in range(count)
        ]
    print("| step | direct, µs | added, µs | ratio |\n|---|---|---|---|")
    for index, step in enumerate(("new connection", "round trip of one byte")):
        pairs = [(one[False][index], one[True][index]) for one in rounds]
        direct, added, ratio = map(statistics.median, zip(*((a, b - a, b / a) for a, b in pairs), strict=True))
        print(f"| {step} | {direct:.1f} | {added:+.1f} | {ratio:.2f} |")


if __name__ == "__main__":
    main()
