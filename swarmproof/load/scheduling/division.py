"""Divides a group's seats, arrivals and iterations among the workers, so that none is used twice. It does no I/O."""

import heapq
import math
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass


class Seats:
    """Which worker may run which of a class's users. A seat changes hands only when it is empty.

    Seat N has a user while the stages ask for more than N, so neighboring seats go to different workers.
    """

    def __init__(self, count: int) -> None:
        self.held: dict[str, set[int]] = {}
        #: The seats whose user has ended for good.
        self.ended: set[int] = set()
        self._free = set(range(count))
        self._withdrawn: dict[str, set[int]] = {}

    def add(self, seats: range) -> None:
        self._free.update(seats)

    def deal(self, workers: Sequence[str]) -> set[str]:
        """Give each free seat to the first of the workers that have the fewest. Returns those that got any."""
        fewest = sorted((len(self.held.setdefault(worker, set())), rank) for rank, worker in enumerate(workers))
        receivers = set()
        if workers:
            for seat in sorted(self._free - self.ended):
                count, rank = fewest[0]
                self.held[workers[rank]].add(seat)
                receivers.add(workers[rank])
                heapq.heapreplace(fewest, (count + 1, rank))
            self._free.clear()
        return receivers

    def level(self, workers: Sequence[str]) -> set[str]:
        """Withdraw seats from the workers that have more than an even part, and return those. Call it after `deal`."""
        if not workers or any(self._withdrawn.values()):
            return set()
        each, extra = divmod(sum(len(self.held[worker]) for worker in workers), len(workers))
        donors = set()
        for rank, worker in enumerate(sorted(workers, key=lambda worker: -len(self.held[worker]))):
            surplus = len(self.held[worker]) - each - (rank < extra)
            if surplus > 0 and (movable := sorted(self.held[worker] - self.ended, reverse=True)):
                self._withdrawn[worker] = {movable[step * len(movable) // surplus] for step in range(surplus)}
                self.held[worker] -= self._withdrawn[worker]
                donors.add(worker)
        return donors

    def withdraw_all(self, worker: str) -> None:
        self._withdrawn.setdefault(worker, set()).update(self.held.pop(worker, ()))

    def release(self, worker: str, occupied: Collection[int]) -> None:
        """Free the seats that were withdrawn from a worker, except those that are still `occupied`."""
        if withdrawn := self._withdrawn.get(worker):
            self._free |= withdrawn.difference(occupied)
            withdrawn.intersection_update(occupied)

    def remove(self, worker: str) -> set[int]:
        """Free all seats of a worker that is gone, and return them."""
        seats = self.held.pop(worker, set()) | self._withdrawn.pop(worker, set())
        self._free |= seats
        return seats


def deal_positions(cycle: int, weights: Mapping[str, int], kept: Mapping[str, list[int]]) -> dict[str, list[int]]:
    """Divide the positions in a cycle of arrivals by weight, and space each worker's evenly. `kept` ones stay."""
    taken = {position for positions in kept.values() for position in positions}
    dealt: dict[str, list[int]] = {worker: [] for worker in weights}
    turns = sorted((0.5 / weight, worker) for worker, weight in weights.items())
    for position in range(cycle) if turns else ():
        if position not in taken:
            worker = turns[0][1]
            dealt[worker].append(position)
            heapq.heapreplace(turns, ((len(dealt[worker]) + 0.5) / weights[worker], worker))
    return {**dealt, **kept}


@dataclass(slots=True)
class _Account:
    granted: int = 0
    started: int = 0
    returned: int = 0
    wanted: int = 0

    @property
    def stock(self) -> int:
        return self.granted - self.started - self.returned


class Iterations:
    """Grants `count` iterations for each key, in batches. Only those that a worker returns are granted again."""

    def __init__(self, count: int) -> None:
        self._count = count
        self._given: Counter[int] = Counter()
        self._accounts: defaultdict[int, defaultdict[str, _Account]] = defaultdict(lambda: defaultdict(_Account))

    def note(self, worker: str, key: int, started: int, returned: int, wanted: int) -> None:
        account = self._accounts[key][worker]
        self._given[key] -= returned - account.returned
        account.started, account.returned, account.wanted = started, returned, wanted

    def grant(self, key: int, workers: Collection[str]) -> list[str]:
        """Fill up the stocks of these workers, and return those that got any. Batches shrink towards the end."""
        accounts = {worker: account for worker, account in self._accounts[key].items() if worker in workers}
        receivers = []
        for worker, account in accounts.items():
            even_part = math.ceil(self.remaining(key) / len(accounts))
            if (count := min(account.wanted, even_part) - account.stock) > 0:
                account.granted += count
                self._given[key] += count
                receivers.append(worker)
        return receivers

    def remaining(self, key: int) -> int:
        return self._count - self._given[key]

    def granted(self, worker: str, key: int) -> int:
        return self._accounts[key][worker].granted

    def keys_of(self, worker: str) -> list[int]:
        return [key for key, accounts in self._accounts.items() if worker in accounts]

    def in_stock(self, workers: Collection[str]) -> int:
        """Return how many iterations these workers were granted, and have not reported as started or returned."""
        by_worker = (entry for accounts in self._accounts.values() for entry in accounts.items())
        return sum(account.stock for worker, account in by_worker if worker in workers)
