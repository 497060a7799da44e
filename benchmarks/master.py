"""What does a large fleet cost its master? `swarmproof run` beside Locust's master, with one stock HTTP script.

    python -m benchmarks.master                                        250 and 1,000 workers, 40 s each
    python -m benchmarks.master --workers 200 --seconds 600 --ours     the wait for the verdict of a long run
    python -m benchmarks.master --workers 1000 --floor                 also a master that only stores as many records
    python -m benchmarks.master --workers 20 --real 2 20               the replay beside real workers

A few real workers send requests with ten names to a server that counts them, and `benchmarks.replayed_workers` repeats
their messages. Our CPU time and memory include the supervisor. "Start" is the CPU time from the first connection until
the tenth second of the load, and "steady" the rest of the load. The master of 1,000 may open 1,024 files.
"Exit" counts from the planned end of the load, and includes the verdict, the report and then the exports.

Exit code 1 if a count is not the server's, or a budget is missed: twice Locust's CPU time from 1,000 workers on, a
start whose cost per worker grows by half, or 5% of a run of ten minutes for its verdict and report.
"""

import argparse
import contextlib
import json
import os
import random
import resource
import socket
import socketserver
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import psutil

from benchmarks.replayed_workers import HOST_NAME, MASTER_FOLDER, SPREAD_S, Replay
from swarmproof.records.measurements.latency import clock_of_run
from swarmproof.records.measurements.latency.merged_file import MergedLatency
from swarmproof.records.run_directory import RunDirectory

MAX_CPU_RATIO: Final = 2.0
LARGE_FLEET: Final = 1000
MAX_START_GROWTH: Final = 1.5
MAX_WAIT_SHARE: Final = 0.05
LONG_RUN_S: Final = 600
START_S: Final = 10.0
USERS_EACH: Final = 4
MEDIAN_S: Final = 0.005
TIMEOUT_S: Final = 120.0

SCRIPT: Final = """
import random, socket
from locust import FastHttpUser, between, task

socket.gethostname = lambda: {host_name!r}

class Customer(FastHttpUser):
    wait_time = between(0, {longest_wait_s})

    @task
    def browse(self):
        self.client.get(f"/page{{random.randrange(10)}}")
"""
#: Added to the script of Locust's fleet. Its master stores as many bytes as ours, and reads none of them.
FLOOR: Final = """
import os
from gevent.monkey import get_original
from locust import events

close = get_original("os", "close")

@events.report_to_master.add_listener
def send_records(data, **_):
    data["records"] = random.randbytes({report_bytes})

@events.worker_report.add_listener
def store_records(client_id, data, **_):
    descriptor = os.open(client_id, os.O_WRONLY | os.O_APPEND | os.O_CREAT)
    os.write(descriptor, data["records"])
    close(descriptor)
"""


class Target(socketserver.ThreadingTCPServer):
    """Answers after a varying time, and counts the requests."""

    daemon_threads = True
    request_queue_size = 1024
    requests = 0
    lock = threading.Lock()


class _Handler(socketserver.StreamRequestHandler):
    server: Target

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):
            for line in self.rfile:
                if line == b"\r\n":
                    with self.server.lock:
                        self.server.requests += 1
                    time.sleep(MEDIAN_S * random.lognormvariate(0, 0.5))
                    self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")


@dataclass(frozen=True, slots=True)
class Fleet:
    workers: int
    real: int
    rate: float
    seconds: int


@dataclass(frozen=True, slots=True)
class Cost:
    start_s: float
    steady_share: float
    memory_bytes: int
    bytes_per_worker_s: float
    wait_s: float
    wait_cpu_s: float
    #: The part of `wait_s` until the report was written; 0 for Locust.
    report_s: float
    served: int
    counted: int


