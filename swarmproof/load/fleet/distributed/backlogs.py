"""Tracks the workers that write records faster than they can send them."""

import logging
from typing import Final

from swarmproof.records.run.progress import ProgressLine

logger = logging.getLogger("swarmproof.fleet")

#: All workers of a fleet tend to fall behind together, so only the first ones are logged.
_MAX_LOGGED: Final = 3


class Backlogs:
    """The bytes that each worker has yet to deliver, in one test."""

    def __init__(self) -> None:
        self._bytes: dict[str, int] = {}
        self._logged: set[str] = set()

    def note(self, worker: str, backlog_bytes: int) -> None:
        if not backlog_bytes:
            self._bytes.pop(worker, None)
            return
        self._bytes[worker] = backlog_bytes
        if worker not in self._logged and len(self._logged) < _MAX_LOGGED:
            self._logged.add(worker)
            logger.warning("the records of worker %s are behind; if that lasts, use more workers", worker)

    def progress(self, lost: set[str]) -> ProgressLine:
        """Return the entries for a line of progress; none while all keep up."""
        behind = [(size, worker) for worker, size in self._bytes.items() if worker not in lost]
        if not behind:
            return ProgressLine()
        size, worker = max(behind)
        return ProgressLine(workers_behind=len(behind), furthest_behind=worker, backlog_bytes=size)
