"""Turns the weights of `--mix` into Locust's list of tasks."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from swarmproof.load.options.mix import DEFAULT_MIX, parse_mix

__all__ = ["DEFAULT_MIX", "Operations", "parse_mix", "tasks_of"]

#: The tasks that do each operation: {"get": [read_appended, read_register], ...}
Operations = Mapping[str, Sequence[Callable[[Any], None]]]


def tasks_of(mix: Mapping[str, int], operations: Operations) -> list[Any]:
    """Locust's list of tasks: each operation as often as it weighs, shared evenly by the tasks that do it."""
    share = max(len(ways) for ways in operations.values())
    return [
        operations[name][place % len(operations[name])]
        for name, weight in mix.items()
        for place in range(weight * share)
    ]
