"""Imports are most of the supervisor's CPU time in a short run."""

import functools
from importlib import import_module

from swarmproof.core.quick_imports import importing_quickly


def import_supervisor() -> None:
    import_quickly("swarmproof.supervisor.api.execution")


@functools.cache
def import_quickly(module: str) -> None:
    with importing_quickly():
        import_module(module)
