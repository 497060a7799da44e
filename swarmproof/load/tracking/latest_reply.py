"""The reply that came before a script's exception.

A script usually raises before another user runs, so a process keeps only its latest reply, however many users it has.
A user that raises later, as after a sleep, is followed: its replies are kept until its next exception.
"""

from collections import deque
from collections.abc import Callable
from typing import Any, Final, NamedTuple

from swarmproof.load.tracking.internal_errors import internal_errors

#: Each holds one reply in memory.
_MAX_FOLLOWED: Final = 8


class KeptReply(NamedTuple):
    """Nothing in it is redacted."""

    greenlet: Any
    request_type: Any
    name: Any
    call_ns: int
    #: Never an open stream, whose connection is released only when the script drops it.
    response: Any
    sent: Any = None
    error: Any = None


class LatestReply:
    __slots__ = ("_followed", "_latest", "keep")

    def __init__(self) -> None:
        self._latest: deque[tuple[Any, ...]] = deque(maxlen=1)
        self._followed: dict[Any, tuple[Any, ...] | None] = {}
        #: Takes the fields of a `KeptReply` as a plain tuple. It runs no Python code unless a user is followed.
        self.keep: Callable[[tuple[Any, ...]], None] = self._latest.append

    def clear(self) -> None:
        self._latest.clear()
        self._followed, self.keep = {}, self._latest.append

    def before_exception(self, greenlet: Any) -> KeptReply | None:
        """Return the latest reply of a greenlet that has raised, if it is known."""
        fields = self._followed.pop(greenlet, None)
        self._followed = {other: kept for other, kept in self._followed.items() if not other.dead}
        if self._latest and self._latest[0][0] is greenlet:
            fields = self._latest[0]
        elif fields is None and len(self._followed) < _MAX_FOLLOWED:
            self._followed[greenlet] = None
        self.keep = self._keep_for_followed if self._followed else self._latest.append
        return KeptReply(*fields) if fields else None

    def _keep_for_followed(self, fields: tuple[Any, ...]) -> None:
        try:
            self._latest.append(fields)
            if fields[0] in self._followed:
                self._followed[fields[0]] = fields
        except Exception as error:
            internal_errors.add_and_log(error)
            raise


LATEST_REPLY: Final = LatestReply()
