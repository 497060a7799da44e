"""What can be held against a history of transactions: every kind of anomaly, by the name that the literature has.

The names stand in verdict.json, and in docs/guides/workloads.md with a sentence each.
"""

from dataclasses import dataclass
from typing import Final

from swarmproof.judge.transactions import levels

UNWRITTEN: Final = "unwritten value"
DUPLICATE: Final = "duplicate element"
MISSING: Final = "missing append"
INCOMPATIBLE: Final = "incompatible order"
ABORTED_READ: Final = "aborted read (G1a)"
INTERMEDIATE_READ: Final = "intermediate read (G1b)"
FUTURE_READ: Final = "future read"
UNREPEATABLE_READ: Final = "unrepeatable read"
OWN_WRITE_MISSED: Final = "own write not seen"
OWN_APPENDS_TORN: Final = "own appends torn"
LOST_UPDATE: Final = "lost update"

DIRTY_WRITE: Final = "dirty write (G0)"
CIRCULAR_FLOW: Final = "circular information flow (G1c)"
READ_SKEW: Final = "read skew (G-single)"
LONG_FORK: Final = "long fork (G-nonadjacent)"
WRITE_SKEW: Final = "write skew (G2-item)"
#: Of registers: each order of their versions contradicts some read.
NO_ORDER: Final = "no order of versions"

#: What each one refutes by itself, in the order in which they are told: causes before what follows from them.
REFUTES: Final[dict[str, str]] = {
    UNWRITTEN: levels.READ_UNCOMMITTED,
    DUPLICATE: levels.READ_UNCOMMITTED,
    MISSING: levels.STRONG_SNAPSHOT,
    INCOMPATIBLE: levels.READ_COMMITTED,
    ABORTED_READ: levels.READ_COMMITTED,
    INTERMEDIATE_READ: levels.READ_COMMITTED,
    FUTURE_READ: levels.READ_COMMITTED,
    OWN_WRITE_MISSED: levels.SNAPSHOT,
    OWN_APPENDS_TORN: levels.SNAPSHOT,
    UNREPEATABLE_READ: levels.SNAPSHOT,
    LOST_UPDATE: levels.SNAPSHOT,
}


@dataclass(frozen=True, slots=True)
class Anomaly:
    """One kind of anomaly in a history. ``transactions`` and ``sentence`` are of the first example.

    ``edges`` of a cycle: how each transaction leads to the next, and the last to the first; ``reasons``: what shows it.
    """

    name: str
    refutes: str
    transactions: tuple[int, ...]
    sentence: str
    count: int = 1
    edges: tuple[str, ...] = ()
    reasons: tuple[str, ...] = ()
