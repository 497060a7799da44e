"""A sleep in a task or hook is think time, and does not count towards the step's time limit.

The script may be giving the server time, so a step sleeps as written for as long as that limit. Sleeps beyond that
are shortened, unless the step polls. Those of libraries and of other greenlets are left alone.
"""

import contextlib
import time
from collections.abc import Iterator
from types import FrameType
from typing import Final

from swarmproof.load.locust_adapter.task_walk import BRIEF_WAIT_S
from swarmproof.load.rehearsal.journal import Journal
from swarmproof.load.rehearsal.time_limit import TimeLimits
from swarmproof.load.script.script_exceptions import is_users
from swarmproof.records.examples.steps import Alive, write_entry

#: A step that has slept for so many time limits is stopped, since it may be an endless loop.
_MAX_LIMITS: Final = 3
#: The supervisor kills a process that reports nothing for much longer than the time limit.
_ALIVE_EVERY_S: Final = 1.0


class ScriptSleeps:
    def __init__(self, journal: Journal, limits: TimeLimits) -> None:
        self._journal, self._limits = journal, limits
        self._reported_s = float("-inf")

    @contextlib.contextmanager
    def sleeping(self, seconds: float, caller: FrameType) -> Iterator[float]:
        if not (seconds > 0 and is_users(caller) and self._limits.applies()):
            yield seconds
            return
        step, limit_s = self._journal.current, self._limits.limit_s
        if step.slept_s >= _MAX_LIMITS * limit_s:
            step.has_overslept = True
            self._limits.expire()
            yield seconds
            return
        # A poll sleeps at the same line after the same request.
        place = caller.f_code, caller.f_lineno, step.captures[-1].key[:2] if step.captures else ()
        is_poll, step.last_sleep = place == step.last_sleep, place
        fits = seconds <= (limit_s if is_poll else limit_s - step.slept_s)
        taken_s = float(seconds if fits else min(seconds, BRIEF_WAIT_S))
        step.slept_s += taken_s
        step.result.skipped_sleep_s += float(seconds) - taken_s
        self._report()
        with self._limits.suspended():
            yield taken_s
        self._report()

    def _report(self) -> None:
        if (now_s := time.monotonic()) > self._reported_s + _ALIVE_EVERY_S:
            self._reported_s = now_s
            write_entry(Alive())
