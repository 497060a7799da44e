"""CPU time and peak memory of everything that reads a long run: `python -m benchmarks.long_run --hours 10`.

The run is generated: ten request names with log-normal response times, and a fault every ten minutes during which all
requests fail. Each request is a task, and each fault interrupts all users. Each step is a separate process.
Exit code 1 if the report exceeds its budget or a count is wrong.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import numpy as np

from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.records.measurements.bursts import Ending
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.histogram import Histogram
from swarmproof.records.measurements.latency import LatencyLog
from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run.progress import ProgressWriter
from swarmproof.records.run_directory import RUN_JSON, VERDICT_JSON, RunDirectory
from swarmproof.records.service.interruptions import Interruption, InterruptionEnd, InterruptionKind

#: The report's CPU time is limited as a multiple of decoding the files, since seconds depend on the machine.
BUDGET_RATIO, BUDGET_MB = 40, 500
NAMES = [f"GET /page/{letter}" for letter in "abcdefghij"]
START_S, FAULT_EVERY_S, FAULT_S = 1_000, 600, 5
USER_CLASS, USERS_EACH = "Customer", 50
TASKS = {name: f"{USER_CLASS}.page_{name[-1]}" for name in NAMES}

_OPEN = "import sys; from swarmproof.records.run_directory import RunDirectory; run = RunDirectory.open(sys.argv[1]); "
DECODE = """
import json, pathlib, sys, msgpack
run = pathlib.Path(sys.argv[1])
for path in run.glob("latency/*.msgpack"):
    sum(1 for _ in msgpack.Unpacker(path.open("rb"), strict_map_key=False))
for line in (run / "progress.jsonl").open("rb"):
    json.loads(line)
"""
STEPS = {
    "hlog": [
        "-c",
        _OPEN + "from swarmproof.load.process.measuring.histograms import Results; Results().write(run, 0, 0.0)",
    ],
    "outages": ["-c", _OPEN + "from swarmproof.judge.outages.costs import write_outages; write_outages(run)"],
    "check": ["-m", "swarmproof", "check"],
    "report": ["-m", "swarmproof", "report"],
}


def generate(path: Path, seconds: int, rate: int, workers: int = 1, *, with_faults: bool = True) -> int:
    """Write a run directory; gives the number of failed requests."""
    run = RunDirectory(path)
    run.prepare()
    clock = [START_S * NS_PER_S, 1_800_000_000 * NS_PER_S]
    users = USERS_EACH * workers
    load = {"clock": clock, "start_ns": START_S * NS_PER_S, "end_ns": (START_S + seconds) * NS_PER_S, "users": users}
    run.write_json(RUN_JSON, {"load": load, "thresholds": {"p99": "< 1s"}})
    down: set[int] = set()
    for number, at_s in enumerate(range(START_S + 30, START_S + seconds - 30, FAULT_EVERY_S) if with_faults else (), 1):
        down.update(range(at_s, at_s + FAULT_S))
        fault = FaultRecord(number, "kill", "shop", "shop", elapsed_s=at_s - START_S, took_effect=True)
        fault.requested_ns, fault.effect_ns, fault.healed_ns = (
            at_s * NS_PER_S,
            at_s * NS_PER_S,
            (at_s + FAULT_S) * NS_PER_S,
        )
        append_fault(run, fault)
    each = max(1, rate // len(NAMES) // workers)
    random = np.random.default_rng(1)
    times = [Histogram.of(random.lognormal(8.5, 0.6, each).astype(np.int64)).pack() for _ in range(997)]
    for worker in range(workers):
        evidence = Evidence()
        log = LatencyLog(run.latency_dir / f"worker-{worker}.msgpack", f"worker-{worker}")
        for at_s in range(START_S, START_S + seconds):
            outcomes = [0, each, 0, 0] if at_s in down else [each, 0, 0, 0]
            chosen = zip(NAMES, random.integers(len(times), size=len(NAMES)).tolist(), strict=True)
            operations = {name: {at_s: [outcomes, times[place], times[place]]} for name, place in chosen}
            burst = [int(Ending.FAILED if at_s in down else Ending.SUCCEEDED), each, 0, US_PER_S - 1]
            bursts, span = {name: {at_s: [burst]} for name in NAMES}, [at_s * NS_PER_S, (at_s + 1) * NS_PER_S - 1]
            delta = {"clock": clock, "operations": operations, "bursts": bursts, "span": span}
            tasks = [[TASKS[name], at_s, *rows[at_s][:2]] for name, rows in operations.items()]
            _record_users(evidence, at_s, outcomes, down)
            evidence.load.assign_to(f"worker-{worker}", evidence.is_connection_attempt)
            log.append(delta | {"tasks": tasks, "evidence": evidence.take()})
        log.close()
    progress = ProgressWriter(run)
    for second in range(1, seconds + 1):
        figures = {"count": second * rate, "failed": 0, "unknown": 0, "rate": rate / 1, "p50_us": 5e3, "p99_us": 2e4}
        line: dict[str, Any] = {"at_ns": (START_S + second) * NS_PER_S, "elapsed_s": second, "users": users, **figures}
        progress.write(line | {"operations": dict.fromkeys(NAMES, figures)})
    progress.close()
    return len(down) * each * len(NAMES) * workers


def _record_users(evidence: Evidence, at_s: int, outcomes: list[int], down: set[int]) -> None:
    """Add one worker's second, in which each name had these `outcomes`."""
    account = evidence.load.classes[USER_CLASS]
    account.has_service = True
    account.asked[at_s] = account.running[at_s] = USERS_EACH
    account.started = account.active_users = USERS_EACH if at_s == START_S else 0
    for name, task in TASKS.items():
        account.requests[name] = account.task_ends[task] = outcomes
        account.count_task(task, sum(outcomes))
    if at_s in down:
        account.unserved[at_s] = USERS_EACH
    elif at_s - 1 in down:
        began_s = at_s - FAULT_S
        for name in NAMES:
            row = Interruption(
                USER_CLASS, InterruptionKind.FAILURE, name, InterruptionEnd.SERVED, began_s, began_s, at_s, at_s
            )
            row.served_s, row.resumed_s, row.previous_s = began_s, at_s, None if name == NAMES[0] else began_s
            row.users, row.failures = USERS_EACH, FAULT_S * sum(outcomes)
            evidence.interruptions.add_ended(row)


