"""Lists built by append: every read is taken apart into the writes that made it.

A value read from a key with appends is a *base* (a put, a cas, or nothing) followed by tokens. Tokens are unique,
so the value names the whole order of the appends that it contains: each token's version follows from the version
of the token before it, exactly as a successful cas follows from the value that it demanded. With that the zone
algorithm decides appends too, also on keys that mix them with put, cas and delete:

* Reads of one base must be prefixes of the longest one; a token in two places was applied twice.
* An acknowledged append that nobody ever saw is a group of its own: it must have taken effect at a point after
  which nothing of its list was read, that is, just before a write that replaces the value, or at the end. That
  is where an unread put could stand, and groups follow one another whole, so both obey the same zone rule. For a
  key with appends only this says: unseen appends come last.
* An unanswered append that nobody saw may never have happened.

The parts can be told from one another when no written value is empty or the beginning of another (``"7,"`` and
``"77,"`` are well; ``"7"`` and ``"77"`` are not): other keys go to the general search.
"""

from itertools import pairwise

import numpy as np

from swarmproof.judge.contradictions import ABORTED, APPLIED_TWICE, DISAGREEING, PHANTOM
from swarmproof.judge.history import (
    APPEND,
    CAS,
    NONE,
    PUT,
    STATUS_FAIL,
    STATUS_OK,
    History,
    Ints,
    Value,
    as_bytes,
)
from swarmproof.judge.order.versions import Lineage

Text = str | bytes


class _Parts:
    """The values that can make up a list, and how to find the next one at a position."""

    def __init__(self, versions: dict[Text, int]) -> None:
        self.versions = versions
        self._lengths = sorted({len(value) for value in versions})

    def at(self, value: Text, position: int) -> tuple[Text, int] | None:
        """The part of ``value`` that begins at ``position`` and its version."""
        for length in self._lengths:
            part = value[position : position + length]
            version = self.versions.get(part)
            if version is not None:
                return part, version
        return None

    @property
    def ambiguous(self) -> bool:
        """Some part is empty, so no list shows it, or is the beginning of another (neighbours in sorted order)."""
        ordered = sorted(self.versions)
        return (bool(ordered) and not ordered[0]) or any(
            after.startswith(before)  # type: ignore[arg-type]
            for before, after in pairwise(ordered)
        )


