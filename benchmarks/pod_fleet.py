"""What workers in pods cost the machine that commands them: the master, and the supervisor with its tunnels.

    .ci/with-kubernetes DIR python -m benchmarks.pod_fleet [CASE ...]

Each case is a real run against a server on this machine. CPU time comes from the scheduler's counters, over a window
in the middle of the load. It needs the private cluster of the tests.

Between one and six workers, each further one cost the master 1.7 ms of CPU a second, and the tunnels 2.4 ms.
On paper, a thousand workers need 2.4 cores for the tunnels and 1.7 for the master, so reports would have to be merged
in a tree. At 100 writes a second each, they send 47 GB of records an hour, which one process then checks.
"""

import os
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

import psutil

from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.systems.kubernetes import images
from tests.systems.kubernetes.cluster import CONTEXT, NODE, new_namespace

#: Workers, and ledger writes a second of all together.
CASES: Final = {"one": (1, 6), "six": (6, 6), "busy": (1, 300)}
SETTLE_S: Final = 4.0
WINDOW_S: Final = 9.0  # three of Locust's reports
START_WITHIN_S: Final = 120.0
LOCUSTFILE: Final = """
from locust import FastHttpUser, task
from swarmproof import Ledger

orders = Ledger("orders", read=lambda client: client.get("/orders").json())

class Customer(FastHttpUser):
    @task
    def buy(self):
        with orders.write() as ref:
            self.client.post("/orders", json={"ref": ref})
"""


def _cpu_s(process: psutil.Process) -> float:
    return sum(int(file.read_text().split()[0]) for file in Path(f"/proc/{process.pid}/task").glob("*/schedstat")) / 1e9


def _lines(file: Path) -> int:
    return file.read_bytes().count(b"\n")


def measure(workers: int, rate: int, folder: Path, settings: list[str]) -> str:
    """Return the case's row of the table."""
    (folder / "locustfile.py").write_text(LOCUSTFILE)
    port, log, run = free_ports(1)[0], folder / "server.log", folder / "runs/latest"
    command = [sys.executable, "-m", "swarmproof", "run", "locustfile.py", "--quiet", f"--host=http://{NODE}:{port}"]
    command += [f"--workers={workers}", "--users=12", f"--rate={rate}/s", f"--run-time={SETTLE_S + WINDOW_S + 1:g}s"]
    with log.open("wb") as output:
        serve = [sys.executable, "-m", "tests.systems.kubernetes.order_server"]
        server = subprocess.Popen(serve, stdout=output, env=os.environ | {"PORT": str(port)})
    child = subprocess.Popen([*command, *settings], cwd=folder, stdout=sys.stderr)
    try:
        deadline = time.monotonic() + START_WITHIN_S
        while not _lines(log):
            if child.poll() is not None or time.monotonic() > deadline:
                raise SystemExit("the load did not begin")
            time.sleep(0.2)
        time.sleep(SETTLE_S)
        supervisor = psutil.Process(child.pid)
        master = [one for one in supervisor.children(recursive=True) if "--master" in one.cmdline()][-1]
        before, began, requests = [_cpu_s(master), _cpu_s(supervisor)], time.monotonic(), _lines(log)
        time.sleep(WINDOW_S)
        after, took_s = [_cpu_s(master), _cpu_s(supervisor)], time.monotonic() - began
        cells = [str(workers), f"{(_lines(log) - requests) / took_s:.0f}"]
        cells += [f"{(end - start) / took_s * 1000:.1f}" for start, end in zip(before, after, strict=True)]
        cells += [f"{one.memory_info().rss / 2**20:.1f}" for one in (master, supervisor)]
        child.wait(START_WITHIN_S)
    finally:
        for process in (child, server):
            with suppress(ProcessLookupError):
                process.terminate()
            process.wait()
    sent = sum(file.stat().st_size for name in ("events", "operations", "latency") for file in (run / name).iterdir())
    return f"| {' | '.join(cells)} | {sent / _lines(log):.0f} | {os.getloadavg()[0]:.0f} |"


def main() -> None:
    image = images.swarmproof("local/benchmark:1")
    print(
        "| workers | writes/s | master, ms/s | supervisor, ms/s | master, MiB | supervisor, MiB | bytes/write | load |"
    )
    print("|---" * 8 + "|", flush=True)
    with new_namespace() as namespace:
        table = {"context": CONTEXT, "namespace": namespace, "image": image, "cpu": "100m"}
        for name in sys.argv[1:] or CASES:
            with tempfile.TemporaryDirectory() as folder:
                settings = [f"--kubernetes={key}={value}" for key, value in table.items()]
                print(measure(*CASES[name], Path(folder), settings), flush=True)


if __name__ == "__main__":
    main()
