"""Guards for listeners and greenlets that must go on after an internal error (`load.tracking.internal_errors`)."""

import functools
from collections.abc import Callable

from swarmproof.load.locust_adapter.listeners import ENDINGS
from swarmproof.load.tracking.internal_errors import internal_errors

internal_errors.endings = ENDINGS


def attempt[Result, Default](function: Callable[[], Result], default: Default) -> Result | Default:
    """Return the function's result, or after an internal error `default`."""
    try:
        return function()
    except ENDINGS:
        raise
    except Exception as error:
        internal_errors.add_and_log(error)
        return default


def guarded[**Parameters](function: Callable[Parameters, None]) -> Callable[Parameters, None]:
    """Decorate a function whose caller must go on after an internal error, or that runs in a greenlet of its own."""

    @functools.wraps(function)
    def call(*arguments: Parameters.args, **named: Parameters.kwargs) -> None:
        attempt(functools.partial(function, *arguments, **named), None)

    return call
