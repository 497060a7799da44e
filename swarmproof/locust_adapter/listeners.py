"""The order of event listeners, and the exceptions that they raise."""

import logging
import traceback
from collections.abc import Callable
from typing import Any, Final

from locust import log
from locust.event import EventHook
from locust.exception import InterruptTaskSet, RescheduleTask, RescheduleTaskImmediately, StopTest, StopUser

Listener = Callable[..., Any]

#: How Locust ends users and tasks.
ENDINGS: Final = (StopUser, StopTest, InterruptTaskSet, RescheduleTask, RescheduleTaskImmediately)


def listeners_of(hook: EventHook) -> list[Listener]:
    """The hook's own list: it reflects later changes, so a hot path can keep it."""
    return hook._handlers


def prepend_listener(hook: EventHook, listener: Listener) -> None:
    """It is called first, or last for `quitting`, which Locust fires in reverse order."""
    hook._handlers.insert(0, listener)


def feeds_statistics(listener: Listener, runner: Any) -> bool:
    """Whether this is the `request` listener with which `runner` updates Locust's statistics."""
    if runner is None or getattr(listener, "__module__", "") != "locust.runners":
        return False
    return runner in [cell.cell_contents for cell in getattr(listener, "__closure__", None) or ()]


def report_listener_errors(report: Callable[[Exception], None]) -> None:
    """Replace `EventHook.fire`, which has no hook for errors. Its log line and exit code are kept."""

    def fire(self: EventHook, *, reverse: bool = False, **arguments: Any) -> None:
        for listener in self._handlers[:: -1 if reverse else 1]:
            try:
                listener(**arguments)
            except ENDINGS:
                raise
            except Exception as error:
                logging.getLogger().error("Uncaught exception in event handler: \n%s", traceback.format_exc())
                log.unhandled_greenlet_exception = True
                report(error)

    EventHook.fire = fire  # type: ignore[method-assign]
