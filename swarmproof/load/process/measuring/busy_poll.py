"""`--busy-poll`: during the load, this process's event loop never sleeps.

A sleeping process wakes late: on a virtual machine by about 50 us at the median and by milliseconds at worst, which
adds to every measured response time. A loop that polls sees a reply within microseconds. It needs a core to itself; on
a shared core it yields to other processes in every idle iteration.

The CPU time spent on polling is counted separately, because it does not show how close the generator is to its limit.
"""

import os
from collections.abc import Callable
from time import monotonic_ns, thread_time_ns
from typing import Any, Final

from gevent import get_hub
from locust import runners
from locust.env import Environment

from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.runners import set_cpu_usage, set_cpu_warning_threshold

_yield_processor: Callable[[], None] = getattr(os, "sched_yield", lambda: None)

_NEVER: Final = 1_000_000  # percent

#: An idle iteration of the loop takes about 3 us of CPU. One that takes more than this has also done work, such as
#: sending a request that was due.
_IDLE_ROUND_NS: Final = 20_000


class BusyPoll:
    """Keeps this process's event loop polling between `start` and `stop`. Both may be called repeatedly."""

    def __init__(self, environment: Environment) -> None:
        self._watcher: Any = None
        self._loop: Any = None
        self._round = 0
        self._last_ns = 0
        self._idle_ns = 0
        self._warns_from = runners.CPU_WARNING_THRESHOLD
        self._last_sample = 0, monotonic_ns()  # idle CPU and time at Locust's last CPU measurement
        environment.events.usage_monitor.add_listener(self._on_usage)

    def idle_ns(self) -> int:
        """Return the CPU time spent on idle polling since the process started, in nanoseconds."""
        return self._idle_ns

    @property
    def is_on(self) -> bool:
        return self._watcher is not None

    def start(self) -> None:
        if self.is_on:
            return
        self._loop = get_hub().loop
        self._round, self._last_ns = self._loop.iteration, thread_time_ns()
        self._watcher = self._loop.idle()
        self._watcher.start(self._turn)
        set_cpu_warning_threshold(_NEVER)  # it takes all of a core now, which is no reason to warn

    def stop(self) -> None:
        if self.is_on:
            self._watcher.close()
            self._watcher = None

    def _on_usage(self, environment: Environment, cpu_usage: float, **_: Any) -> None:
        """Subtract the polling from the CPU usage that Locust shows and reports to the master."""
        before_ns, since_ns = self._last_sample
        self._last_sample = self._idle_ns, monotonic_ns()
        idle = (self._idle_ns - before_ns) / max(1, self._last_sample[1] - since_ns)
        set_cpu_usage(runner_of(environment), max(0.0, cpu_usage - 100 * idle))
        if not self.is_on:  # only now: this measurement may still have covered time before the stop
            set_cpu_warning_threshold(self._warns_from)

    def _turn(self) -> None:
        """Yield the core and count the idle time. The loop calls this in each iteration without events."""
        _yield_processor()
        now_ns = thread_time_ns()
        number = self._loop.iteration
        spent_ns = now_ns - self._last_ns
        if spent_ns < _IDLE_ROUND_NS and (number == self._round + 1 or number < 0):  # libuv does not count them
            self._idle_ns += spent_ns
        self._round, self._last_ns = number, now_ns
