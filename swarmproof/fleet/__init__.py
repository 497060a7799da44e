"""The public path of `extension`, which records every run of plain Locust. The code is in `swarmproof.load`."""

from typing import Any

from swarmproof.load import fleet as _implementation


def __getattr__(name: str) -> Any:
    return getattr(_implementation, name)
