"""Compares the load in the workers' records with what the test asked for."""

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.wording import plural
from swarmproof.records.loads.outcome import Ending, GroupOutcome
from swarmproof.records.loads.profile import COMMON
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
    #: Of the users that were asked for, summed over the seconds of the run, in the class where this is largest.
    share: float
    #: Of the monotonic clock.
    first_s: int
    last_s: int
    #: The classes that differed, by falling share. Empty if the test has only one, or was not recorded by class.
    classes: tuple[str, ...] = ()

    def __str__(self) -> str:
        """Such as `up to 10 users in 5 classes were missing for 4 s`, or `1 extra Buyer user ran for 3 s`."""
        is_one_class, is_one_user = len(self.classes) == 1, self.users == 1
        noun = " ".join([*["extra"] * self.is_excess, *self.classes * is_one_class, "user"])
        users = "up to " * (not is_one_user) + plural(self.users, noun)
        if self.classes[1:]:
            users += f" in {len(self.classes)} classes"
        missing = "was missing" if is_one_user else "were missing"
        return f"{users} {'ran' if self.is_excess else missing} for {self.seconds} s"


class _Plan:
    """The users that a test asked for. Each of `steps` has a second, and the number from then on."""

    def __init__(self, steps: Sequence[tuple[int, int]], end_s: int) -> None:
        self._times = [min(second, end_s) for second, _ in steps] + [end_s]
        self._levels = [0, *(users for _, users in steps), 0]

    def at(self, second: int) -> int:
        return self._levels[bisect_right(self._times, second)]

    def near(self, second: int) -> list[int]:
        """Return the numbers that workers may rightly have in this second."""
        return self._levels[bisect_right(self._times, second - _BLUR_S) : bisect_right(self._times, second + 1) + 1]

    def difference(self, second: int, users: int) -> int:
        near = self.near(second)
        return users - min(max(users, min(near)), max(near))


def _steps_of(name: str, load: LoadInfo) -> list[tuple[int, int]]:
    """A rate and iterations have no planned number of users: they come and go with the work."""
    if (group := load.profile.group_of(name)) and not group.is_common:
        steps = group.user_steps() if group.users and not group.iterations else ()
        return [(int((load.start_ns or 0) / NS_PER_S + at_s), users) for at_s, users in steps]
    return [(second, users) for second, user_class, users in load.asked_users if user_class == name]


def _end_s(name: str, load: LoadInfo) -> int:
    """Return the second from which a class was to have no users. Other classes and begun tasks may go on."""
    ends_ns = [load.end_ns or 0]
    if load.profile.has_load_or_iterations:
        outcome = load.outcomes.get(name) or load.outcomes.get(COMMON, GroupOutcome())
        done_s = None if outcome.ending == Ending.NO_USERS else outcome.done_s
        ends_ns += [(load.start_ns or 0) + round(at_s * NS_PER_S) for at_s in (load.run_time_s, done_s) if at_s]
    return min(ends_ns) // NS_PER_S


def asked_by_second(name: str, account: ClassAccount, load: LoadInfo) -> Counter[int]:
    """Return the users that the test asked of a class. Without stages or a change of workers, their records show it."""
    if not (load.end_ns and (steps := _steps_of(name, load))):
        return account.asked
    end_s = _end_s(name, load) + 1
    plan = _Plan(steps, end_s)
    return Counter({second: plan.at(second) for second in range(min(account.asked, default=steps[0][0]), end_s)})


