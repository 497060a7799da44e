"""With `pytest --paced`, a worker starts its next test only when a core is free.

Some long tests compute and others wait for a deadline, so any fixed number of workers either starves the first kind or
leaves the machine idle. The measure is that of the whole machine, so jobs that run side by side give way to each other.
"""

import fcntl
import os
import time
from collections.abc import Callable, Generator
from pathlib import Path
from statistics import fmean

import pytest

#: A look at the machine takes half a second, because a single count of processes varies widely.
SAMPLES, SAMPLE_INTERVAL_S = 10, 0.05
#: Short tests follow each other for this long without another look.
TURN_S = 3
#: The job must also end on a machine that is always busy. Then one of its workers starts so often, never all at once.
LONGEST_WAIT_S = 30


def is_a_core_free() -> bool:
    others = []
    for _ in range(SAMPLES):
        time.sleep(SAMPLE_INTERVAL_S)
        runnable = Path("/proc/loadavg").read_text().split()[3].partition("/")[0]
        others.append(int(runnable) - 1)
    return fmean(others) < (os.cpu_count() or 1)


class Pacing:
    """The plugin of one worker. Workers look one at a time, so that they do not all take the same core."""

    def __init__(self, lock: Path, is_free: Callable[[], bool] = is_a_core_free) -> None:
        self._lock, self._is_free = lock, is_free
        self._turn_ends_s = 0.0

    def await_turn(self) -> None:
        if time.monotonic() < self._turn_ends_s:
            return
        with self._lock.open() as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            deadline_s = time.monotonic() + LONGEST_WAIT_S
            while not self._is_free() and time.monotonic() < deadline_s:
                pass
        self._turn_ends_s = time.monotonic() + TURN_S

    @pytest.hookimpl(wrapper=True, tryfirst=True)  # before the test's timeout starts
    def pytest_runtest_protocol(self) -> Generator[None, object, object]:
        self.await_turn()
        return (yield)


def begin(config: pytest.Config) -> None:
    if config.getoption("paced"):
        config.pluginmanager.register(Pacing(lock=Path(__file__)))
