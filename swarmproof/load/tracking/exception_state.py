"""Everything that swarmproof stores on an exception that it did not define. Add a field here instead of an attribute.

A script may pickle, copy or serialize its exceptions, and their class may refuse attributes. A table beside them does
not work either, because built-in exceptions have no weak references. But every exception has a `__dict__`, even with
`__slots__`, so that is replaced by a dictionary with the same items, which carries the state outside them.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

#: This descriptor runs no code of the exception's class.
_DICT: Final = vars(BaseException)["__dict__"]


@dataclass(slots=True, eq=False)
class ExceptionState:
    #: Whether a guard has recorded it as an internal error.
    is_internal: bool = False
    #: Whether it has been counted or fetched, so that it does not count again when it ends a greenlet.
    is_seen: bool = False
    #: Whether a wrapper of `__init__` or `on_stop` has fired `user_error` for it.
    is_reported: bool = False
    #: Whether it has ended a task, and counts in `ControlCounts.tasks_raised`.
    has_ended_task: bool = False
    #: The function of that task, and its sequence or "".
    task: tuple[str, str] | None = None
    #: Whether its traceback has been logged.
    is_logged: bool = False
    #: Whether `swarmproof try` has shown it.
    is_in_journal: bool = False
    #: Whether a client has reported a failed request for it.
    has_failed_request: bool = False
    #: Whether a stream raised it for a request that counts as failed, so that it is no mistake of the script.
    is_counted_failure: bool = False
    #: Whether the attempt that it ended has been noted as a possible resend.
    is_attempt_noted: bool = False
    #: Whether it interrupted a request whose response had begun.
    was_in_body: bool = False
    #: Whether it stops a user that was waiting for a queue's row, and so interrupts no work of the server.
    has_ended_queue_wait: bool = False
    #: For each success whose `with` block it has left, the function that turns that into a failure.
    withdrawals: tuple[Callable[[BaseException], None], ...] = ()


class _Attributes(dict[str, Any]):
    __slots__ = ("state",)
    state: ExceptionState

    def __reduce__(self) -> tuple[Any, ...]:
        """Pickles and copies get a plain dictionary."""
        return dict, (), None, None, iter(self.items())


def exception_state(error: object) -> ExceptionState:
    """Return an exception's state. Any other object, which a script may pass in an event, always has a blank one."""
    try:
        attributes = _DICT.__get__(error)
    except TypeError:
        return ExceptionState()
    if type(attributes) is _Attributes:
        return attributes.state
    replacement = _Attributes(attributes)
    replacement.state = ExceptionState()
    _DICT.__set__(error, replacement)
    return replacement.state
