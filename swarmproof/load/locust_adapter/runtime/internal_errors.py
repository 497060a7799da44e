"""Exceptions in swarmproof's part of a Locust process. Each one rules out a pass, and ends the load.

The recorder, or the code that classifies exceptions, may be what has failed. So this path uses neither, and touches no
object of the script. `fleet.processes.error_reports` takes the errors to the run directory.
"""

import functools
import logging
import os
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import Final, NamedTuple, ParamSpec, TypeVar

from swarmproof.core.portable.text import in_folders
from swarmproof.load.locust_adapter.listeners import ENDINGS

logger = logging.getLogger("swarmproof.fleet")

#: The first few explain the result, and a broken function may fail on every request.
_MAX_LINES: Final = 20
_MAX_TEXT_CHARS: Final = 500
_PACKAGE: Final = Path(__file__).parents[3]
#: The code that only watches the script. It raises nothing on purpose, except in `PASSING_ON`.
_is_observing_file: Final = in_folders(
    _PACKAGE / folder for folder in ("load/fleet/observing", "load/fleet/measuring", "records/tracking")
)
#: These call the script or its client, whose wrong signature or C code leaves no frame. `timed_events` parses replies.
PASSING_ON: Final = frozenset({"covering", "stating", "reporting", "_note_end_and_stop", "timed_events"})

_Parameters = ParamSpec("_Parameters")
_Result = TypeVar("_Result")
_Default = TypeVar("_Default")


class InternalError(NamedTuple):
    #: The file name and line number at which it was raised.
    line: str
    text: str


class InternalErrors:
    """Those of one process. Any thread may add one."""

    def __init__(self) -> None:
        self._lines: set[str] = set()
        self._new: list[InternalError] = []
        #: Is called after each new one, and must neither block nor raise.
        self.on_new: Callable[[], None] = lambda: None

    def add(self, error: BaseException) -> None:
        """Record an exception, unless this test has had one from the same line. Never raises."""
        file, number, _ = _origin(error)
        line = f"{os.path.basename(file)}:{number}"
        if line in self._lines or len(self._lines) >= _MAX_LINES:
            return
        self._lines.add(line)
        text = f"swarmproof's load generator raised {type(error).__name__} at {line}"
        self._new.append(InternalError(line, f"{text}: {message_of(error)[:_MAX_TEXT_CHARS]}"))
        self.on_new()

    def add_and_log(self, error: BaseException) -> None:
        """As `add`, for an exception whose traceback nobody else prints."""
        known = len(self._lines)
        self.add(error)
        if len(self._lines) > known:
            try:
                logger.error("internal error\n%s", "".join(traceback.format_exception(error)))
            except Exception:  # our filters of the log may be what has failed; the error itself is recorded
                return

    def add_if_from_observer(self, error: BaseException) -> bool:
        """Record an exception on its way to the script, which may swallow it, if observing code has raised it."""
        file, _, function = _origin(error)
        is_ours = _is_observing_file(file) and function not in PASSING_ON and _is_error(error)
        if is_ours:
            self.add(error)
        return is_ours

    def take(self) -> list[InternalError]:
        new, self._new = self._new, []
        return new

    def begin_test(self) -> None:
        self._lines.clear()


internal_errors: Final = InternalErrors()


def message_of(error: BaseException) -> str:
    """Return the text of any exception, in a form that can be stored. Its `__str__` may be the script's."""
    try:
        return str(error).encode(errors="backslashreplace").decode()
    except Exception:
        return "(its message cannot be read)"


def attempt(function: Callable[[], _Result], default: _Default) -> _Result | _Default:
    """Return the function's result, or after an internal error `default`."""
    try:
        return function()
    except Exception as error:
        if not _is_error(error):
            raise
        internal_errors.add_and_log(error)
        return default


def guarded(function: Callable[_Parameters, None]) -> Callable[_Parameters, None]:
    """Decorate a function whose caller must go on after an internal error, or that runs in a greenlet of its own."""

    @functools.wraps(function)
    def call(*arguments: _Parameters.args, **named: _Parameters.kwargs) -> None:
        attempt(functools.partial(function, *arguments, **named), None)

    return call


def _is_error(error: BaseException) -> bool:
    return isinstance(error, Exception) and not isinstance(error, ENDINGS)


def _origin(error: BaseException) -> tuple[str, int, str]:
    """Return the file, line and function at the end of the traceback."""
    if not (steps := list(traceback.walk_tb(error.__traceback__))):
        return "", 0, ""
    frame, number = steps[-1]
    return frame.f_code.co_filename, number, frame.f_code.co_name
