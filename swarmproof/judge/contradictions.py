"""The ways in which a history of keys can contradict a consistency model.

The names appear in verdict.json (``kind`` of a counterexample, ``kinds`` in the evidence).
"""

from dataclasses import dataclass
from typing import Final

PHANTOM: Final = "phantom read"
ABORTED: Final = "aborted read"
SPLIT_BRAIN: Final = "split brain"
CYCLE: Final = "cas cycle"
APPLIED_TWICE: Final = "applied twice"
DISAGREEING: Final = "disagreeing reads"
REFUSED_MATCH: Final = "refused match"
#: The two rules of the zone algorithm.
ORDER: Final = "order"
ZONES: Final = "zones"
#: What only the general search could tell.
NO_ORDER: Final = "no order"
LOST: Final = "lost write"
STALE: Final = "stale read"
#: What sessions saw: one that went back, and several that cannot all be right.
BACK: Final = "back in time"
CROSSED: Final = "different orders"


@dataclass(frozen=True, slots=True)
class Contradiction:
    """One thing that could not have happened. ``rows`` are rows of the history; -1 stands for the initial value."""

    key: int
    kind: str
    rows: tuple[int, ...]
    detail: str = ""
