"""The forest of a history's versions: which one each operation saw or made, and which each followed from."""

from dataclasses import dataclass, field

import numpy as np

from swarmproof.judge.contradictions import Contradiction
from swarmproof.judge.history import NONE, Bools, Ints, Value


@dataclass(slots=True)
class Lineage:
    """The forest. ``wrote``/``before``/``reads``/``writes`` are per row, ``parent``/``writer``/``live`` per version.

    ``undecided``: keys that need the general search, with the reason. ``guessed``: keys where a choice was made
    that the replies do not force: an answer "linearizable" stands, any other needs another look. ``relaxed``: keys
    of which everything uncertain was left out: an answer "not linearizable" stands.
    """

    wrote: Ints
    before: Ints
    reads: Bools
    writes: Bools
    parent: Ints
    version_key: Ints
    values: list[Value]
    writer: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    live: Bools = field(default_factory=lambda: np.zeros(0, np.bool_))
    root: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    depth: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    findings: dict[int, Contradiction] = field(default_factory=dict)
    undecided: dict[int, str] = field(default_factory=dict)
    guessed: set[int] = field(default_factory=set)
    relaxed: frozenset[int] = frozenset()

    def report(self, key: int, kind: str, rows: tuple[int, ...], detail: str = "") -> None:
        """Keep the first finding of a key."""
        self.findings.setdefault(key, Contradiction(key, kind, rows, detail))

    def live_operations(self, among: Bools) -> tuple[Ints, Ints, Bools]:
        """Return the live writes and then the reads `among` the rows: row, version, and whether it is a read."""
        wrote = np.flatnonzero(self.writes & among & (self.wrote != NONE))
        wrote = wrote[self.live[self.wrote[wrote]]]
        read = np.flatnonzero(self.reads & among)
        rows = np.concatenate((wrote, read))
        return rows, np.concatenate((self.wrote[wrote], self.before[read])), np.arange(len(rows)) >= len(wrote)

    def add_versions(self, key: int, count: int) -> list[int]:
        """New versions without a value (tombstones) of ``key``."""
        first = len(self.version_key)
        self.version_key = np.concatenate((self.version_key, np.full(count, key, np.int64)))
        self.parent = np.concatenate((self.parent, np.full(count, NONE, np.int64)))
        self.values.extend([None] * count)
        return list(range(first, first + count))
