"""Knows which user of this process has which rows of a returning feed, and gives them back when it has ended."""

import sys
from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import Any, Final
from weakref import finalize

from gevent import Greenlet, get_hub, getcurrent
from locust import User

from swarmproof.load.locust_adapter.owners import is_stopping, owner_of, when_started
from swarmproof.load.tracking.greenlet_state import greenlet_state

#: The user's greenlet, and the one that has asked for the rows, if that is another.
_Holders = tuple[Any, ...]
_CONSTRUCTOR: Final = "__init__"


class Loans:
    """The loans of one feed in one test. `give_back` must not block."""

    def __init__(self, give_back: Callable[[bytes], None]) -> None:
        self._give_back = give_back
        self._rows: dict[_Holders, list[bytes]] = {}
        #: By the user's greenlet, its calls that wait for another row.
        self._asking: Counter[Any] = Counter()
        self._is_closed = False

    def close(self) -> None:
        """Give nothing back any more, because another test begins."""
        self._is_closed = True

    def borrow(self, take: Callable[[], list[bytes]]) -> list[bytes]:
        """Return the rows of `take`, as a loan to the current user. Outside any user, they are never given back."""
        if (user := _constructed_user()) is not None:
            if rows := take():
                self._add_when_started(user, rows)
            return rows
        current = getcurrent()
        if (owner := owner_of(current)) is None:
            return take()
        self._asking[owner] += 1
        try:
            rows = take()
        finally:
            self._asking[owner] -= 1
            if not self._asking[owner]:
                del self._asking[owner]
        # A greenlet may outlive its user. An executor's thread always does, and goes on to work for others.
        is_child = current is not owner and isinstance(current, Greenlet) and not greenlet_state(current).job_submitter
        self._add((owner, current) if is_child else (owner,), rows)
        return rows

    def coming(self, *, all_stop: bool = False) -> int:
        """Return how many rows are with users that are stopping. One that waits for a row cannot stop."""
        return sum(
            len(rows)
            for (owner, *_), rows in self._rows.items()
            if owner not in self._asking and not owner.dead and (all_stop or is_stopping(owner))
        )

    def _add(self, holders: _Holders, rows: list[bytes]) -> None:
        if holders in self._rows:
            self._rows[holders] += rows
        elif rows:
            self._rows[holders] = list(rows)
            self._await_end(holders)

    def _add_when_started(self, user: User, rows: list[bytes]) -> None:
        """If the constructor fails, the user never starts, and its rows return when it is garbage."""
        discarded = finalize(user, get_hub().loop.run_callback_threadsafe, self._return, rows)
        discarded.atexit = False

        def add(greenlet: Any) -> None:
            discarded.detach()
            self._add((greenlet,), rows)

        when_started(user, add)

    def _await_end(self, holders: _Holders) -> None:
        running = next((greenlet for greenlet in holders if not greenlet.dead), holders[0])
        running.rawlink(partial(self._on_end, holders))

    def _on_end(self, holders: _Holders, _: Any) -> None:
        if all(greenlet.dead for greenlet in holders):
            self._return(self._rows.pop(holders))
        else:
            self._await_end(holders)

    def _return(self, rows: list[bytes]) -> None:
        for row in () if self._is_closed else rows:
            self._give_back(row)


def _constructed_user() -> User | None:
    """Return the user whose constructor is running. That is in the greenlet of whoever starts users."""
    frame: Any = sys._getframe()
    while frame := frame.f_back:
        code = frame.f_code
        if code.co_name == _CONSTRUCTOR and code.co_argcount:
            instance = frame.f_locals.get(code.co_varnames[0])
            if isinstance(instance, User):
                return instance
    return None
