"""Adds up counts by the second, from processes whose clocks differ."""

from collections.abc import Mapping
from typing import Any


def add_counts(counts: dict[int, int], taken: Mapping[Any, Any], shift_s: int) -> None:
    """Add the counts of a process whose clock is `shift_s` behind. Errors: ValueError, TypeError."""
    for second, count in taken.items():
        at_s = int(second) + shift_s
        counts[at_s] = counts.get(at_s, 0) + int(count)
