"""Delays the faults until the users have finished `on_start`. A user whose login a fault broke tests nothing later."""

import math
import time
from collections.abc import Callable, Mapping
from typing import Any, Final

from swarmproof.supervisor.phases.slow_start import BASELINE_S

REASON: Final = "not all users had finished on_start"


class LoginWait:
    """Waits once, and gives up when no user has finished for `patience_s`. `say` prints a line."""

    def __init__(
        self, patience_s: float, say: Callable[[str], None], clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._patience_s, self._say, self._clock = patience_s, say, clock
        self._wanted = 0
        self._finished = -1
        self._gives_up_s = math.inf
        #: When faults may begin, once that is known.
        self._free_s: float | None = None if patience_s else -math.inf

    def why_faults_wait(self, progress: Mapping[str, Any], *, awaits_ramp: bool, length_s: float | None) -> str:
        """Return why a fault that is due must wait, or "". `progress` is the latest line of the load.

        Without `awaits_ramp`, only so many users count as had started at first: a load shape may add users for ever.
        A load with a `length_s` keeps its second half for the faults.
        """
        now_s = self._clock()
        is_late = bool(length_s and progress.get("elapsed_s", 0) >= length_s / 2)
        if self._free_s is None:
            has_waited, finished = self._finished >= 0, progress.get("users_past_on_start", 0)
            if awaits_ramp or not has_waited:
                # Workers report that they have users before they report where those are.
                self._wanted = max(progress.get("users_started", 0), progress.get("users", 0) if awaits_ramp else 0)
            if finished > self._finished:
                self._finished, self._gives_up_s = finished, now_s + self._patience_s
            is_ramping = awaits_ramp and progress.get("state", "spawning") == "spawning"
            if finished >= self._wanted and not is_ramping:
                self._free_s = now_s + (BASELINE_S if has_waited else 0)
            elif is_late or now_s >= self._gives_up_s:
                self._say(f"gave up waiting for on_start, which {finished} of {self._wanted} users have finished")
                self._free_s = now_s
        return REASON if self._free_s is None or (now_s < self._free_s and not is_late) else ""
