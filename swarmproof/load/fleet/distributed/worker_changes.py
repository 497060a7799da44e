"""Notes the workers that join or leave a running test, and has the supervisor print that.

Without a supervisor, the console shows the master's log, which has both events.
"""

from collections.abc import Callable, Collection
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.records.plain_text import printable

#: Per test. An autoscaled fleet can change for as long as the load lasts.
MAX_LINES: Final = 50
#: A worker chooses its id. Locust's has a host name and 33 further characters.
_MAX_ID_CHARS: Final = 120


class WorkerChanges:
    """The changes in one test that began with the workers `first`. `say` prints a line."""

    def __init__(self, first: Collection[str] = (), say: Callable[[str], None] | None = None) -> None:
        self._first, self._say = frozenset(first), say
        self.joined: set[str] = set()
        self._leaving: set[str] = set()
        self._lines = 0

    def update(self, present: Collection[str], leaving: Collection[str]) -> None:
        """Note the changes since the last call. Those of one kind share a line."""
        joined, left = set(present) - self._first - self.joined, set(leaving) - self._leaving
        self.joined |= joined
        self._leaving |= left
        staying = len(set(present) - self._leaving)
        if joined:
            self._show(f"{_named(joined)} joined the test; workers now: {staying}")
        if left:
            self._show(f"{_named(left)} {'is' if len(left) == 1 else 'are'} leaving the test; workers now: {staying}")

    def _show(self, line: str) -> None:
        self._lines += 1
        if self._say and self._lines <= MAX_LINES:
            self._say(line + " (further changes are only in the master's log)" * (self._lines == MAX_LINES))


def _named(workers: Collection[str]) -> str:
    names = name_some([printable(worker[:_MAX_ID_CHARS]) for worker in sorted(workers)])
    return f"worker {names}" if len(workers) == 1 else f"{len(workers)} workers ({names})"