def user_deviations(classes: Mapping[str, ClassAccount], load: LoadInfo) -> Iterator[Deviation]:
    """Yield the shortfall and the excess, if any. Users that ended by themselves are counted elsewhere."""
    scheduled = dict.fromkeys(group.name for group in load.profile.class_groups)
    common = {name: account for name, account in classes.items() if name not in scheduled}
    compared = [
        *_compare(common, load),
        *(_compare_load(name, classes.get(name, ClassAccount()), load) for name in scheduled),
    ]
    for sign in (-1, 1):
        users, shares = Counter[int](), dict[str, float]()
        for name, differences, total in compared:
            found = {second: sign * count for second, count in differences.items() if sign * count > 0}
            # In a single second, a user that moves can be counted by both workers, or by neither.
            if found := {at_s: count for at_s, count in found.items() if at_s - 1 in found or at_s + 1 in found}:
                users.update(found)
                shares[name] = sum(found.values()) / max(1, total)
        if users:
            names = tuple(sorted(filter(None, shares), key=shares.__getitem__, reverse=True)) if compared[1:] else ()
            share = max(shares.values())
            yield Deviation(sign > 0, max(users.values()), len(users), share, min(users), max(users), names)


def _compare_load(name: str, account: ClassAccount, load: LoadInfo) -> tuple[str, Counter[int], int]:
    """As `_compare`, for a class with a `Load`. Users that finish their tasks after a ramp-down are no excess."""
    differences, asked = Counter[int](), asked_by_second(name, account, load)
    outcome = load.outcomes.get(name)
    if outcome and outcome.ending != Ending.NO_USERS and (steps := _steps_of(name, load)):
        # Without a run time, the end is known only by the last task, which may have had its stop_timeout.
        is_inexact = outcome.ending == Ending.RUN_TIME and not load.run_time_s
        plan = _Plan(steps, max(account.task_starts, default=0) if is_inexact else _end_s(name, load))
        differences.update({at_s: min(plan.difference(at_s, account.asked[at_s]), 0) for at_s in asked})
    differences.subtract(account.waiting)
    return name, differences, asked.total()


def _compare(classes: Mapping[str, ClassAccount], load: LoadInfo) -> Iterator[tuple[str, Counter[int], int]]:
    """Yield each class's name, by second how many users it had beyond its plan, and the sum of that plan."""
    whole = ClassAccount(
        asked=sum((account.asked for account in classes.values()), Counter[int]()),
        waiting=sum((account.waiting for account in classes.values()), Counter[int]()),
    )
    is_counted = (common := load.profile.common) and common.iterations
    if is_counted or not ((steps := load.planned_users) and load.end_ns and whole.asked):
        yield "", Counter({second: -users for second, users in whole.waiting.items()}), whole.asked.total()
        return
    end_s = _end_s(COMMON, load)
    stop = end_s if load.profile.class_groups else max(end_s, max(whole.asked) + 1)
    seconds, plan = range(min(whole.asked), stop), _Plan(steps, end_s)
    # Workers begin one by one, each after its listeners of `test_start`.
    complete = (second for second in seconds if load.lost_workers or whole.asked[second] >= min(plan.near(second)) > 0)
    first_s = next(complete, seconds.start)
    parts = [("", whole, plan)]
    if asked := {name for _, name, _ in load.asked_users}:
        names = sorted(asked | classes.keys())
        parts = [(name, classes.get(name, ClassAccount()), _Plan(_steps_of(name, load), end_s)) for name in names]
    for name, account, plan in parts:
        until_s = seconds.stop
        if account.started == account.ends.total() >= plan.at(end_s - 1) > 0:  # no user is left that could be missing
            until_s = min(until_s, max(steps[-1][0], *(end.second for end in account.ends)))
        differences = Counter({at_s: plan.difference(at_s, account.asked[at_s]) for at_s in range(first_s, until_s)})
        differences.subtract(account.waiting)
        yield name, differences, sum(map(plan.at, seconds))


def surplus_arrivals(load: LoadInfo) -> int:
    """Return how many more arrivals the workers account for than the schedule had; 0 within the tolerance."""
    counted = [count for count in (load.issued, load.dropped, load.unissued) if count is not None]
    if load.due is None or load.due_tolerance is None or len(counted) < 3:
        return 0
    surplus = sum(counted) - load.due
    return surplus if abs(surplus) > load.due_tolerance else 0
