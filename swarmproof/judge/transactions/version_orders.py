"""Is there any order of the versions that explains a history of registers? Exact, for histories of some thousands.

Of two writers of one key, one came first. Each choice brings edges with it; one that would close a cycle is impossible,
so the other is forced, and that may force more. What is left is tried out in the order of time, then by search.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

import numpy as np

from swarmproof.judge.transactions import levels
from swarmproof.judge.transactions.columns import NEVER, STATUS_OK, Ints, Moments
from swarmproof.judge.transactions.registers import Registers
from swarmproof.judge.transactions.versions import NONE, Bools

#: Time and memory grow with the square: `order_search.py` gives larger histories to this search in parts.
MAX_TRANSACTIONS: Final = 3000
#: Choices that are looked at for one level, each time that one is decided: about ten seconds.
MAX_STEPS: Final = 5_000_000

Pair = tuple[int, int, int]


class Taken(NamedTuple):
    """A transaction that took place. ``client``: NONE when it is not named.

    ``reads``: key, and who wrote what it saw; NONE for what was there at first.
    """

    number: int
    client: int
    call: int
    ret: int
    answered: bool
    reads: tuple[tuple[int, int], ...]
    writes: frozenset[int]


class TooManyStepsError(Exception):
    """The search was given up."""


@dataclass(slots=True)
class Budget:
    steps: int = MAX_STEPS

    def take(self, steps: int) -> None:
        self.steps -= steps
        if self.steps < 0:
            raise TooManyStepsError


def taken(history: Registers) -> list[Taken]:
    """All transactions that took place."""
    reads: dict[int, list[tuple[int, int]]] = {}
    writer = np.append(history.writes.transaction, [NONE])
    seen = writer[history.seen].tolist()
    for number, key, other in zip(history.reads.transaction.tolist(), history.reads.key.tolist(), seen, strict=True):
        reads.setdefault(number, []).append((key, other))
    return taken_of(history.moments, history.committed, reads, history.writes.transaction, history.writes.key)


def taken_of(
    moments: Moments, committed: Bools | Ints, reads: Mapping[int, Iterable[tuple[int, int]]], writers: Ints, keys: Ints
) -> list[Taken]:
    """The `committed` transactions (a mask or numbers). `writers` and `keys` have a row for each write."""
    writes: dict[int, set[int]] = {}
    for number, key in zip(writers.tolist(), keys.tolist(), strict=True):
        writes.setdefault(number, set()).add(key)
    clients = np.where(moments.client == moments.nobody, NONE, moments.client)
    columns = np.arange(len(moments)), clients, moments.call, moments.ret, moments.status == STATUS_OK
    rows = zip(*(column[committed].tolist() for column in columns), strict=True)
    return [
        Taken(number, client, call, ret, answered, tuple(reads.get(number, ())), frozenset(writes.get(number, ())))
        for number, client, call, ret, answered in rows
    ]


def explains(transactions: Sequence[Taken], level: str, budget: Budget) -> bool:
    """Whether some order of the versions explains all reads at this level. Errors: TooManyStepsError."""
    orders = _Orders(transactions, level, budget)
    left = orders.forced(orders.choices())
    return left is not None and (not left or orders.in_time(left) or orders.search(left))


class _Orders:
    """A graph of moments: under snapshot isolation a transaction has two, its start and its commit, else one.

    The first node is the commit of whoever wrote the initial values.
    """

    def __init__(self, transactions: Sequence[Taken], level: str, budget: Budget) -> None:
        self._budget = budget
        self._ret = {NONE: (-1, -1), **{one.number: (one.ret, one.call) for one in transactions}}
        apart = 1 if "snapshot" in level else 0
        self._start = {one.number: 1 + place * (1 + apart) for place, one in enumerate(transactions)}
        self._commit = {number: start + apart for number, start in self._start.items()} | {NONE: 0}
        self._edges: list[set[int]] = [set() for _ in range(1 + len(transactions) * (1 + apart))]
        self._added: list[tuple[int, int]] = []  # those of choices, to be taken back
        self._readers: dict[tuple[int, int], list[int]] = {}
        self._writers: dict[int, list[int]] = {}
        for one in transactions:
            start = self._start[one.number]
            self._edges[0].add(start)
            if apart:
                self._edges[start].add(start + 1)
            for key in one.writes:
                self._writers.setdefault(key, []).append(one.number)
            for key, writer in one.reads:
                self._edges[self._commit[writer]].add(start)
                self._readers.setdefault((key, writer), []).append(one.number)
        if level in levels.OF_REAL_TIME:
            self._follow_time(transactions)
        if "session" in level or level in levels.OF_REAL_TIME:
            self._follow_sessions([one for one in transactions if one.client != NONE])

    def _follow_time(self, transactions: Sequence[Taken]) -> None:
        """One node for each call leads to it and to the next; whoever had returned before leads to the node."""
        in_order = sorted(transactions, key=lambda one: one.call)
        calls = [one.call for one in in_order]
        first = len(self._edges)
        self._edges += [{self._start[one.number], first + place + 1} for place, one in enumerate(in_order)]
        self._edges.append(set())
        for one in transactions:
            if one.answered and one.ret != NEVER:
                self._edges[self._commit[one.number]].add(first + int(np.searchsorted(calls, one.ret, side="right")))

    def _follow_sessions(self, transactions: Sequence[Taken]) -> None:
        last: dict[int, Taken] = {}
        for one in sorted(transactions, key=lambda one: one.call):
            before = last.get(one.client)
            if before is not None and before.ret <= one.call:
                self._edges[self._commit[before.number]].add(self._start[one.number])
            if one.answered:
                last[one.client] = one

    def choices(self) -> list[Pair]:
        """Every key with two of its writers; that the initial value comes first is no choice."""
        found = []
        for key, writers in self._writers.items():
            for place, one in enumerate(writers):
                self._put(key, NONE, one)
                found += [(key, one, other) for other in writers[place + 1 :]]
        return found

    def _put(self, key: int, one: int, other: int, reach: Sequence[int] = ()) -> None:
        """The version of `one` before that of `other`: so are all who read it. What `reach` knows needs no edge."""
        self._lead(self._commit[one], self._start[other], reach)
        for reader in self._readers.get((key, one), ()):
            if reader != other:
                self._lead(self._start[reader], self._commit[other], reach)

    def _lead(self, node: int, target: int, reach: Sequence[int]) -> None:
        if not (reach and reach[node] >> target & 1) and target not in self._edges[node]:
            self._edges[node].add(target)
            self._added.append((node, target))

    def _take_back(self, left: int) -> None:
        """All edges of choices but the first ones."""
        while len(self._added) > left:
            node, target = self._added.pop()
            self._edges[node].remove(target)

    def _reachable(self) -> list[int] | None:
        """Of each node a bit for every one that it leads to; None when there is a cycle."""
        entering = [0] * len(self._edges)
        for targets in self._edges:
            for node in targets:
                entering[node] += 1
        order = [node for node, count in enumerate(entering) if not count]
        for node in order:  # grows while it is read
            for target in self._edges[node]:
                entering[target] -= 1
                if not entering[target]:
                    order.append(target)
        if len(order) < len(self._edges):
            return None
        reach = [0] * len(self._edges)
        for node in reversed(order):
            bits = 1 << node
            for target in self._edges[node]:
                bits |= reach[target]
            reach[node] = bits
        return reach

    def forced(self, choices: list[Pair]) -> list[Pair] | None:
        """What is left to choose once all that follows is put; None when something is impossible both ways."""
        while True:
            self._budget.take(len(choices) + len(self._edges))
            reach = self._reachable()
            if reach is None:
                return None
            left = []
            for key, one, other in choices:
                first = self._possible(reach, key, one, other)
                second = self._possible(reach, key, other, one)
                if first and second:
                    left.append((key, one, other))
                elif first or second:
                    self._put(key, *((one, other) if first else (other, one)), reach)
                else:
                    return None
            if len(left) == len(choices):
                return left
            choices = left

    def _possible(self, reach: list[int], key: int, one: int, other: int) -> bool:
        if reach[self._start[other]] >> self._commit[one] & 1:
            return False
        after = reach[self._commit[other]]
        return not any(
            after >> self._start[reader] & 1 for reader in self._readers.get((key, one), ()) if reader != other
        )

    def in_time(self, choices: Iterable[Pair]) -> bool:
        """Whether all goes well if the writes took place in the order in which they returned."""
        before = len(self._added)
        for choice in choices:
            self._put(choice[0], *self._in_time(choice))
        if self._reachable() is not None:
            return True
        self._take_back(before)
        return False

    def _in_time(self, choice: Pair) -> tuple[int, int]:
        _, one, other = choice
        return (one, other) if self._ret[one] < self._ret[other] else (other, one)

    def search(self, choices: list[Pair]) -> bool:
        """One choice after another, each with all that follows from it, and back from a dead end."""
        stack = [self._branches(choices)]
        while stack:
            left = next(stack[-1], None)
            if left is None:
                stack.pop()
            elif not left:
                return True
            else:
                stack.append(self._branches(left))
        return False

    def _branches(self, choices: list[Pair]) -> Iterator[list[Pair]]:
        """What is left to choose after each possible answer to the first question."""
        before = len(self._added)
        key = choices[0][0]
        one, other = self._in_time(choices[0])
        for pair in ((one, other), (other, one)):
            self._take_back(before)
            self._put(key, *pair)
            left = self.forced(choices[1:])
            if left is not None:
                yield left