class _Resolver:
    """One key's reads, taken apart."""

    def __init__(self, history: History, lineage: Lineage, key: int, rows: Ints) -> None:
        self.history = history
        self.lineage = lineage
        self.key = key
        self.initial = int(history.initial[key])
        self.rows = rows
        self.as_bytes = False
        self.first_reader: dict[int, int] = {}
        self.resolved: dict[int, int] = {self.initial: self.initial}

    def run(self) -> None:
        history, lineage, rows = self.history, self.lineage, self.rows
        kind, written = history.kind[rows], history.wrote[rows]
        writes = rows[(written != NONE) & ((kind == PUT) | (kind == CAS) | (kind == APPEND))]
        seen = rows[lineage.before[rows] != NONE]
        touched = np.unique(np.concatenate((history.wrote[writes], lineage.before[seen])))
        self.as_bytes = any(isinstance(lineage.values[version], bytes) for version in touched.tolist())

        taken = writes[history.status[writes] != STATUS_FAIL]
        refused = writes[history.status[writes] == STATUS_FAIL]
        self.tokens = set(history.wrote[taken[history.kind[taken] == APPEND]].tolist())
        versions = {self.text(version): version for version in history.wrote[taken].tolist()}
        self.parts = _Parts(versions)
        self.refused = _Parts(
            {
                text: row
                for row in refused.tolist()
                if (text := self.text(int(history.wrote[row]))) and text not in versions
            }
        )
        if len(versions) < len(taken):
            lineage.undecided.setdefault(self.key, "the same value was written more than once")
            return
        if self.parts.ambiguous:
            lineage.undecided.setdefault(self.key, "some written values are empty or prefixes of others")
            return
        self.resolve_all(self.authoritative(seen))
        self.apply(seen, taken)

    def text(self, version: int) -> Text:
        value: Value = self.lineage.values[version]
        if value is None:
            return b"" if self.as_bytes else ""
        return as_bytes(value) if self.as_bytes else value

    def authoritative(self, seen: Ints) -> list[int]:
        """Nodes that were surely seen: by answered reads and cas, and by unanswered cas whose value was seen."""
        history, lineage = self.history, self.lineage
        answered = history.status[seen] == STATUS_OK
        sure = seen[answered & (lineage.reads[seen] | lineage.writes[seen])]
        for row in sure[np.argsort(history.ret[sure], kind="stable")].tolist():
            self.first_reader.setdefault(int(lineage.before[row]), row)
        waiting = {int(history.wrote[row]): row for row in seen[~answered & lineage.writes[seen]].tolist()}
        fresh = list(self.first_reader)
        while fresh and waiting:
            found = []
            for version in fresh:
                first = self.parts.at(self.text(version), 0)
                row = waiting.pop(first[1], None) if first else None
                if row is not None and int(lineage.before[row]) not in self.first_reader:
                    self.first_reader[int(lineage.before[row])] = row
                    found.append(int(lineage.before[row]))
            fresh = found
        return list(self.first_reader)

    def resolve_all(self, versions: list[int]) -> None:
        """Longest first: the longest list of each first part fixes the order, all others must be beginnings."""
        parent = self.lineage.parent
        longest: dict[int, tuple[int, Text, dict[int, int]]] = {}  # first part -> (version, text, end -> element)
        chain_of: dict[int, int] = {}  # token -> first part of the list that holds it
        for version in sorted(versions, key=lambda version: -len(self.text(version))):
            if version == self.initial:
                continue
            text = self.text(version)
            first = self.parts.at(text, 0)
            known = longest.get(first[1]) if first else None
            if known is not None and known[1].startswith(text) and len(text) in known[2]:  # type: ignore[arg-type]
                self.resolved[version] = known[2][len(text)]
                continue
            chain = self.take_apart(version, text)
            if chain is None:
                return
            if known is not None:
                self.report(DISAGREEING, version, self.first_reader[known[0]])
                return
            ends: dict[int, int] = {}
            position, above = 0, self.initial
            for part, element in chain:
                position += len(part)
                ends[position] = element
                if element in self.tokens:
                    if element in chain_of:
                        elsewhere = longest[chain_of[element]]
                        kind = DISAGREEING if chain[0][1] in self.tokens else APPLIED_TWICE
                        self.report(kind, version, self.first_reader[elsewhere[0]], self.writer_row(element))
                        return
                    chain_of[element] = chain[0][1]
                    parent[element] = above
                above = element
            longest[chain[0][1]] = (version, text, ends)
            self.resolved[version] = above

    def take_apart(self, version: int, text: Text) -> list[tuple[Text, int]] | None:
        """The parts of a value, or None when it cannot have been written (reported)."""
        chain: list[tuple[Text, int]] = []
        held: set[int] = set()
        position = 0
        while position < len(text):
            part = self.parts.at(text, position)
            if part is None or (chain and part[1] not in self.tokens):
                refused = self.refused.at(text, position)
                if refused is not None:
                    self.report(ABORTED, version, refused[1])
                else:
                    self.report(PHANTOM, version)
                return None
            if part[1] in held:
                self.report(APPLIED_TWICE, version, self.writer_row(part[1]))
                return None
            held.add(part[1])
            chain.append(part)
            position += len(part[0])
        if not chain:  # a read of an empty text that nobody wrote
            self.report(PHANTOM, version)
            return None
        return chain

    def apply(self, seen: Ints, taken: Ints) -> None:
        lineage = self.lineage
        for row in seen.tolist():
            version = int(lineage.before[row])
            lineage.before[row] = self.resolved.get(version, version)
        cas = taken[self.history.kind[taken] == CAS]
        lineage.parent[lineage.wrote[cas]] = lineage.before[cas]

    def writer_row(self, version: int) -> int:
        rows = self.rows[(self.history.wrote[self.rows] == version) & self.lineage.writes[self.rows]]
        return int(rows[0])

    def report(self, kind: str, version: int, *others: int) -> None:
        self.lineage.report(self.key, kind, (self.first_reader[version], *others))


def resolve(history: History, lineage: Lineage, key: int, rows: Ints) -> None:
    """Replace what the reads of ``key`` saw by versions, and hang each seen token below the one before it."""
    _Resolver(history, lineage, key, rows).run()
