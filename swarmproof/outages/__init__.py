"""What a fault cost the clients."""

from typing import Any


def __getattr__(name: str) -> Any:
    """What `swarmproof.outages` had as one module, in release 0.1.0. Nothing loads before it is asked for."""
    from importlib import import_module

    return getattr(import_module(f"{__name__}.costs"), name)
