"""The requests of the measured period, by user class and by stage.

A request counts in the stage in which it ended, and the last stage also has those that ended after it. So the stages
of a schedule add up to its classes' requests. Two stages of a rate share a second by what each asked for in it. A
class's rate is that of the time in which it ran. The parts of a long ramp divide its requests by the same rules.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import pairwise
from typing import Any, Final, NamedTuple

import numpy as np

from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.records.breakdown.figures import Figures
from swarmproof.records.breakdown.ramps import MAX_PARTS, ramp_parts
from swarmproof.records.breakdown.stage_period import (
    SharedSecond,
    StagePeriod,
    Weights,
    rate_of_users,
    seconds_around,
    weighted_mean,
)
from swarmproof.records.breakdown.steps import (
    SHORTEST_S,
    Step,
    bounded,
    declared_steps,
    first_seconds,
    has_one_level,
    numbered,
    place_of,
    planned_steps,
    shape_steps,
    with_absences,
)
from swarmproof.records.derived.planned_work import pauses_of_class
from swarmproof.records.derived.shape_classes import absent_classes
from swarmproof.records.loads.demand import arrivals_until
from swarmproof.records.loads.outcome import Ending
from swarmproof.records.loads.profile import REQUESTS, TASKS, LoadGroup
from swarmproof.records.measurements.histogram import lowest_equivalent_us, merge
from swarmproof.records.measurements.latency import OK, RESPONSE, SERVICE, LatencyStore
from swarmproof.records.measurements.latency_pages import outcomes_of
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.task_times import whole_tasks
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.span import Span

USERS: Final = "users"
#: Nobody reads more rows of one schedule. Further stages are joined with their neighbours.
MAX_STAGES: Final = 50
#: The same for all schedules together, although each keeps two rows.
MAX_ROWS: Final = 2000
#: A load that ends so much before a stage does has run all of it: a timer and a schedule never agree exactly.
_END_TOLERANCE_S: Final = 0.5
#: Stages reach at most so far beyond the requests, since a damaged run.json can give the load any length.
_LONGEST_SILENCE_S: Final = 3600


@dataclass(frozen=True, slots=True)
class StageRow:
    """One stage of one schedule, or one part of a ramp."""

    #: The class with this `Load`, or "" for the classes that follow `--rate` or a load shape.
    schedule: str
    #: The number of the declared stage, from 1. Other steps continue the count.
    number: int
    step: Step
    #: `REQUESTS` or `TASKS` a second, or `USERS`.
    unit: str
    #: Means in that unit, over the same seconds. `sent` is None if it was not recorded.
    asked: float
    sent: float | None
    figures: Figures
    #: The tasks that ended each second. None in other units, or if that was not recorded.
    ended: float | None = None
    #: The parts of a long ramp. They have its number, and their requests add up to its own.
    parts: tuple[StageRow, ...] = ()

    def schedule_fields(self) -> dict[str, Any]:
        """Return all but `figures`, under the names that the exports and `StageStats` share."""
        step = self.step
        period = {"begin_s": round(step.begin_s, 3), "end_s": round(step.end_s, 3)}
        levels = {"unit": self.unit, "first": step.first, "last": step.last, "joined": step.joined}
        means = {"asked": self.asked, "sent": self.sent, "ended": self.ended}
        return {"user_class": self.schedule, "number": self.number, **period, **levels, **means}


@dataclass(frozen=True, slots=True)
class Breakdown:
    classes: dict[str, Figures] = field(default_factory=dict)
    #: A schedule with a single stage has no rows, unless that is a long ramp.
    stages: tuple[StageRow, ...] = ()
    #: The run had several classes, but its records do not say which of them sent each request.
    lacks_classes: bool = False
    #: Several classes sent requests of one name, so the figures by name do not tell the classes apart.
    has_shared_names: bool = False

    @property
    def ramp_parts(self) -> list[StageRow]:
        return [part for stage in self.stages for part in stage.parts]


def breakdown_of(latency: LatencyStore, load: LoadInfo) -> Breakdown:
    """Derive the figures from the records of a run. They leave out its warm-up."""
    store = latency.measured()
    if not store.seconds():
        return Breakdown()
    parts = {name: store.of_class(name) for name in interruptible(store.user_classes())}
    for name, part in interruptible(parts.items()):
        if part is not None:
            part.pauses = pauses_of_class(store, name, load)
    classes = {name: Figures.of(part) for name, part in interruptible(parts.items()) if part is not None}
    if lacks_classes := len(classes) < len(parts) > 1:
        classes = {}  # the other rows would look like the whole run
    groups = load.profile.groups if load.start_ns else ()
    within_s = _reach_s(store)
    schedules = [Schedule(group, load, store, parts, within_s) for group in groups]
    schedules = [schedule for schedule in schedules if schedule.has_rows(schedule.steps, MAX_PARTS)]
    most = max(2, min(MAX_STAGES, MAX_ROWS // max(len(schedules), 1)))
    stages = tuple(row for schedule in schedules for row in schedule.rows(most))
    names = [name for part in interruptible(parts.values()) if part is not None for name in part.request_rows()]
    return Breakdown(classes, stages, lacks_classes, has_shared_names=len(set(names)) < len(names))


def _reach_s(store: LatencyStore) -> tuple[int, int]:
    seconds = store.seconds() or [math.floor(store.span().begin_s)]
    return seconds[0] - _LONGEST_SILENCE_S, seconds[-1] + _LONGEST_SILENCE_S


class _Edge(NamedTuple):
    """Where the requests of one row end and those of the next begin."""

    #: The first monotonic second of the later row.
    second: int
    #: The successes of a shared second that go from the later row to the earlier one, or back if negative.
    moved: int = 0


class _Seconds(NamedTuple):
    """The records of one schedule, by monotonic second."""

    stores: Sequence[LatencyStore]
    outcomes: Mapping[int, Sequence[tuple[int, int, int, int]]]
    ended: Mapping[int, int]
    succeeded: Mapping[int, int]
    #: The successes that no edge has moved yet.
    unmoved: Counter[int]
    sent: Mapping[int, float] | None
    ended_tasks: Mapping[int, float] | None


class Schedule:
    """One group of the load profile, with the records of its classes."""

    def __init__(
        self,
        group: LoadGroup,
        load: LoadInfo,
        store: LatencyStore,
        parts: Mapping[str, LatencyStore | None],
        within_s: tuple[int, int],
    ) -> None:
        self._group, self._load, self._store, self._parts = group, load, store, parts
        self._start_s = (load.start_ns or 0) / NS_PER_S
        recorded = store.evidence.load.classes
        self._accounts = [recorded[name] for name in group.classes if name in recorded]
        span, outcome = store.span(), load.outcomes.get(group.name)
        done_s = outcome.done_s if outcome and outcome.ending != Ending.NO_USERS else None
        earliest_s, latest_s = (at_s - self._start_s for at_s in (within_s[0], min(within_s[1], span.end_s)))
        begin_s = max(((load.warm_up_end_ns or 0) - (load.start_ns or 0)) / NS_PER_S, earliest_s, 0.0)
        self._begin_s = begin_s
        self._end_s = min(latest_s, load.run_time_s or math.inf, done_s or math.inf)
        self._blur_s = span.blur_s
        self._unit = group.rate_counts or USERS
        self._shape_users: Mapping[int, int] = {}
        self.steps = planned_steps(group, begin_s, self._end_s)
        if load.has_shape and has_one_level(group):
            self._unit, self._shape_users = USERS, self._users_of_shape()
            self.steps = shape_steps(self._shape_users, self._start_s, begin_s, self._end_s)
            self.steps = numbered(with_absences(self.steps, absent_classes(load, recorded)))

    @classmethod
    def of(cls, group: LoadGroup, load: LoadInfo, latency: LatencyStore) -> Schedule:
        store = latency.viewed.measured()
        parts = {name: store.of_class(name) for name in store.user_classes() if name in group.classes}
        return cls(group, load, store, parts, _reach_s(store))

    def period_of(self, number: int) -> StagePeriod | None:
        """Return the seconds of a stage's row; None if it has less than a second in the measured period."""
        steps, place = place_of(self.steps, number)
        if place is None:
            return None
        firsts, last = first_seconds(steps, self._start_s), len(steps) - 1
        near = range(max(place - 1, 0), min(place + 1, last) + 1)
        weights = {at: self._weights(steps[at], range(*firsts[at : at + 2]), ends_ramp=False) for at in near}
        entry, leaving = (
            SharedSecond.of(self._start_s + steps[at].begin_s, firsts[at], weights[at - 1], weights[at])
            if 0 < at <= last
            else None
            for at in (place, place + 1)
        )
        ended = self._seconds_with_samples()
        first = firsts[place] if entry else min([firsts[0], *ended])
        stop = firsts[place + 1] if leaving else max([firsts[-1] - 1, *ended]) + 1
        return StagePeriod(
            number,
            (self._group.name,),
            steps[place],
            self._start_s,
            (first, stop),
            is_cut=self._is_cut(number),
            weights=weights[place],
            shared=(entry, leaving),
            bounds=self._bounds(number, (first, stop)),
            is_of_users=self._unit == USERS,
            arrivals=partial(self._asked_and_sent, steps[place], weights[place]),
        )

    def _bounds(self, number: int, seconds: tuple[int, int]) -> tuple[tuple[int, int], tuple[int, int]] | None:
        """Return `StagePeriod.bounds`. A row's `seconds` may also have a neighbour that is too short for a row."""
        step = next(step for step in self.steps if step.number == number)
        (first, stop), (earliest, latest) = seconds, seconds
        if number > 1 and step.begin_s > self._begin_s:
            before, after = seconds_around(self._start_s + step.begin_s, self._blur_s)
            earliest, first = min(earliest, before), max(first, after)
        has_later_stage = not self._shape_users and number < len(declared_steps(self._group))
        if step is not self.steps[-1] or (has_later_stage and round(self._end_s - step.end_s, 6) > 0):
            before, after = seconds_around(self._start_s + step.end_s, self._blur_s)
            stop, latest = min(stop, before), max(latest, after)
        return None if (first, stop) == (earliest, latest) else ((first, max(first, stop)), (earliest, latest))

    def is_in_warm_up(self, number: int) -> bool:
        """Whether the warm-up leaves a declared stage less than a second."""
        return not self._group.is_waiting and declared_steps(self._group)[number - 1].end_s - self._begin_s < SHORTEST_S

    def _seconds_with_samples(self) -> list[int]:
        """A task or a block can end after the last request."""
        store, runs = self._store, self._store.task_runs
        sources = [source for name in self._group.classes for source in runs.sources(name)]
        parts = [*(self._stores_of(self._group.classes) or [store]), store.restricted_to(sources, of=runs)]
        seconds = [second for part in parts for second in part.seconds()]
        return [*seconds, store.metrics.extent[1] - 1] if store.metrics.extent and parts[0] is store else seconds

    def _is_cut(self, number: int) -> bool:
        if self._shape_users:  # a shape does not say how long it would have held a level
            return False
        outcome = self._load.outcomes.get(self._group.name)
        if outcome and outcome.ending == Ending.COMPLETE and not self._group.iterations:
            return False
        end_s = min(self._end_s, (outcome and outcome.done_s) or math.inf)
        return end_s + _END_TOLERANCE_S < declared_steps(self._group)[number - 1].end_s < math.inf

    def _asked_and_sent(self, step: Step, weights: Weights) -> tuple[float, float] | None:
        if self._unit == USERS or (sent := self._sent_by_second()) is None:
            return None
        asked = {second: self._asked_in(second) for second in weights}
        return weighted_mean(asked, weights) * step.length_s, weighted_mean(sent, weights) * step.length_s

    def _users_of_shape(self) -> Mapping[int, int]:
        """If workers came or went, only the master knows them."""
        asked = Counter[int]()
        for account in self._accounts:
            asked.update(account.asked)
        if not self._load.planned_users:
            return asked
        changes = pairwise([*self._load.planned_users, (math.inf, 0)])
        first, stop = min(asked, default=0), max(asked, default=-1) + 1
        return {
            second: users
            for (since, users), (until, _) in changes
            for second in range(int(max(since, first)), int(min(until, stop)))
        }

    def _stores_of(self, names: Sequence[str]) -> list[LatencyStore] | None:
        """Return stores that have the requests of these classes and no others; None if the records cannot tell."""
        if not self._load.profile.groups[1:] and len(names) == len(self._group.classes):
            return [self._store]
        parts = [self._parts[name] for name in names if name in self._parts]
        return None if None in parts else [part for part in parts if part is not None]

    def has_rows(self, steps: Sequence[Step], most: int) -> bool:
        return bool(steps[1:]) or any(self._parts_of(steps, most))

    def _parts_of(self, steps: Sequence[Step], most: int) -> list[list[Step]]:
        return ramp_parts(steps, min(most, MAX_PARTS), self._users_at if self._unit == USERS else None)

    def rows(self, most: int) -> Iterator[StageRow]:
        stores, steps = self._stores_of(self._group.classes), bounded(self.steps, most)
        if stores is None or not self.has_rows(steps, most):
            return
        seconds, number = self._by_second(stores), 0
        firsts = first_seconds(steps, self._start_s)
        outer = _Edge(min([firsts[0], *seconds.ended])), _Edge(max([firsts[-1] - 1, *seconds.ended]) + 1)
        stages = self._divide(seconds, steps, *outer)
        for (stage, begin, end), parts in zip(stages, self._parts_of(steps, most), strict=True):
            number = stage.step.number or number + 1
            rows = self._divide(seconds, parts, begin, end, is_ramp=True) if parts else []
            yield replace(stage, number=number, parts=tuple(replace(row, number=number) for row, _, _ in rows))

    def _by_second(self, stores: Sequence[LatencyStore]) -> _Seconds:
        outcomes, ended = defaultdict[int, list[tuple[int, int, int, int]]](list), Counter[int]()
        for store in stores:
            for second, _, counts in store.counts_by_second():
                outcomes[second].append(counts)
                ended[second] += sum(counts[:3])
        succeeded = {second: outcomes_of(rows)[OK] for second, rows in outcomes.items()}
        sent, ended_tasks = self._sent_by_second(), self._ended_tasks_by_second()
        return _Seconds(stores, outcomes, ended, succeeded, Counter(succeeded), sent, ended_tasks)

    def _divide(
        self, seconds: _Seconds, steps: Sequence[Step], begin: _Edge, end: _Edge, *, is_ramp: bool = False
    ) -> list[tuple[StageRow, _Edge, _Edge]]:
        """Divide the requests between two edges among the steps, and return each one's row with its own edges."""
        firsts = first_seconds(steps, self._start_s)
        weights = [
            self._weights(step, range(*firsts[place : place + 2]), ends_ramp=is_ramp and step is steps[-1])
            for place, step in enumerate(steps)
        ]
        edges = [begin]
        for later, step in enumerate(steps[1:], 1):
            first = min(max(firsts[later], begin.second), end.second)
            edges.append(self._edge(seconds, step, first, *weights[later - 1 : later + 1]))
        return [
            (self._row(seconds, step, its_weights, *bounds), *bounds)
            for step, its_weights, bounds in zip(interruptible(steps), weights, pairwise([*edges, end]), strict=True)
        ]

    def _edge(self, seconds: _Seconds, step: Step, first: int, before: Weights, after: Weights) -> _Edge:
        """Return the edge before a step. The lighter of the two gets its part of the successes of a shared second."""
        shared = SharedSecond.of(self._start_s + step.begin_s, first, before, after)
        moved = shared.moved(seconds.succeeded, seconds.unmoved[shared.second])
        seconds.unmoved[shared.second] -= abs(moved)
        return _Edge(first, moved)

    def _row(self, seconds: _Seconds, step: Step, weights: Weights, begin: _Edge, end: _Edge) -> StageRow:
        times = merge([store.histogram(None, RESPONSE, begin.second, end.second) for store in seconds.stores])
        rows = (row for second in range(begin.second, end.second) for row in seconds.outcomes.get(second, ()))
        total = outcomes_of([*rows, (end.moved - begin.moved, 0, 0, 0)])
        if self._unit == USERS:
            span = Span(self._start_s + step.begin_s, self._start_s + step.end_s)
            rate = rate_of_users(seconds.ended, (begin.second, end.second), end.moved - begin.moved, span)
        else:
            rate = weighted_mean(seconds.ended, weights)
        figures = Figures.from_times("all", total, rate, times)
        sent, ended = (
            None if counts is None else round(weighted_mean(counts, weights), 6)
            for counts in (seconds.sent, seconds.ended_tasks)
        )
        if step.absence:
            running = (self._store.evidence.load.classes.get(name) for name in step.absence.asked)
            sent = round(sum(weighted_mean(account.running, weights) for account in running if account), 6)
        asked = round(weighted_mean({second: self._asked_in(second) for second in weights}, weights), 6)
        return StageRow(self._group.name, step.number, step, self._unit, asked, sent, figures, ended)

    def _whole_seconds(self, step: Step) -> range:
        begin_s, end_s = (self._start_s + at_s for at_s in step.held_s or (step.begin_s, step.end_s))
        if self._unit == USERS:  # they are counted at the end of a second, which must lie within the step
            return range(math.ceil(begin_s + self._blur_s), math.ceil(end_s - self._blur_s) - 1)
        return range(math.ceil(round(begin_s + self._blur_s, 6)), math.floor(round(end_s - self._blur_s, 6)))

    def _weights(self, step: Step, recorded: range, *, ends_ramp: bool) -> Weights:
        """A step of a rate has the share of each second that it asked for."""
        begin_s, end_s = self._start_s + step.begin_s, self._start_s + step.end_s
        seconds = self._whole_seconds(step)
        if self._unit != USERS:
            asked_per_s = self._arrivals(begin_s, end_s) / step.length_s
            if seconds and step.begin_s == self.steps[0].begin_s > 0:  # the warm-up has a part of its first second
                begin_s = seconds.start
            backlog_may_follow = ends_ramp or (step.end_s == self.steps[-1].end_s and step.first == step.last)
            if seconds and backlog_may_follow:
                end_s = seconds.stop
            # What is left of a ramp has another level than all of it.
            arrivals = self._arrivals(begin_s, end_s)
            length_s = arrivals / asked_per_s if arrivals and asked_per_s else end_s - begin_s
            return {
                second: self._share_of(second, begin_s, end_s) / length_s
                for second in range(math.floor(begin_s), math.ceil(end_s))
            }
        seconds = seconds or (recorded if self._shape_users else range(math.floor(begin_s), math.floor(begin_s) + 1))
        return dict.fromkeys(seconds, 1 / len(seconds))

    def _share_of(self, second: int, begin_s: float, end_s: float) -> float:
        begin_s, end_s = max(second, begin_s), min(second + 1, end_s)
        return self._arrivals(begin_s, end_s) / asked if (asked := self._asked_in(second)) else end_s - begin_s

    def _users_at(self, at_s: float) -> int:
        if self._shape_users:
            return self._shape_users.get(round(self._start_s + at_s) - 1, 0)
        return self._group.users_at(at_s + 1e-6)  # a user that is due at that moment counts

    def _asked_in(self, second: int) -> float:
        if self._shape_users:
            return self._shape_users.get(second, 0)
        if self._unit == USERS:
            return self._group.users_at(second + 1 - self._start_s)
        return self._arrivals(second, second + 1)

    def _arrivals(self, begin_s: float, end_s: float) -> float:
        first_s, last_s = (min(at_s - self._start_s, self._end_s) for at_s in (begin_s, end_s))
        return arrivals_until(self._group, last_s) - arrivals_until(self._group, first_s)

    def _sent_by_second(self) -> Mapping[int, float] | None:
        """Return the running users, the started tasks or the sent requests."""
        if self._unit == REQUESTS:
            stores = self._stores_of([name for name in self._group.classes if name not in self._group.unscheduled])
            return None if stores is None else _sent_requests(stores)
        found = Counter[int]()
        for account in self._accounts:
            found.update(account.task_starts if self._unit == TASKS else account.running)
        return found if self._accounts else None

    def _ended_tasks_by_second(self) -> Mapping[int, float] | None:
        """Under overload, added users keep starting tasks on time, so only the ends show it."""
        if self._unit != TASKS:
            return None
        found, runs = Counter[int](), self._store.task_runs
        sources = [source for name in self._group.classes for source in whole_tasks(runs.sources(name))]
        for source in sources:
            found.update(self._store.ended_task_runs[source])
        return found if sources else None


def _sent_requests(stores: Sequence[LatencyStore]) -> dict[int, float]:
    """Count requests by the second in which they were sent: their end less their service time.

    Bursts would not do, because they have the time at which a slow request was due. The ends are taken to be evenly
    spread over their second.
    """
    sent = defaultdict[int, float](float)
    for store in stores:
        has_others = store.rows_in(Role.PUSH) or store.rows_in(Role.SETUP)
        for name in store.rows_in(Role.REQUEST) if has_others else [None]:
            for second, times, outcomes in store.by_second(name, SERVICE):
                sent[second] += sum(outcomes) - times.total
                whole_s, rest_us = np.divmod(lowest_equivalent_us(times.indices), US_PER_S)
                earlier = times.counts * rest_us / US_PER_S
                for gap_s, counts in ((whole_s, times.counts - earlier), (whole_s + 1, earlier)):
                    totals = np.bincount(gap_s, counts)
                    for gap in np.flatnonzero(totals).tolist():
                        sent[second - gap] += float(totals[gap])
    return sent
