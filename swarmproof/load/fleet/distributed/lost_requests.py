"""Counts the requests that lost workers never reported.

A worker on the master's machine writes into the run directory, so its unreported requests are missing only from
Locust's table and can be counted exactly. Those of a remote worker are gone; their number is estimated from the average
size of its earlier reports.
"""

from typing import Any

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.load_info import LoadInfo


class Unreported:
    """Keeps the size of each worker's reports during one run, in the master."""

    def __init__(self) -> None:
        self.start()

    def start(self) -> None:
        self._reports: dict[str, tuple[int, int]] = {}  # how many, and their requests
        self._is_comparable = True

    def heard(self, worker: str, requests: int) -> None:
        """Note how many requests a report from `worker` contained."""
        reports, total = self._reports.get(worker, (0, 0))
        self._reports[worker] = reports + 1, total + requests

    def reset(self) -> None:
        """Note that Locust's statistics were reset, after which reports and files cannot be compared."""
        self._is_comparable = False

    def facts(
        self, reported: LatencyStore, recorded: LatencyStore, lost: list[str], unsalvaged: list[str]
    ) -> dict[str, Any]:
        """Return the counts for run.json, or {} if no worker was lost.

        `reported` holds the requests that arrived in reports, and `recorded` those in the run's files. `unsalvaged`
        names the lost workers whose files were on another machine.
        """
        if not lost:
            return {}
        missing = sum(recorded.outcomes()) - sum(reported.outcomes())
        rates = [total / reports for reports, total in filter(None, map(self._reports.get, unsalvaged))]
        return LoadInfo(
            unreported_requests=max(0, missing) if self._is_comparable else None,
            unsalvaged_requests_about=round(sum(rates)),
        ).to_json()
