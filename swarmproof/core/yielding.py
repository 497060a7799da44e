"""The points at which long work lets others run.

The web UI shares its code with the judge and the reports, but its event loop with the users. These points do nothing
unless the current thread or greenlet is within `yielding_to`.

The run goes on at each point. So a loop that reaches one must not iterate over a dict or set that the load extends,
except through `interruptible`.
"""

import contextlib
import heapq
from collections.abc import Callable, Iterable, Iterator, Mapping, MappingView
from contextvars import ContextVar
from typing import Any, Final

#: Sorting so many tuples takes a few milliseconds.
_SORTED_AT_ONCE: Final = 5_000

_pause: Final = ContextVar[Callable[[], None] | None]("pause", default=None)


@contextlib.contextmanager
def yielding_to(pause: Callable[[], None]) -> Iterator[None]:
    """Call `pause` at each point that this thread or greenlet reaches."""
    token = _pause.set(pause)
    try:
        yield
    finally:
        _pause.reset(token)


def give_way() -> None:
    """Mark one point."""
    if pause := _pause.get():
        pause()


def interruptible[T](items: Iterable[T]) -> Iterable[T]:
    """Mark a point before each item of one pass. The pass leaves out what is added to a dict or set meanwhile."""
    if not (pause := _pause.get()):
        return items
    return _with_pauses(list(items) if isinstance(items, Mapping | MappingView | set) else items, pause)


def interruptible_sort[Tuple: tuple[Any, ...]](items: list[Tuple]) -> list[Tuple]:
    """Return `sorted(items)`, with points in between."""
    if not _pause.get() or len(items) <= _SORTED_AT_ONCE:
        return sorted(items)
    firsts = interruptible(range(0, len(items), _SORTED_AT_ONCE))
    return list(interruptible(heapq.merge(*(sorted(items[first : first + _SORTED_AT_ONCE]) for first in firsts))))


def _with_pauses[T](items: Iterable[T], pause: Callable[[], None]) -> Iterator[T]:
    for item in items:
        pause()
        yield item
