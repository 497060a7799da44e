"""Decides from the causes of an exception whether it ended a call that its client did not report as failed.

Many clients report only the calls that got a response. Their connection errors reach Locust as exceptions of the task.
"""

import dis
import errno
import functools
import socket
import ssl
import sys
from collections.abc import Iterator
from http.client import HTTPException
from types import TracebackType
from typing import Final

from swarmproof.core.script_objects import attribute_of
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.stream_life import is_counted
from swarmproof.records.measurements.evidence import CallFailure, causes_of, shortage_in
from swarmproof.records.service.control_counts import control_counts

_NETWORK_ERRORS: Final = (ConnectionError, TimeoutError, socket.gaierror, ssl.SSLError, HTTPException)
#: Python has no subclass of OSError for these.
_NO_ROUTE: Final = frozenset({errno.EHOSTUNREACH, errno.EHOSTDOWN, errno.ENETUNREACH, errno.ENETDOWN, errno.ENOTCONN})
#: Libraries derive their errors about arguments and data from these.
_DATA_ERRORS: Final = (ValueError, TypeError, LookupError, AttributeError, SyntaxError)
#: The clients in these packages report every failure.
_REPORTING: Final = ("swarmproof", "locust")


def mark_failure_reported(reported: object) -> None:
    """Note that a failed request stands for this error, and for the one being handled, which may be raised again."""
    for error in (reported, sys.exception()):
        if isinstance(error, Exception):
            state = exception_state(error)
            if state.has_ended_task and not state.has_failed_request:
                control_counts.withdraw_raised_task(error)
            state.has_failed_request = True


def unreported_failure(error: BaseException, *, follows_failure: bool) -> CallFailure | None:
    """Return how the call failed that raised this exception; None if there was none, or its failure is recorded.

    `follows_failure`: the user's latest request failed, and no earlier exception has followed that.
    """
    causes = list(_causes_in_last_call(error))
    if shortage_in(error) or any(map(_has_failed_request, causes)):
        return None
    origin = _origin(error)
    if origin and _package(origin.tb_frame.f_globals.get("__name__")) in _REPORTING:
        return None
    has_timed_out = any(isinstance(cause, TimeoutError) for cause in causes)
    if any(map(_is_network_error, causes)) or _is_client_error(causes):
        if _is_mistake_in_handler(error):
            return CallFailure.POSSIBLE
        if follows_failure:
            return CallFailure.POSSIBLY_COUNTED
        return CallFailure.TIMEOUT if has_timed_out else CallFailure.CONNECTION
    return CallFailure.POSSIBLE if any(map(_may_be_of_client, causes)) and not follows_failure else None


def note_unreported_shortage(error: BaseException) -> None:
    """Count a lack of ports or files that has ended a task, unless a failed request has counted it."""
    if not any(map(_has_failed_request, causes_of(error))):
        recorder.evidence.note_shortage(error)


def _causes_in_last_call(error: BaseException) -> Iterator[BaseException]:
    """An error of the operating system has no cause. Its context is an earlier attempt."""
    for cause in causes_of(error):
        yield cause
        if isinstance(cause, OSError) and isinstance(cause.errno, int):
            return


def _has_failed_request(error: BaseException) -> bool:
    return is_counted(error) or exception_state(error).has_failed_request


def _is_network_error(error: BaseException) -> bool:
    return isinstance(error, _NETWORK_ERRORS) or (isinstance(error, OSError) and error.errno in _NO_ROUTE)


def _is_client_error(causes: list[BaseException]) -> bool:
    """Whether a network library gave up without a response. An end of file, or a driver in C, leaves no OSError."""
    if any(attribute_of(cause, "response") is not None for cause in causes):
        return False
    root = causes[-1]
    name = _package(type(root).__module__)
    package = sys.modules.get(name)
    if hasattr(package, "apilevel"):  # a database driver, whose errors PEP 249 classifies
        return isinstance(root, (getattr(package, "OperationalError", ()), getattr(package, "InterfaceError", ())))
    is_library = hasattr(package, "__path__") and name not in sys.stdlib_module_names
    return is_library and _may_be_of_client(root) and _uses_sockets(name)


@functools.cache
def _uses_sockets(package: str) -> bool:
    modules = [module for name, module in list(sys.modules.items()) if _package(name) == package]
    return any(getattr(module, "__dict__", {}).get("socket") is socket for module in modules)


def _may_be_of_client(error: BaseException) -> bool:
    """Whether it may be how some client says that a call failed, unlike Python's errors for mistakes in a script."""
    if isinstance(error, (*_DATA_ERRORS, AssertionError)):
        return False
    return isinstance(error, EOFError) or _package(type(error).__module__) not in ("builtins", *_REPORTING)


def _is_mistake_in_handler(error: BaseException) -> bool:
    """Whether the code that handled a client's error failed by itself, and did not just translate that error."""
    if isinstance(error, AssertionError):
        return True
    if _is_network_error(error) or _may_be_of_client(error) or not (error.__context__ and (origin := _origin(error))):
        return False
    return origin.tb_frame.f_code.co_code[origin.tb_lasti] != dis.opmap["RAISE_VARARGS"]


def _origin(error: BaseException) -> TracebackType | None:
    step = error.__traceback__
    while step and step.tb_next:
        step = step.tb_next
    return step


def _package(module: object) -> str:
    return str(module).partition(".")[0]