def measure(fleet: Fleet, folder: Path, *, is_ours: bool, addition: str = "") -> Cost:
    """Run one master with its fleet, and leave the logs and the run in `folder`. `addition` extends the script."""
    script = SCRIPT.format(host_name=HOST_NAME.decode(), longest_wait_s=2 * USERS_EACH / fleet.rate)
    (folder / "locustfile.py").write_text(script + addition)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    copies, users = fleet.workers // fleet.real, USERS_EACH * fleet.workers
    open_files = 1024 + max(0, fleet.workers - LARGE_FLEET)
    with contextlib.ExitStack() as stack:
        target = stack.enter_context(Target(("127.0.0.1", 0), _Handler))
        threading.Thread(target=target.serve_forever, daemon=True).start()
        stack.callback(target.shutdown)
        replay = stack.enter_context(contextlib.closing(Replay(port, copies)))

        def start(name: str, arguments: str) -> subprocess.Popen[bytes]:
            command = ["sh", "-c", f'ulimit -n {open_files}; exec "$@"', "sh", sys.executable, "-m", *arguments.split()]
            with (folder / f"{name}.log").open("ab") as log:
                child = stack.enter_context(subprocess.Popen(command, cwd=folder, stdout=log, stderr=log))
            stack.callback(_end, child)
            return child

        program = "swarmproof run" if is_ours else "locust --master --headless --only-summary --json-file locust"
        master = start(
            "master",
            f"{program} -f locustfile.py -H http://127.0.0.1:{target.server_address[1]} -u {users} -r {users} "
            f"-t {fleet.seconds}s --stop-timeout 5 --expect-workers {fleet.workers} "
            f"--master-bind-host 127.0.0.1 --master-bind-port {port}",
        )

        def replay_until(condition: Callable[[], object]) -> None:
            deadline = time.monotonic() + fleet.seconds + TIMEOUT_S
            while not condition():
                if master.returncode is not None or time.monotonic() > deadline:
                    raise SystemExit(f"the run failed:\n{(folder / 'master.log').read_text(errors='replace')[-2000:]}")
                replay.step()
                master.poll()

        replay_until(lambda: _is_listening(port))
        worker = "swarmproof.load.process.locust_with_records" if is_ours else "locust"
        for _ in range(fleet.real):
            start("workers", f"{worker} -f locustfile.py --worker --master-host 127.0.0.1 --master-port {replay.port}")
        replay_until(lambda: replay.sent_bytes)
        idle_cpu_s, _ = _usage(master.pid)
        replay_until(lambda: replay.began_s and time.monotonic() > replay.began_s + min(START_S, fleet.seconds / 4))
        (started_cpu_s, _), steady_at_s, sent_bytes = _usage(master.pid), time.monotonic(), replay.sent_bytes
        replay_until(lambda: time.monotonic() > replay.began_s + fleet.seconds - 1)
        (cpu_s, memory_bytes), steady_s = _usage(master.pid), time.monotonic() - steady_at_s
        sent_bytes = replay.sent_bytes - sent_bytes
        earlier_cpu_s = sum(os.times()[2:4])  # of the children that have ended
        replay_until(lambda: master.returncode is not None)
        wait_s, report = time.monotonic() - replay.began_s - fleet.seconds, folder / "runs" / "latest" / "report.html"
        report_s = wait_s - (time.time() - report.stat().st_mtime) if is_ours else 0.0
        if is_ours and not _has_usable_sums(RunDirectory(report.parent.resolve())):
            raise SystemExit("the master's sums do not match the workers' files, so the verdict has read each file")
        return Cost(
            start_s=started_cpu_s - idle_cpu_s,
            steady_share=(cpu_s - started_cpu_s) / steady_s,
            memory_bytes=memory_bytes,
            bytes_per_worker_s=sent_bytes / steady_s / fleet.workers,
            wait_s=wait_s,
            report_s=report_s,
            wait_cpu_s=sum(os.times()[2:4]) - earlier_cpu_s - cpu_s,
            served=target.requests * copies,
            counted=_counted(folder, is_ours=is_ours),
        )


def _end(child: subprocess.Popen[bytes]) -> None:
    """A master that cannot keep up with its messages does not get to its signals."""
    child.terminate()
    with contextlib.suppress(subprocess.TimeoutExpired):
        child.wait(START_S)
    child.kill()


def _is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def _usage(pid: int) -> tuple[float, int]:
    """Return the CPU time and the memory of a process with its descendants."""
    processes = [psutil.Process(pid), *psutil.Process(pid).children(recursive=True)]
    return sum(sum(each.cpu_times()[:4]) for each in processes), sum(each.memory_info().rss for each in processes)


def _has_usable_sums(run: RunDirectory) -> bool:
    clock = clock_of_run(run)
    return bool(clock and MergedLatency(run, clock, list(run.latency_dir.iterdir())).coverage)


