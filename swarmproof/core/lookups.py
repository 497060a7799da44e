"""Remembers what is looked up in the records while limits are evaluated.

A limit on `*` is evaluated once for each name, and each time asks the same about the whole run: which names, classes
and seconds it has. Within `reading_once`, such a pass is made only the first time. Records that grow meanwhile are seen
as they were then, so a context lasts for one evaluation.
"""

import contextlib
from collections.abc import Callable, Hashable, Iterator
from contextvars import ContextVar
from functools import wraps
from typing import Any, Concatenate, Final, cast

#: Each answer is kept with its records, so that no other object gets their id.
_answers: Final = ContextVar[dict[Hashable, tuple[object, Any]] | None]("answers", default=None)


@contextlib.contextmanager
def reading_once() -> Iterator[None]:
    """The context, or the decorator, of one evaluation. An inner one shares the answers of the outer one."""
    answers = _answers.get()
    token = _answers.set({} if answers is None else answers)
    try:
        yield
    finally:
        _answers.reset(token)


def lookup[Records, **P, T](read: Callable[Concatenate[Records, P], T]) -> Callable[Concatenate[Records, P], T]:
    """Decorate a function of some records and of hashable arguments. Callers must not change what it returns."""

    @wraps(read)
    def remembered(records: Records, /, *args: P.args, **kwargs: P.kwargs) -> T:
        if (answers := _answers.get()) is None:
            return read(records, *args, **kwargs)
        if (key := (read, id(records), args, *kwargs.items())) not in answers:
            answers[key] = records, read(records, *args, **kwargs)
        return cast("T", answers[key][1])

    return remembered
