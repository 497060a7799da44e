"""Compares the load in the workers' records with what their master asked for."""

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.records.run.load_info import LoadInfo

#: If more than this share of the users or arrivals are missing, the run measured a different load.
MAX_MISSING_SHARE: Final = 0.1
#: Workers count their users once a second by their clocks, and hear of a change a little later.
_BLUR_S: Final = 2


@dataclass(frozen=True, slots=True)
class Deviation:
    """All seconds with too many users, or all with too few."""

    is_excess: bool
    #: The largest difference.
    users: int
    seconds: int
    #: Of the users that were asked for, summed over the seconds of the run.
    share: float
    #: Of the monotonic clock.
    first_s: int
    last_s: int

    def __str__(self) -> str:
        return f"up to {plural(self.users, 'user')} too {'many' if self.is_excess else 'few'} for {self.seconds} s"


def user_deviations(classes: Sequence[ClassAccount], load: LoadInfo) -> Iterator[Deviation]:
    """Yield the shortfall and the excess, if any. Users that ended by themselves are counted elsewhere."""
    assigned = sum((account.asked for account in classes), Counter[int]())
    differences, total = _differences(assigned, load)
    for account in classes:
        differences.subtract(account.waiting)
    for sign in (-1, 1):
        found = {second: sign * users for second, users in differences.items() if sign * users > 0}
        # In a single second, a user that moves can be counted by both workers, or by neither.
        if found := {second: users for second, users in found.items() if second - 1 in found or second + 1 in found}:
            share = sum(found.values()) / max(1, total)
            yield Deviation(sign > 0, max(found.values()), len(found), share, min(found), max(found))


def _differences(assigned: Counter[int], load: LoadInfo) -> tuple[Counter[int], int]:
    """Return by second how many users the workers had beyond the plan, and the sum of the plan."""
    differences, total = Counter[int](), 0
    if not (load.planned_users and load.end_ns and assigned):
        return differences, assigned.total()
    end_s = load.end_ns // NS_PER_S
    times = [min(second, end_s) for second, _ in load.planned_users] + [end_s]
    levels = [0, *(users for _, users in load.planned_users), 0]
    has_started = False
    for second in range(min(assigned), max(end_s, max(assigned) + 1)):
        total += levels[bisect_right(times, second)]
        near = levels[bisect_right(times, second - _BLUR_S) : bisect_right(times, second + 1) + 1]
        # Workers begin one by one, each after its listeners of `test_start`.
        has_started |= bool(load.lost_workers) or assigned[second] >= min(near) > 0
        if has_started:
            differences[second] = assigned[second] - min(max(assigned[second], min(near)), max(near))
    return differences, total


def surplus_arrivals(load: LoadInfo) -> int:
    """Return how many more arrivals the workers account for than the schedule had; 0 within the tolerance."""
    counted = [count for count in (load.issued, load.dropped, load.unissued) if count is not None]
    if load.due is None or load.due_tolerance is None or len(counted) < 3:
        return 0
    surplus = sum(counted) - load.due
    return surplus if abs(surplus) > load.due_tolerance else 0
