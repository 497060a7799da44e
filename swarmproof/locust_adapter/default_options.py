"""A spawn message does not hold up a worker's event loop.

A worker that is told to spawn users picks the custom options out of the master's. For each option anew it asks Locust
which ones are Locust's own, and each answer takes a new command line parser: a tenth of a second and more for one
message, and a master that adds a user a second sends one a second. The answer is always the same, so it is kept.
"""

from collections.abc import Callable
from functools import cache
from typing import Any, Final

from locust import argument_parser

#: What Locust's worker calls for each option. A Locust without it builds no such parser, and needs no help.
_ASKED: Final = "default_args_dict"


def remember_default_options() -> None:
    """To be called when a locustfile is imported; may be called again."""
    ask: Callable[[], dict[str, Any]] | None = getattr(argument_parser, _ASKED, None)
    if ask is None or hasattr(ask, "__wrapped__"):
        return
    remembered = cache(ask)

    def default_args_dict() -> dict[str, Any]:
        return dict(remembered())  # the caller's own, as Locust's is

    default_args_dict.__wrapped__ = ask  # type: ignore[attr-defined]
    setattr(argument_parser, _ASKED, default_args_dict)
