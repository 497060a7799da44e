"""The public path of `store`, the interface of a store. The code is in `swarmproof.targets.stores`."""

from typing import Any

from swarmproof.targets import stores as _implementation


def __getattr__(name: str) -> Any:
    return getattr(_implementation, name)
