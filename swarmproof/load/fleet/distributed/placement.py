"""Decides which worker runs which users. It does no I/O.

Each user that the test asks for has a slot on one worker. A user that ends by itself keeps its slot, so nothing starts
it again until the next step of a ramp, which fills all slots as it does in a single Locust process. When a worker
leaves, the others get new slots for its running users, and one of them inherits the count of those that had ended.

Locust's dispatcher still decides how many users each class has. After a change of workers it would deal them all anew.
"""

import heapq
from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field


@dataclass(slots=True)
class WorkerShare:
    """One worker's users, by class."""

    slots: Counter[str] = field(default_factory=Counter)
    #: Since the last step of a ramp.
    ended: Counter[str] = field(default_factory=Counter)
    #: Ended on workers that have left. This worker only keeps them in the account of the load.
    inherited: Counter[str] = field(default_factory=Counter)

    @property
    def running(self) -> Counter[str]:
        return self.slots - self.ended


class UserPlacement:
    """The users of one test. `fixed` names the classes with a `fixed_count`, whose users are the last to move."""

    def __init__(self, fixed: Collection[str] = ()) -> None:
        self._fixed = fixed
        #: The number of users that the test asks for, by class. Only `step` changes it.
        self.asked: Counter[str] = Counter()
        self.shares: dict[str, WorkerShare] = {}
        self._absent: dict[str, WorkerShare] = {}
        self._unreachable: set[str] = set()
        #: Until then, the users are exactly where the dispatcher wants them.
        self._has_changed = False

    def step(self, dealt: Mapping[str, Mapping[str, int]], *, is_binding: bool = False) -> None:
        """Follow a step of a ramp. After a change of workers only its sums by class count, unless it `is_binding`."""
        self.asked = _added(dealt.values())
        for share in (*self.shares.values(), *self._absent.values()):
            share.ended, share.inherited = Counter(), Counter()
        if not self._has_changed:
            self.shares = {worker: WorkerShare(Counter(users)) for worker, users in dealt.items()}
        elif is_binding:
            self.adopt(dealt)
        else:
            self._restore_numbers()

    def note_ended(self, worker: str, ended: Mapping[str, int]) -> None:
        """Note how many of a worker's users have ended since the last step."""
        if ended and (share := self.shares.get(worker) or self._absent.get(worker)):
            share.ended |= Counter(ended)

    def set_workers(self, reachable: set[str], unreachable: set[str]) -> bool:
        """Replace the users of all other workers, and return whether anything has changed.

        An `unreachable` worker keeps its users. One that returns still has them, so the surplus is stopped.
        """
        unreachable = unreachable & self.shares.keys()
        if unreachable == self._unreachable and reachable | unreachable == self.shares.keys():
            return False
        self._has_changed, self._unreachable = True, unreachable
        for worker in self.shares.keys() - reachable - unreachable:
            self._absent[worker] = self.shares.pop(worker)
        for worker in sorted(reachable - self.shares.keys()):
            self.shares[worker] = self._absent.pop(worker, WorkerShare())
        self._restore_numbers()
        return True

    def release(self, worker: str, remaining: Mapping[str, int]) -> bool:
        """Replace the users that an unreachable worker has stopped, and return whether there were any."""
        share = self.shares.get(worker)
        if share is None or not (stopped := share.running - Counter(remaining)):
            return False
        share.slots -= stopped
        self._restore_numbers()
        return True

    def adopt(self, dealt: Mapping[str, Mapping[str, int]]) -> None:
        """Put the running users where `dealt` has them, as far as the number of each class allows."""
        for worker, share in self._reachable().items():
            share.slots = Counter(dealt.get(worker, {})) | (share.ended & share.slots)
        self._restore_numbers()

    def level(self, newcomers: Collection[str]) -> None:
        """Move users from the busiest workers to `newcomers`, until these have an even part."""
        shares = self._reachable()
        busiest = sorted((-share.running.total(), worker) for worker, share in shares.items())
        each, extra = divmod(-sum(users for users, _ in busiest), max(1, len(shares)))
        lacking = {
            worker: count
            for rank, (users, worker) in enumerate(busiest)
            if worker in newcomers and (count := each + (rank < extra) + users) > 0
        }
        donors = [entry for entry in busiest if entry[1] not in lacking]
        for worker, count in lacking.items():
            for _ in range(count):
                users, donor = donors[0]
                self._move_one(shares[donor], shares[worker])
                heapq.heapreplace(donors, (users + 1, donor))

    def _move_one(self, donor: WorkerShare, receiver: WorkerShare) -> None:
        lead = donor.running - receiver.running
        if name := max(lead, key=lambda name: (lead[name], name not in self._fixed), default=None):
            donor.slots[name] -= 1
            receiver.slots[name] += 1

    def _reachable(self) -> dict[str, WorkerShare]:
        return {worker: share for worker, share in self.shares.items() if worker not in self._unreachable}

    def _restore_numbers(self) -> None:
        """Add or remove slots until each class has the number that is asked for."""
        if not (reachable := list(self._reachable().values())):
            return
        ended = _added(share.ended & share.slots for share in self._absent.values()) & self.asked
        for share in reachable:
            share.inherited = Counter()
        reachable[0].inherited = ended - _added(share.inherited for share in self.shares.values())
        wanted, present = self.asked - ended, _added(share.slots for share in self.shares.values())
        for name, count in (present - wanted).items():
            _remove_slots(reachable, name, count)
        for name, count in (wanted - present).items():
            _add_slots(reachable, name, count)


def _added(counts: Iterable[Mapping[str, int]]) -> Counter[str]:
    total: Counter[str] = Counter()
    for count in counts:
        total.update(count)
    return total


def _add_slots(shares: list[WorkerShare], name: str, count: int) -> None:
    idlest = sorted((share.running.total(), share.running[name], index) for index, share in enumerate(shares))
    for _ in range(count):
        users, of_class, index = idlest[0]
        shares[index].slots[name] += 1
        heapq.heapreplace(idlest, (users + 1, of_class + 1, index))


def _remove_slots(shares: list[WorkerShare], name: str, count: int) -> None:
    def rank(index: int) -> tuple[bool, int, int, int]:
        running = shares[index].running
        return not running[name], -running.total(), -running[name], index

    busiest = sorted(rank(index) for index, share in enumerate(shares) if share.slots[name])
    for _ in range(min(count, sum(share.slots[name] for share in shares))):
        index = heapq.heappop(busiest)[-1]
        shares[index].slots[name] -= 1
        if shares[index].slots[name]:
            heapq.heappush(busiest, rank(index))
