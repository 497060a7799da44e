"""The order of event listeners, and the exceptions that they raise."""

import logging
from collections.abc import Callable
from itertools import dropwhile
from types import FrameType
from typing import Any, Final
from weakref import WeakSet

from gevent import GreenletExit
from locust import log
from locust.event import EventHook
from locust.exception import InterruptTaskSet, RescheduleTask, RescheduleTaskImmediately, StopTest, StopUser
from locust.runners import Runner

from swarmproof.load.locust_adapter.patches import replace, wrap
from swarmproof.load.tracking.internal_errors import log_text

Listener = Callable[..., Any]

#: How Locust ends users and tasks.
ENDINGS: Final = (StopUser, StopTest, InterruptTaskSet, RescheduleTask, RescheduleTaskImmediately)

_recording_listeners: Final[WeakSet[Listener]] = WeakSet()


def listeners_of(hook: EventHook) -> list[Listener]:
    """The hook's own list: it reflects later changes, so a hot path can keep it."""
    return hook._handlers


def prepend_listener(hook: EventHook, listener: Listener) -> None:
    """It is called first, or last for `quitting`, which Locust fires in reverse order."""
    hook._handlers.insert(0, listener)


def add_recording_listener(hook: EventHook, listener: Listener) -> None:
    """Add a listener that is called even if an earlier one ends the task or its user, as some do after a failure."""
    hook._handlers.append(listener)
    _recording_listeners.add(listener)


def _skipped_recording_listeners(hook: EventHook, last_called: Listener) -> list[Listener]:
    later = list(dropwhile(lambda listener: listener is not last_called, hook._handlers))[1:]
    return [listener for listener in later if any(listener is known for known in _recording_listeners)]


def feeds_statistics(listener: Listener, runner: Runner | None) -> bool:
    """Whether this is the `request` listener with which `runner` updates Locust's statistics."""
    if runner is None or getattr(listener, "__module__", "") != "locust.runners":
        return False
    return runner in [cell.cell_contents for cell in getattr(listener, "__closure__", None) or ()]


def after_listeners(hook: EventHook, listener: Listener) -> None:
    """Call `listener` after all others, even those added later. What it raises is not caught."""
    fire: Listener = hook.fire

    def fire_then_call(**arguments: Any) -> None:
        fire(**arguments)
        listener(**arguments)

    replace(hook, "fire", fire_then_call)


def listener_frame(frame: FrameType | None) -> FrameType | None:
    """Return the frame of the innermost listener that has led to this frame, if any."""
    while frame is not None and getattr(frame.f_back, "f_code", None) is not EventHook.fire.__code__:
        frame = frame.f_back
    return frame


def report_listener_errors(
    report: Callable[[BaseException], None],
    defer_exit: Callable[[SystemExit, EventHook], bool] = lambda _exit, _hook: False,
    must_finish: Callable[[EventHook], bool] = lambda _hook: False,
) -> None:
    """Replace `EventHook.fire`, which has no hook for errors. Its log line and exit code are kept.

    The remaining listeners also run after an exit that `defer_exit` accepts, and in an event that `must_finish` after
    the exceptions that Locust lets through.
    """

    def handle(hook: EventHook, error: BaseException) -> bool:
        """Return whether the event goes on after a listener's exception."""
        if isinstance(error, SystemExit):
            return defer_exit(error, hook)
        if isinstance(error, KeyboardInterrupt | GreenletExit):
            return False
        if (isinstance(error, ENDINGS) or not isinstance(error, Exception)) and not must_finish(hook):
            return False
        log.unhandled_greenlet_exception = True
        try:
            report(error)
        finally:
            logging.getLogger().error("%s", log_text(error, "Uncaught exception in event handler: "))
        return True

    def fire(self: EventHook, *, reverse: bool = False, **arguments: Any) -> None:
        for listener in self._handlers[:: -1 if reverse else 1]:
            try:
                listener(**arguments)
            except BaseException as error:
                if not handle(self, error):
                    for skipped in _skipped_recording_listeners(self, listener):
                        try:
                            skipped(**arguments)
                        except Exception as internal:
                            report(internal)
                    raise

    wrap(EventHook, "fire", lambda _: fire)
