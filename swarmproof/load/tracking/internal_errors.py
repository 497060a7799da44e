"""Exceptions in swarmproof's part of a Locust process. Each one rules out a pass, and ends the load.

An exception is ours because it passes a guard, and not because of its type or traceback. A script may swallow whatever
our clients raise, so the bookkeeping that it reaches through them has the decorator `bookkeeping`. On the path of a
successful request, that decorator's `try` block is written out, which costs nothing. A guard must enclose neither code
of the script nor an error that is raised for the script.

The recorder, or the code that classifies exceptions, may be what has failed. So this path uses neither, and touches no
object of the script. `load.process.processes.error_reports` takes the errors to the run directory.
"""

import functools
import logging
import traceback
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from swarmproof.core.machine_errors import machine_failure
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.records.run.internal_errors import InternalError, line_of

logger = logging.getLogger("swarmproof.fleet")

#: The first few explain the result, and a broken function may fail on every request.
_MAX_LINES: Final = 20


class InternalErrors:
    """Those of one process. Any thread may add one."""

    def __init__(self) -> None:
        self._lines: set[str] = set()
        self._new: list[InternalError] = []
        #: Is called after each new one, and must neither block nor raise.
        self.on_new: Callable[[], None] = lambda: None
        #: The exceptions with which Locust ends users and tasks. They may pass any guard.
        self.endings: tuple[type[BaseException], ...] = ()

    def add(self, error: BaseException) -> None:
        """Record an exception, unless this test has had one from the same line. Never raises."""
        with suppress(Exception):  # the accessor may be what has failed
            exception_state(error).is_internal = True
        line = line_of(error)
        if line in self._lines or len(self._lines) >= _MAX_LINES:
            return
        self._lines.add(line)
        self._new.append(InternalError.of(error, "swarmproof's load generator raised"))
        self.on_new()

    def add_and_log(self, error: BaseException) -> None:
        """As `add`, for a guard. The script may keep the traceback from being printed elsewhere."""
        if isinstance(error, self.endings):
            return
        known = len(self._lines)
        self.add(error)
        if len(self._lines) > known:
            try:
                logger.error("%s", log_text(error, "internal error"))
            except Exception:  # our filters of the log may be what has failed; the error itself is recorded
                return

    @property
    def has_any(self) -> bool:
        """Whether the current test has had one."""
        return bool(self._lines)

    def take(self) -> list[InternalError]:
        new, self._new = self._new, []
        return new

    def begin_test(self) -> None:
        self._lines.clear()


internal_errors: Final = InternalErrors()


def log_text(error: BaseException, heading: str) -> str:
    """Return an exception's traceback, or one line if our code has only met a failure of the machine."""
    if is_internal(error) and (failure := machine_failure(error)):
        return failure.with_remedy
    return f"{heading}\n{''.join(traceback.format_exception(error))}"


def is_internal(error: BaseException) -> bool:
    """Whether a guard has recorded this exception, so that it must not count as the script's."""
    return exception_state(error).is_internal


def bookkeeping[**Parameters, Result](function: Callable[Parameters, Result]) -> Callable[Parameters, Result]:
    """Decorate a function whose exceptions are internal errors. They are recorded, and raised again."""

    @functools.wraps(function)
    def call(*arguments: Parameters.args, **named: Parameters.kwargs) -> Result:
        try:
            return function(*arguments, **named)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    return call
