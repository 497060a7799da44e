"""Turns SIGTERM and SIGHUP into an exception, as Python does with Ctrl-C, so that every `finally` runs."""

import contextlib
import signal
import threading
from collections.abc import Callable, Iterator, Sequence
from types import FrameType

from swarmproof.core.portable import system

_SIGNALS = (signal.SIGINT, signal.SIGTERM, system.HANGUP)


class Terminated(BaseException):
    """SIGTERM or SIGHUP: stop now, but clean up."""


class Interrupted(KeyboardInterrupt):
    """Something other than Ctrl-C ends the load in the same way. `cause` names it for the user."""

    def __init__(self, cause: str) -> None:
        super().__init__()
        self.cause = cause


def is_hangup_ignored() -> bool:
    """Whether this process runs under `nohup` or the like."""
    return signal.getsignal(system.HANGUP) == signal.SIG_IGN


def terminating_signals() -> tuple[signal.Signals, ...]:
    """Return SIGTERM, and SIGHUP unless it is ignored."""
    return (signal.SIGTERM,) if is_hangup_ignored() else (signal.SIGTERM, system.HANGUP)


def install_signal_handlers() -> None:
    """Turn the `terminating_signals` into Terminated, in the main thread."""

    def raise_terminated(number: int, _frame: FrameType | None) -> None:
        if number == system.HANGUP:  # the shell and the kernel each send one; the second would interrupt the cleanup
            signal.signal(number, lambda _number, _frame: None)
        raise Terminated

    if threading.current_thread() is threading.main_thread():
        for number in terminating_signals():
            signal.signal(number, raise_terminated)
        # A shell starts background jobs with SIGINT ignored; a supervisor that is told to stop should stop.
        signal.signal(signal.SIGINT, signal.default_int_handler)


@contextlib.contextmanager
def undisturbed() -> Iterator[None]:
    """Within this block signals are ignored: cleaning up takes seconds, and half of it helps nobody."""
    with handling(_SIGNALS, signal.SIG_IGN):
        yield


@contextlib.contextmanager
def handling(
    numbers: Sequence[int], handler: Callable[[int, FrameType | None], object] | signal.Handlers
) -> Iterator[None]:
    """Use `handler` for these signals within the block, if this is the main thread."""
    try:
        before = {number: signal.signal(number, handler) for number in numbers}
    except ValueError:  # `threading` cannot tell: under gevent it takes each greenlet for a thread
        before = {}
    try:
        yield
    finally:
        for number, previous in before.items():
            signal.signal(number, previous)
