"""Worker reports, shutdown and the CPU warning of Locust's runners."""

from collections.abc import Callable
from functools import partial
from typing import Any

from locust import log, runners

#: Is called with the method that it replaces.
Wrapper = Callable[[Callable[[], None]], None]


def send_report(worker: Any) -> None:
    """Send the master a report now, without waiting for the next interval."""
    worker._send_stats()


def wrap_shutdown(runner: Any, stop: Wrapper, quit_: Wrapper) -> None:
    runner.stop, runner.quit = partial(stop, runner.stop), partial(quit_, runner.quit)


def set_cpu_warning_threshold(percent: int) -> None:
    runners.CPU_WARNING_THRESHOLD = percent


def set_cpu_usage(runner: Any, percent: float) -> None:
    """In a `usage_monitor` listener: replace the measurement that Locust reports."""
    runner.current_cpu_usage = percent


def forget_unhandled_exception() -> None:
    """Clear the flag with which Locust remembers an exception in a greenlet or listener for its exit code."""
    log.unhandled_greenlet_exception = False
