"""Plain Locust runs of a scenario, as a user would start them, and what they left behind."""

import json
import signal
import sys
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

from swarmproof import locustfiles
from swarmproof.records.measurements.violations import read_violations
from swarmproof.records.run.progress import ProgressReader
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import Process

RUN_DEADLINE_S = 90.0
#: The least run time of a load that a condition ends.
CONDITION_WITHIN_S = 20.0
# For runs that wait for replies to time out: a healthy reply beats it even if the server is paused for two seconds.
SHORT_TIMEOUT_S = 2.5
SHORT_TIMEOUT = ("--timeout", str(SHORT_TIMEOUT_S))


class LocustRun:
    """The outcome: exit code, output, Locust's own table and errors, violations by kind."""

    def __init__(self, exit_code: int, log: str, directory: Path) -> None:
        self.exit_code = exit_code
        self.log = log
        self.run = RunDirectory(directory / "run")
        table = directory / "stats.json"
        self.table: list[dict[str, Any]] = json.loads(table.read_text()) if table.exists() else []

    def requests(self, name: str) -> int:
        return sum(row["num_requests"] for row in self.table if row["name"] == name)

    @property
    def errors(self) -> Counter[str]:
        """Locust's failures by text."""
        load = (self.run.read_json("run.json") or {}).get("load", {})
        counts: Counter[str] = Counter()
        for error in load.get("errors", []):
            counts[error["error"]] += error["count"]
        return counts

    @property
    def violations(self) -> Counter[str]:
        """Recorded violations by kind."""
        counts: Counter[str] = Counter()
        for (kind, _), number in read_violations(self.run)[0].items():
            counts[kind] += number
        return counts


def run_locust(
    scenario: str,
    directory: Path,
    *options: str,
    users: int = 4,
    seconds: float = 2,
    until: tuple[int, int] | None = None,
    requests: int = 0,
    condition: Callable[[], object] | None = None,
) -> LocustRun:
    """`locust -f locustfiles/SCENARIO.py --headless ...` to its end. Its files go into `directory`.

    `until`: interrupted (as by Ctrl-C) as soon as so many violations are recorded and so many requests have failed; a
    load at full speed costs a core. A reply that is missing is a violation only in the end: till then it may come late.
    `requests`: interrupted once so many requests have succeeded, instead of after `seconds`.
    `condition`: interrupted once this holds as well.
    """
    if requests or condition:
        seconds, until = max(seconds, CONDITION_WITHIN_S), until or (0, 0)
    path = scenario if scenario.endswith(".py") else str(Path(locustfiles.__path__[0]) / f"{scenario}.py")
    command = [sys.executable, "-m", "locust", "-f", path, "--headless", "--only-summary"]
    command += ["-u", str(users), "-r", "100", "-t", f"{seconds:g}s", "--run-dir", str(directory / "run")]
    command += ["--json-file", str(directory / "stats"), *options]
    if "--processes" in options:  # its master would listen at Locust's one port, and tests run side by side
        port = str(free_port())
        command += ["--master-bind-port", port, "--master-port", port]
    process = Process(command)
    try:
        if until is not None:
            _wait_for(process, RunDirectory(directory / "run"), *until, requests)
            while condition and process.running and not condition():
                time.sleep(0.1)
            process.signal(signal.SIGINT)
        exit_code = process.wait(RUN_DEADLINE_S)
        return LocustRun(exit_code, process.log(), directory)
    finally:
        process.close()


def _wait_for(process: Process, run: RunDirectory, violations: int, failed: int, requests: int) -> None:
    """Until so many are on the disk, where they are put once a second, or the run has ended by itself."""
    progress = ProgressReader(run)
    failed_so_far = succeeded = 0
    while process.running:
        for line in progress.read_new():
            operations = line["operations"].items()
            failed_so_far = sum(one["failed"] for _, one in operations)
            succeeded = sum(one["count"] - one["failed"] for name, one in operations if not name.endswith(" connect"))
        if failed_so_far >= failed and succeeded >= requests and sum(read_violations(run)[0].values()) >= violations:
            return
        time.sleep(0.05)


def free_port() -> int:
    return free_ports(1)[0]