def _floor_script(fleet: Fleet, ours: Path) -> str:
    """Return the script's addition for a floor of the run in the folder `ours`."""
    stored_bytes = sum(path.stat().st_size for path in RunDirectory(ours / "runs" / "latest").latency_dir.iterdir())
    return FLOOR.format(report_bytes=round(stored_bytes / fleet.workers / fleet.seconds * SPREAD_S["stats"]))


def _counted(folder: Path, *, is_ours: bool) -> int:
    if not is_ours:
        return sum(row["num_requests"] for row in json.loads((folder / "locust.json").read_text()))
    rows = json.loads((folder / "runs" / "latest" / "requests.json").read_text())
    return sum(row["count"] for row in rows if row["time"] == "response")


def _row(name: str, fleet: Fleet, cost: Cost, locust: Cost | None) -> str:
    start, steady = f"{cost.start_s:.2f} s", f"{cost.steady_share:.1%}"
    if locust and locust.start_s and locust.steady_share:
        start += f" ({cost.start_s / locust.start_s:.2f} x)"
        steady += f" ({cost.steady_share / locust.steady_share:.2f} x)"
    return (
        f"| {name} | {fleet.workers} ({fleet.real}) | {start} | {steady} | {cost.memory_bytes / 1e6:.0f} | "
        f"{cost.bytes_per_worker_s / 1e3:.1f} | {cost.wait_s:.1f} s ({cost.wait_cpu_s:.1f}) | "
        f"{cost.counted} of {cost.served} |"
    )


def _meets_budgets(fleet: Fleet, ours: Cost, locust: Cost | None) -> bool:
    is_costly = locust and fleet.workers >= LARGE_FLEET and ours.steady_share > MAX_CPU_RATIO * locust.steady_share
    is_late = fleet.seconds >= LONG_RUN_S and ours.report_s > MAX_WAIT_SHARE * fleet.seconds
    return ours.counted == ours.served and not is_costly and not is_late


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0] if __doc__ else "")
    parser.add_argument("--workers", type=int, nargs="+", default=[250, LARGE_FLEET])
    parser.add_argument("--real", type=int, nargs="+", default=[2], help="how many of the workers are real")
    parser.add_argument("--rate", type=float, default=20.0, help="requests a second of each worker, at most")
    parser.add_argument("--seconds", type=int, default=40)
    parser.add_argument("--ours", action="store_true", help="skip Locust's master")
    parser.add_argument("--floor", action="store_true", help="add Locust's master with workers that send it records")
    parser.add_argument("--keep", type=Path, help="leave the logs and runs in this folder")
    given = parser.parse_args()
    fleets = [Fleet(size, real, given.rate, given.seconds) for size in sorted(given.workers) for real in given.real]
    if any(fleet.workers % fleet.real for fleet in fleets):
        parser.error("--workers must be a multiple of --real")
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))  # each copy has two descriptors
    print("| master | workers (real) | start, CPU | steady, of a core | MB | KB/s each | exit (CPU s) | requests |")
    print("|---|---|---|---|---|---|---|---|", flush=True)
    is_met, starts_s = True, {}
    with tempfile.TemporaryDirectory(prefix="swarmproof-master-") as scratch:
        for fleet in fleets:
            costs: dict[str, Cost] = {}
            for name in ["swarmproof"] if given.ours else ["Locust", "swarmproof"]:
                prefix = f"{MASTER_FOLDER.decode()}-{name}-{fleet.workers}-"
                folder = Path(tempfile.mkdtemp(prefix=prefix, dir=given.keep or scratch))
                cost = measure(fleet, folder, is_ours=name == "swarmproof")
                print(_row(name, fleet, cost, costs.get("Locust")), flush=True)
                costs[name] = cost
            if given.floor:
                addition = _floor_script(fleet, folder)
                folder = Path(tempfile.mkdtemp(prefix="floor-", dir=given.keep or scratch))
                cost = measure(fleet, folder, is_ours=False, addition=addition)
                print(_row("Locust, storing records", fleet, cost, costs.get("Locust")), flush=True)
            print(f"the report was written after {costs['swarmproof'].report_s:.1f} s", file=sys.stderr)
            is_met &= _meets_budgets(fleet, costs["swarmproof"], costs.get("Locust"))
            starts_s[fleet.workers] = costs["swarmproof"].start_s / fleet.workers
    return 0 if is_met and starts_s[max(starts_s)] <= MAX_START_GROWTH * starts_s[min(starts_s)] else 1


if __name__ == "__main__":
    sys.exit(main())
