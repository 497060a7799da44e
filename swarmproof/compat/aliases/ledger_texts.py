"""The released functions for the descriptions of blocks, which are `BlockTrace`s now."""

from collections.abc import Sequence
from typing import Any

from swarmproof.records.histories.block_traces import BlockTrace
from swarmproof.records.histories.ledgers import trace_of


def describe(attempts: Sequence[Any]) -> str:
    """Such as `POST /orders -> 504, 201`."""
    return str(BlockTrace([attempt.stored() for attempt in attempts]))


def had_success(description: str) -> bool:
    """Whether a text of `describe` has a 2xx that the script did not fail."""
    return any(attempt.is_success for attempt in trace_of(description).attempts)
