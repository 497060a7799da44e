"""Work before a test that may prevent it.

A listener of `test_start` cannot do that. By then the master has chosen its workers, and a shape's time is running.
"""

from collections.abc import Callable
from typing import Any

from locust.runners import STATE_CLEANUP, STATE_RUNNING, STATE_SPAWNING, STATE_STOPPED, Runner

from swarmproof.load.locust_adapter.patches import replace


def gate_starts(runner: Runner, may_start: Callable[[], bool], on_stop: Callable[[], None]) -> None:
    """Wait for `may_start` before a test. `on_stop` is called even in the states in which Locust ignores `stop`."""
    start, follow_shape, stop = runner.start, runner.shape_worker, runner.stop

    def start_if_allowed(*arguments: Any, **named: Any) -> None:
        if runner.state in (STATE_SPAWNING, STATE_RUNNING, STATE_CLEANUP) or may_start():
            start(*arguments, **named)

    def follow_shape_if_allowed() -> None:
        state = runner.state
        if may_start():
            runner.update_state(state)  # a master that was briefly without workers counts as stopped
            if (shape := runner.environment.shape_class) is not None:
                shape.reset_time()
            follow_shape()
        else:
            runner.shape_greenlet = None

    def announce_and_stop(*arguments: Any, **named: Any) -> None:
        on_stop()
        stop(*arguments, **named)

    replace(runner, "start", start_if_allowed)
    replace(runner, "shape_worker", follow_shape_if_allowed)
    replace(runner, "stop", announce_and_stop)


def skip_test(runner: Runner) -> None:
    """Keep Locust from firing `test_stop` for a test that has had no `test_start`."""
    runner.update_state(STATE_STOPPED)
