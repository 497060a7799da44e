"""Plans: what to start, how to load it, what to break, and what must hold."""

from typing import Any


def __getattr__(name: str) -> Any:
    """What `swarmproof.plan` had as one module, in release 0.1.0. Nothing loads before it is asked for."""
    from importlib import import_module

    return getattr(import_module(f"{__name__}.schema"), name)
