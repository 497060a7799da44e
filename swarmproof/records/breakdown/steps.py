"""Divides a load into steps: the stages of a schedule, or the levels that a load shape held.

Times are seconds from the start of the load.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain, groupby, pairwise
from typing import Final, NamedTuple

from swarmproof.records.derived.shape_classes import Absence
from swarmproof.records.loads.demand import Segment, segments
from swarmproof.records.loads.profile import LoadGroup

#: Requests are recorded by the second, so a shorter step cannot have figures.
SHORTEST_S: Final = 1.0
#: A shape holds a level if it is the same at the end of so many seconds in a row.
_LEVEL_SECONDS: Final = 2


class Step(NamedTuple):
    """A period in which the rate or the number of users went from `first` to `last`."""

    begin_s: float
    end_s: float
    first: float
    last: float
    #: How many steps were joined into this one. If several, `first` is their lowest level and `last` their highest.
    joined: int = 1
    #: The part of a shape's step in which Locust was neither starting nor stopping users.
    held_s: tuple[float, float] | None = None
    #: If the shape asked for classes that had no users in this step.
    absence: Absence | None = None
    #: The number of its stage or of a shape's step, or of the first of several. 0 after the last stage.
    number: int = 0

    @property
    def length_s(self) -> float:
        return self.end_s - self.begin_s

    @property
    def mean(self) -> float:
        return (self.first + self.last) / 2


def declared_steps(group: LoadGroup) -> list[Step]:
    """Return the stages that a limit can name. A group that is still waiting has them at their earliest times."""
    parts = list(segments(group.started_at(group.start_s)))[: len(group.rate_stages or group.user_stages)]
    if parts and parts[-1].end_s == math.inf and not parts[-1].first:  # as after the stages of a `RateShape`
        del parts[-1]
    return [Step(*part, number=number) for number, part in enumerate(parts, 1)]


def has_one_level(group: LoadGroup) -> bool:
    """Whether its own stages never change the load, so that a load shape's steps are its stages."""
    stages = group.rate_stages or group.user_stages
    return not stages[1:] and all(stage.first_per_s == stage.last_per_s for stage in stages)


def place_of(steps: Sequence[Step], number: int) -> tuple[list[Step], int | None]:
    """Return the steps with those under a second joined to a neighbour, and the place of one stage among them."""
    rows = bounded(steps, len(steps)) if steps else []
    if not any(step.number == number for step in steps):
        return rows, None
    return rows, max(place for place, row in enumerate(rows) if 0 < row.number <= number)


def planned_steps(group: LoadGroup, begin_s: float, end_s: float) -> list[Step]:
    """Return a group's stages, as far as they lie in a period."""
    parts, steps = list(segments(group)), []
    if parts[1:] and parts[-1].end_s == math.inf:
        if not parts[-1].first:  # the users only idle until the end, as after the stages of a `RateShape`
            del parts[-1]
        elif parts[-2].first == parts[-2].last == parts[-1].first:
            parts[-2:] = [parts[-2]._replace(end_s=math.inf)]  # the last stage goes on
    declared = len(group.rate_stages or group.user_stages)
    for number, part in enumerate(parts, 1):
        first_s, last_s = max(part.begin_s, begin_s), min(part.end_s, end_s)
        is_cut = (first_s, last_s) != (part.begin_s, part.end_s)
        if not is_cut or last_s - first_s >= SHORTEST_S:
            levels = _level(part, first_s), _level(part, last_s)
            steps.append(Step(first_s, last_s, *levels, number=number if number <= declared else 0))
    return steps


def _level(part: Segment, at_s: float) -> float:
    return round(part.level_at(at_s), 9)


def shape_steps(users: Mapping[int, int], start_s: float, begin_s: float, end_s: float) -> list[Step]:
    """Return the steps of a shape in a period, from the `users` that it asked for at the end of each monotonic second.

    The load began at `start_s` of that clock. A short change between two levels is part of the higher one's step.
    """
    steps = list(_levels_and_ramps(users, start_s, begin_s, end_s))
    for place in reversed(range(len(steps))):
        ramp = steps[place]
        beside = [near for near in (place - 1, place + 1) if 0 <= near < len(steps) and steps[near].held_s]
        if ramp.held_s or not beside:
            continue
        level = steps[higher := max(beside, key=lambda near: steps[near].first)]
        if ramp.length_s <= level.length_s and max(ramp.first, ramp.last) <= level.first:
            steps[higher] = level._replace(begin_s=min(level.begin_s, ramp.begin_s), end_s=max(level.end_s, ramp.end_s))
            del steps[place]
    if steps:
        steps[0] = steps[0]._replace(begin_s=begin_s)
        steps[-1] = steps[-1]._replace(end_s=end_s)
    return steps


