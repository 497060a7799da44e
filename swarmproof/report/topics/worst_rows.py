"""The order of a long table of requests or classes, and the rows that a shortened one keeps."""

from collections.abc import Callable, Sequence
from typing import Final

from swarmproof.records.breakdown.figures import Figures

#: More rows cannot be read at a glance. tables.js gives such a table a filter.
GLANCE_ROWS: Final = 12


def badness(figures: Figures) -> tuple[int, float]:
    """The key that sorts by failures, and then by p95."""
    return figures.summary.failed + figures.summary.unknown, figures.summary.p95_us


def in_reading_order[T](rows: Sequence[T], key: Callable[[T], tuple[float, ...]]) -> list[T]:
    """Return the rows of a short table as they are, and those of a long one with the greatest `key` first."""
    return sorted(rows, key=key, reverse=True) if len(rows) > GLANCE_ROWS else list(rows)


def worst_names(rows: Sequence[Figures], most: int) -> list[str]:
    """Return at most so many names. If that leaves some out, the worst come first.

    The rankings take turns, so that neither many URLs that each failed once nor many slow names displace the others.
    """
    if len(rows) <= most:
        return [row.summary.operation for row in rows]
    rankings: list[Callable[[Figures], tuple[float, ...]]] = [
        badness,
        lambda row: (row.summary.p95_us,),
        lambda row: (row.summary.max_us,),
        lambda row: (row.summary.count,),
    ]
    turns = zip(*(sorted(rows, key=key, reverse=True) for key in rankings), strict=True)
    kept = list({row.summary.operation: row for turn in turns for row in turn}.values())[:most]
    return [row.summary.operation for row in sorted(kept, key=badness, reverse=True)]
