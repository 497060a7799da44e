"""The time that the main job needs beyond its run time, beside that of another checkout.

    python -m benchmarks.main_job ../released [--rounds 5]        0.7.0 or later, after its `make setup`

The checkouts take turns at `locust --headless -u 20 -t 10s`, after one run each that compiles their byte code. The
start lasts until the users begin, and the end from the run time to the exit. CPU time is that of all processes.
"""

import argparse
import json
import os
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

import psutil

from benchmarks.http_traffic.tables import median_and_range

ROOT: Final = Path(__file__).resolve().parents[1]
RUN_TIME_S: Final = 10
POLL_S: Final = 0.02
#: Without these, each checkout runs its own code, and compiles it only once.
WITHHELD: Final = ("PYTHONPATH", "PYTHONDONTWRITEBYTECODE")


class Cost(NamedTuple):
    start_s: float
    end_s: float
    start_cpu_s: float
    end_cpu_s: float

    def rows(self) -> dict[str, float]:
        return {
            "start": self.start_s,
            "end": self.end_s,
            "start and end": self.start_s + self.end_s,
            "CPU time of the start": self.start_cpu_s,
            "CPU time of the end": self.end_cpu_s,
        }


def _ended_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def _running_cpu_s(pid: int) -> float:
    """Return the CPU time of a process and its descendants so far, including those that have ended."""
    total_s, root = 0.0, psutil.Process(pid)
    for process in (root, *root.children(recursive=True)):
        with suppress(psutil.NoSuchProcess):
            total_s += sum(process.cpu_times()[:4])
    return total_s


def _load_start_s(run: Path) -> float | None:
    """Return the monotonic time at which the users began, once it is recorded."""
    with suppress(OSError, ValueError, KeyError, TypeError):
        return float(json.loads((run / "run.json").read_text("utf-8"))["load"]["start_ns"] / 1e9)
    return None


def measure(checkout: Path) -> Cost:
    """Run the main job once. Exit code 2 is accepted: a busy machine can make the verdict UNKNOWN."""
    env = {name: value for name, value in os.environ.items() if name not in WITHHELD}
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryFile("w+", encoding="utf-8") as output:
        run = Path(folder, "run")
        command = [str(checkout / ".venv/bin/locust"), "--headless", "-u", "20", "-t", f"{RUN_TIME_S}s"]
        command += ["--run-dir", str(run)]
        before_cpu_s, began_s = _ended_cpu_s(), time.monotonic()
        with subprocess.Popen(
            command, cwd=checkout, env=env, stdin=subprocess.DEVNULL, stdout=output, stderr=output
        ) as job:
            while (load_s := _load_start_s(run)) is None and job.poll() is None:
                time.sleep(POLL_S)
            if load_s is not None:
                start_cpu_s = _running_cpu_s(job.pid)
                time.sleep(max(0.0, load_s + RUN_TIME_S - time.monotonic()))
                until_end_cpu_s = _running_cpu_s(job.pid)
        exited_s, cpu_s = time.monotonic(), _ended_cpu_s() - before_cpu_s
        if load_s is None or job.returncode not in (0, 2):
            output.seek(0)
            sys.exit(f"the main job of {checkout} exited with {job.returncode}:\n{output.read()}")
    return Cost(load_s - began_s, exited_s - load_s - RUN_TIME_S, start_cpu_s, cpu_s - until_end_cpu_s)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("checkout", type=Path)
    parser.add_argument("--rounds", type=int, default=5)
    arguments = parser.parse_args()
    checkouts = (ROOT, arguments.checkout.resolve())
    _, *rounds = ([measure(checkout).rows() for checkout in checkouts] for _ in range(1 + arguments.rounds))
    print("| | seconds | in the other checkout | ratio |", "|---|--:|--:|---|", sep="\n")
    for title in rounds[0][0]:
        pairs = [(ours[title], theirs[title]) for ours, theirs in rounds]
        ours_s, theirs_s = map(statistics.median, zip(*pairs, strict=True))
        print(f"| {title} | {ours_s:.2f} | {theirs_s:.2f} | {median_and_range([a / b for a, b in pairs])} |")


if __name__ == "__main__":
    main()
