"""Guards for listeners and greenlets that must go on after an internal error (`records.internal_errors`)."""

import functools
from collections.abc import Callable
from typing import ParamSpec, TypeVar

from swarmproof.load.locust_adapter.listeners import ENDINGS
from swarmproof.records.internal_errors import internal_errors

_Parameters = ParamSpec("_Parameters")
_Result = TypeVar("_Result")
_Default = TypeVar("_Default")


internal_errors.endings = ENDINGS


def attempt(function: Callable[[], _Result], default: _Default) -> _Result | _Default:
    """Return the function's result, or after an internal error `default`."""
    try:
        return function()
    except ENDINGS:
        raise
    except Exception as error:
        internal_errors.add_and_log(error)
        return default


def guarded(function: Callable[_Parameters, None]) -> Callable[_Parameters, None]:
    """Decorate a function whose caller must go on after an internal error, or that runs in a greenlet of its own."""

    @functools.wraps(function)
    def call(*arguments: _Parameters.args, **named: _Parameters.kwargs) -> None:
        attempt(functools.partial(function, *arguments, **named), None)

    return call
