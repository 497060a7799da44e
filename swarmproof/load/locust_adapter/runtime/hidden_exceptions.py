"""The exceptions that end a request's `with` block, and that reach neither the script nor `user_error`.

`events.request.measure` turns any exception into a failed request, even a failed assert. It reports a success if a
`gevent.Timeout` ends the block. And a listener that ends the task replaces the exception that was leaving the block.
"""

import contextlib
from collections.abc import Callable, Iterator
from typing import Any, Final

from gevent import Timeout
from locust.event import EventHook

from swarmproof.load.locust_adapter.patches import Function, wrap

_listeners: Final[list[Callable[[Exception], None]]] = []


def watch_hidden_exceptions(listener: Callable[[Exception], None]) -> None:
    """`listener` replaces any earlier one. It is called after the request has been reported."""
    if not _listeners:
        wrap(EventHook, "measure", _watching)
    _listeners[:] = [listener]


def note_hidden_exception(error: BaseException | None) -> None:
    if isinstance(error, Exception):
        for listener in _listeners:
            listener(error)


def _watching(original: Function) -> Function:
    return lambda *arguments, **named: _measure(original, *arguments, **named)


@contextlib.contextmanager
def _measure(original: Function, *arguments: Any, **named: Any) -> Iterator[dict[str, Any]]:
    hidden = None
    try:
        with original(*arguments, **named) as event:
            try:
                yield event
            except Timeout:
                event["exception"] = event.get("exception") or TimeoutError("a timeout of the script ended it")
                raise
            except Exception as error:
                hidden = error
                raise
    finally:
        note_hidden_exception(hidden)
