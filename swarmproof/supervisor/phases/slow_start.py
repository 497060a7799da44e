"""Delays the faults for a system that accepts connections before it can serve requests."""

import time
from collections.abc import Callable
from typing import Final

from swarmproof.judge.outages.baseline import Counts

#: A load that never works delays its faults by this long.
FIRST_SUCCESS_WITHIN_S: Final = 20.0
#: The baseline that follows a late first success.
BASELINE_S: Final = 5.0
REASON: Final = "no request had succeeded yet"


class SlowStart:
    """A fault proves nothing while every request fails. `counts` returns the requests of the load so far."""

    def __init__(self, counts: Callable[[], Counts], clock: Callable[[], float] = time.monotonic) -> None:
        self._counts, self._clock = counts, clock
        self._until_s: float | None = None
        self._awaits_success = False

    def why_faults_wait(self) -> str:
        """Return why a fault that is due must wait, or "". The first call decides whether any fault waits."""
        now_s, counts = self._clock(), self._counts()
        if self._until_s is None:
            self._awaits_success = bool(counts.failed) and not counts.ok
            self._until_s = now_s + (FIRST_SUCCESS_WITHIN_S if self._awaits_success else 0.0)
        if self._awaits_success and counts.ok and now_s < self._until_s:
            self._awaits_success, self._until_s = False, now_s + BASELINE_S
        return REASON if now_s < self._until_s else ""