def numbered(steps: Sequence[Step]) -> list[Step]:
    """Count a shape's steps from 1. One under a second joins its neighbour."""
    return [step._replace(number=n) for n, step in enumerate(bounded(steps, len(steps)) if steps else (), 1)]


def with_absences(steps: Sequence[Step], absences: Sequence[Absence]) -> list[Step]:
    """Give each absence its own steps. A level that the shape held is divided where one begins or ends."""
    edges_s, parts = sorted({at_s for one in absences for at_s in (one.begin_s, one.end_s)}), []
    steps = list(steps)
    for place, (earlier, later) in enumerate(pairwise(tuple(steps))):
        # A change of classes has an exact time, unlike the change of level that comes with it.
        exact_s = [at_s for at_s in edges_s if abs(at_s - later.begin_s) < SHORTEST_S]
        if exact_s and earlier.held_s and later.held_s:
            steps[place : place + 2] = steps[place]._replace(end_s=exact_s[0]), later._replace(begin_s=exact_s[0])
    for step in steps:
        first_s, last_s = step.held_s or (0.0, 0.0)
        inner_s = [at_s for at_s in edges_s if first_s + SHORTEST_S <= at_s <= last_s - SHORTEST_S]
        for begin_s, end_s in pairwise([step.begin_s, *inner_s, step.end_s]):
            absence = next((one for one in absences if one.begin_s <= (begin_s + end_s) / 2 < one.end_s), None)
            held_s = step.held_s and (max(first_s, begin_s), min(last_s, end_s))
            parts.append(step._replace(begin_s=begin_s, end_s=end_s, held_s=held_s, absence=absence))
    return parts


def _levels_and_ramps(users: Mapping[int, int], start_s: float, begin_s: float, end_s: float) -> Iterator[Step]:
    """A change is known only to the second, so it is put in the middle of that."""
    seconds = [second for second in sorted(users) if begin_s < second + 1 - start_s < end_s]
    runs = [list(run) for _, run in groupby(seconds, users.__getitem__)]
    for is_level, alike in groupby(runs, lambda run: len(run) >= _LEVEL_SECONDS):
        for run in alike if is_level else [list(chain.from_iterable(alike))]:
            first_s, last_s, levels = run[0] + 0.5 - start_s, run[-1] + 1.5 - start_s, [users[at_s] for at_s in run]
            if is_level:
                yield Step(first_s, last_s, levels[0], levels[0], held_s=(first_s, last_s))
            elif sorted(levels) in (levels, levels[::-1]):
                yield Step(first_s, last_s, levels[0], levels[-1])
            else:
                yield Step(first_s, last_s, min(levels), max(levels), joined=len(levels))


def bounded(steps: Sequence[Step], most: int) -> list[Step]:
    """Join neighbours, so that there are at most `most` steps and each lasts at least a second."""
    size, groups = math.ceil(len(steps) / most), list[list[Step]]()
    for step in steps:
        if groups and (len(groups[-1]) < size or _is_short(groups[-1])):
            groups[-1].append(step)
        else:
            groups.append([step])
    if groups[1:] and _is_short(groups[-1]):
        groups[-2:] = [groups[-2] + groups[-1]]
    return list(map(_joined, groups))


def _is_short(steps: Sequence[Step]) -> bool:
    return round(steps[-1].end_s - steps[0].begin_s, 6) < SHORTEST_S


def _joined(steps: Sequence[Step]) -> Step:
    if not steps[1:]:
        return steps[0]
    levels = [level for step in steps for level in (step.first, step.last)]
    joined = sum(step.joined for step in steps)
    return Step(steps[0].begin_s, steps[-1].end_s, min(levels), max(levels), joined, number=steps[0].number)


def first_seconds(steps: Sequence[Step], start_s: float) -> list[int]:
    """Return the monotonic second with which each step begins, and the one after the last. Each step gets at least one.

    A second that two steps share goes to the one that asks for more. Otherwise a few slow requests of the heavier step
    would decide the high percentiles of the lighter one, and move the knee.
    """
    seconds = [math.floor(start_s + steps[0].begin_s)]
    for earlier, later in pairwise(steps):
        at_s = round(start_s + later.begin_s, 6)
        is_rising = (later.first, later.mean) >= (earlier.last, earlier.mean)
        seconds.append(max(math.floor(at_s) if is_rising else math.ceil(at_s), seconds[-1] + 1))
    return [*seconds, max(math.ceil(start_s + steps[-1].end_s), seconds[-1] + 1)]
