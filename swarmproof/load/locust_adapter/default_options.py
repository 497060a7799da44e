"""Caches Locust's default options. In 2.47 a worker builds a parser per option: 0.1 s per spawn message."""

from collections.abc import Callable
from functools import cache
from typing import Any, Final

from locust import argument_parser

from swarmproof.load.locust_adapter.patches import wrap

#: What Locust's worker calls for each option. A Locust without it builds no such parser, and needs no help.
_ASKED: Final = "default_args_dict"


def remember_default_options() -> None:
    """To be called when a locustfile is imported; may be called again."""
    ask: Callable[[], dict[str, Any]] | None = getattr(argument_parser, _ASKED, None)
    if ask is not None and not hasattr(ask, "__wrapped__"):
        cached = cache(ask)
        wrap(argument_parser, _ASKED, lambda _: lambda: dict(cached()))  # a copy, since callers may change it
