"""Slices of time for long work beside the users: pages, scrapes and the checks of `abort`. They share one budget."""

import time
from typing import Final

import gevent

#: Slices are longer while the event loop is slow to come back, or a saturated generator would never finish a page.
SLICE_S: Final = 0.001
_LONGEST_SLICE_S: Final = 0.004
#: The share of the time that all slices together may take, however many people are watching.
_SHARE: Final = 0.25


class Slices:
    """The slices of one greenlet. They take turns with those of all others."""

    _last_turn_s = 0.0

    def __init__(self) -> None:
        self._earlier_cpu_s = 0.0
        self._begin(SLICE_S)

    @property
    def cpu_s(self) -> float:
        """The CPU time of the slices so far."""
        return self._earlier_cpu_s + time.thread_time() - self._began_cpu_s

    def pause_if_due(self) -> None:
        if (now_s := time.monotonic()) >= self._ends_s:
            self._earlier_cpu_s = self.cpu_s
            turn_s = Slices._last_turn_s = max(Slices._last_turn_s, now_s - SLICE_S) + SLICE_S / _SHARE
            gevent.sleep(turn_s - now_s)
            self._begin(min(SLICE_S + (time.monotonic() - turn_s) * _SHARE, _LONGEST_SLICE_S))

    def _begin(self, length_s: float) -> None:
        self._ends_s, self._began_cpu_s = time.monotonic() + length_s, time.thread_time()