def measure(arguments: list[str], exit_code: int = 0) -> tuple[float, float]:
    """CPU seconds and peak megabytes of a Python process."""
    with subprocess.Popen([sys.executable, *arguments], stdout=subprocess.DEVNULL) as process:
        _, status, usage = os.wait4(process.pid, 0)
    if os.waitstatus_to_exitcode(status) != exit_code:
        sys.exit(f"{arguments} ended with exit code {os.waitstatus_to_exitcode(status)}")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss * 1024 / 1e6


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hours", type=float, default=10)
    parser.add_argument("--rate", type=int, default=1_000, help="requests a second")
    parser.add_argument("--workers", type=int, default=1)
    parser.add_argument("--no-faults", action="store_true")
    parser.add_argument("--steps", nargs="+", choices=STEPS, default=list(STEPS))
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        seconds = round(options.hours * 3600)
        failed = generate(Path(folder), seconds, options.rate, options.workers, with_faults=not options.no_faults)
        print("| step | CPU s | x decoding | peak MB |\n|---|---|---|---|")
        before_s, _ = measure(["-c", DECODE, folder])
        for step in options.steps:
            cpu_s, peak_mb = measure([*STEPS[step], folder])
            after_s, _ = measure(["-c", DECODE, folder])
            ratio = cpu_s / ((before_s + after_s) / 2)
            before_s = after_s
            print(f"| {step} | {cpu_s:.0f} | {ratio:.0f} | {peak_mb:.0f} |", flush=True)
            if step == "report" and (ratio > BUDGET_RATIO or peak_mb > BUDGET_MB):
                sys.exit(f"the report may take {BUDGET_RATIO} times as long as decoding the files, and {BUDGET_MB} MB")
            if step == "check" and failed:
                checks = json.loads(Path(folder, VERDICT_JSON).read_text())["checks"]
                rows = next(check for check in checks if check["name"] == "liveness")["evidence"]["requests"]
                if (found := sum(row["failed"] for row in rows)) != failed:
                    sys.exit(f"the verdict has {found} of {failed} failed requests")


if __name__ == "__main__":
    main()
