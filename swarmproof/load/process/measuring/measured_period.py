"""The measured period of a process that runs users. Tables, thresholds, `abort` and the generator's health cover it.

    test_start listeners | warm-up | measured period | test_stop listeners

The records of the warm-up are marked but kept, because the correctness checks need them. The listeners' requests are
not load, and count only in limits that name them.
"""

import time
from collections.abc import Callable
from typing import Any

from swarmproof.load.locust_adapter.listeners import after_listeners, prepend_listener
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.process.measuring.generator_health import HealthProbe
from swarmproof.load.tracking.recorder import recorder


class MeasuredPeriod:
    """Switches the recorder and the health probe at the same moments. `flush` writes the records so far."""

    def __init__(self, probe: HealthProbe, flush: Callable[[], None]) -> None:
        self._probe, self._flush = probe, flush

    def listen(self, events: Any) -> None:
        """Enclose the script's listeners, whenever it adds them. Call it after `RunTimer.install`."""
        set_listeners_apart(events)
        after_listeners(events.test_start, guarded(lambda **_: self._probe.begin_period()))
        prepend_listener(events.test_stop, lambda **_: self._probe.end_period())

    def end_warm_up(self) -> None:
        if recorder.warming_up:
            recorder.gather()
            self._flush()
            recorder.warming_up = False
            self._probe.begin_period()


def set_listeners_apart(events: Any) -> None:
    """Record the requests of `test_start` and `test_stop` apart from the load. A master has only those."""
    prepend_listener(events.test_start, _before_test_start)
    after_listeners(events.test_start, _leave_listeners)
    prepend_listener(events.test_stop, _before_test_stop)
    after_listeners(events.test_stop, _leave_listeners)


def _before_test_start(**_: Any) -> None:
    recorder.latency.forget_listeners()
    recorder.latency.listeners_since_ns = 0


def _before_test_stop(**_: Any) -> None:
    """A request that a user's greenlet has already sent still counts, however late it ends."""
    if recorder.latency.listeners_since_ns is None:  # or else it was stopped during `test_start`
        recorder.latency.listeners_since_ns = time.monotonic_ns()


@guarded
def _leave_listeners(**_: Any) -> None:
    recorder.gather()
    recorder.latency.listeners_since_ns = None
