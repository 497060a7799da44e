"""Gives `breakpoint()` and `pdb.set_trace()` a console in a process that has no terminal."""

import sys
from collections.abc import Callable
from importlib import import_module
from typing import Any

from swarmproof.load.locust_adapter import patches


def debug_on(console: Any, on_break: Callable[[], None]) -> None:
    """`console` is a text file for reading and writing."""
    pdb = import_module("pdb")

    def set_trace(**_: Any) -> None:
        on_break()
        pdb.Pdb(stdin=console, stdout=console, nosigint=True).set_trace(sys._getframe(1))

    patches.wrap(pdb, "set_trace", lambda _: set_trace)
