"""How far long work on a run's records has come, for whoever shows it or waits for it."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar

#: Called with the name of a step and the share of it that is done.
observer: ContextVar[Callable[[str, float], None] | None] = ContextVar("observer", default=None)


@contextmanager
def observing(show: Callable[[str, float], None]) -> Iterator[None]:
    """Add an observer for the current thread or greenlet."""
    outer = observer.get()

    def show_both(step: str, share: float) -> None:
        show(step, share)
        if outer is not None:
            outer(step, share)

    token = observer.set(show_both)
    try:
        yield
    finally:
        observer.reset(token)


def advance(step: str, share: float = 0.0) -> None:
    """Report progress; `share` is 0 if the total is unknown. This extends waits, so no endless loop may call it."""
    if (show := observer.get()) is not None:
        show(step, share)


def tracked[T](step: str, items: Sequence[T]) -> Iterator[T]:
    """The items, each an equal part of the step."""
    for done, item in enumerate(items):
        advance(step, done / len(items))
        yield item
    advance(step, 1.0)
