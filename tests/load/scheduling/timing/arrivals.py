"""Starts arrival_server.py and reads its log."""

import sys
from pathlib import Path

from tests.locustfiles.runs import LocustRun, run_locust
from tests.support.processes import Process

SCENARIO = str(Path(__file__).with_name("task_scenario.py"))


class Server:
    def __init__(self, directory: Path) -> None:
        self.directory, self._log = directory, directory / "arrivals"
        self.process = Process([sys.executable, str(Path(__file__).with_name("arrival_server.py")), str(self._log)])
        self.host = f"http://127.0.0.1:{self.process.read_line()}"

    def times(self, path: str) -> list[float]:
        rows = (line.split() for line in self._log.read_text().splitlines())
        return sorted(float(at) for at, asked in rows if asked == path)

    def load(self, *options: str, users: int = 4, seconds: float = 3) -> LocustRun:
        return run_locust(SCENARIO, self.directory, "--host", self.host, *options, users=users, seconds=seconds)
