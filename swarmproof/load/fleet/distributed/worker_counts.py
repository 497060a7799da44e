"""Keeps what Locust counted for each worker, so that the judge can compare it with that worker's records."""

from collections import Counter
from typing import Any

from swarmproof.records.run.load_info import WorkerCount


class WorkerCounts:
    """The counts of one test, in the master."""

    def __init__(self) -> None:
        self._processes: dict[str, str] = {}
        self._users: Counter[str] = Counter()
        self._requests: Counter[str] = Counter()
        self._while_recording: Counter[str] = Counter()

    def note_users(self, worker: str, users: int) -> None:
        self._users[worker] = max(self._users[worker], users)

    def note_statistics(self, worker: str, data: dict[str, Any]) -> None:
        """Add Locust's part of a report, which a worker without swarmproof sends too."""
        self.note_users(worker, int(data.get("user_count", 0)))
        self._requests[worker] += int(data.get("stats_total", {}).get("num_requests", 0))

    def note_recording(self, worker: str, process: str, requests: int = 0) -> None:
        """Note that a worker records this test in the files of `process`, and has counted further requests."""
        self._processes[worker] = process
        self._while_recording[worker] += requests

    def by_worker(self) -> dict[str, WorkerCount]:
        """Return the counts of the workers that took part."""
        counts = {}
        for worker in sorted({*self._processes, *+self._users, *+self._requests}):
            process = self._processes.get(worker, "")
            requests = (self._while_recording if process else self._requests)[worker]
            counts[worker] = WorkerCount(process=process, users=self._users[worker], requests=requests)
        return counts
