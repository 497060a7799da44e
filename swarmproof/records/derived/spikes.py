"""Finds the spikes of a scheduled load: it holds a level or ramps up to one, rises, and returns to that level.

Each becomes a `FaultRecord`, so that its recovery is judged and shown like a fault's. It is not among the injected
faults, and therefore explains no observation and puts no write at risk. Times are seconds from the start of the load.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby, pairwise
from operator import mul
from typing import Final, NamedTuple

from swarmproof.core.units import NS_PER_S
from swarmproof.records.loads.demand import Segment, segments
from swarmproof.records.loads.profile import LoadGroup, LoadProfile
from swarmproof.records.measurements.latency import OK, LatencyStore
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.fault_traits import SPIKE
from swarmproof.records.run.faults import SPIKE_TARGET, FaultRecord
from swarmproof.records.run.load_info import LoadInfo

#: A level must last so long to serve as a before or an after.
_MIN_LEVEL_S: Final = 3.0
#: Between these multiples of a level, a load counts as being at that level.
_LOWEST: Final = 0.5
_HIGHEST: Final = 1.25
#: With fewer successes before it, a spike has no baseline to return to.
_MIN_SUCCESSES: Final = 5
#: Beyond the numbers of planned and live faults.
_FIRST_ID: Final = 1_000_001


class _Step(NamedTuple):
    """A period in which no stage ends, with the highest level of each group."""

    begin_s: float
    end_s: float
    levels: tuple[float, ...]
    is_flat: bool
    is_falling: bool

    @property
    def ends_at_level(self) -> bool:
        """Whether it holds its `levels` for long enough, or ramps up to them."""
        return not self.is_falling and any(self.levels) and self.end_s - self.begin_s >= _MIN_LEVEL_S

    @property
    def is_level(self) -> bool:
        return self.is_flat and self.ends_at_level

    def requests_per_s(self, weights: Sequence[float]) -> float:
        return sum(weight * level for weight, level in zip(weights, self.levels, strict=True))

    def is_back_at(self, earlier: _Step) -> bool:
        pairs = zip(earlier.levels, self.levels, strict=True)
        return self.is_level and all(_LOWEST * before <= now <= _HIGHEST * before for before, now in pairs)


class Peak(NamedTuple):
    """A high load that fell again, but is no spike. These times are seconds of the monotonic clock."""

    begin_s: float
    end_s: float


def can_have_spikes(load: LoadInfo) -> bool:
    return bool(load.start_ns) and (load.has_shape or load.profile.is_scheduled)


def plans_spike(profile: LoadProfile, run_time_s: float | None) -> bool:
    """Whether the stages show a spike before the run. Until then, a user or an arrival weighs the same in any class."""
    groups = [list(segments(group)) for group in profile.at_earliest().groups]
    last_stage_s = max((part.begin_s for group in groups for part in group), default=0.0)
    steps = list(_steps(groups, run_time_s or last_stage_s + 2 * _MIN_LEVEL_S))
    return bool(_find_spikes(steps, [1.0] * len(groups), has_baseline=lambda _: True))


def scheduled_spikes(load: LoadInfo, latency: LatencyStore) -> list[FaultRecord]:
    """Return all spikes so far, including those near a fault."""
    return _Levels(load, latency).spikes() if can_have_spikes(load) else []


def unjudged_peaks(load: LoadInfo, latency: LatencyStore) -> list[Peak]:
    return _Levels(load, latency).unjudged_peaks() if can_have_spikes(load) else []


def with_spikes(
    faults: Sequence[FaultRecord], load: LoadInfo, latency: LatencyStore, recovery_s: float
) -> list[FaultRecord]:
    """Return the faults and the scheduled spikes, by time.

    A spike within `recovery_s` of a fault is left out, since it is the load under which that fault is tested.
    """

    def over_ns(event: FaultRecord) -> float:
        return (event.healed_ns or math.inf) + recovery_s * NS_PER_S

    spikes = [
        spike
        for spike in (scheduled_spikes(load, latency) if load.end_ns else ())
        if not any(fault.requested_ns < over_ns(spike) and spike.requested_ns < over_ns(fault) for fault in faults)
    ]
    return sorted([*faults, *spikes], key=lambda event: event.requested_ns)


class _Levels:
    def __init__(self, load: LoadInfo, latency: LatencyStore) -> None:
        self._load, self._latency, self._start_s = load, latency, (load.start_ns or 0) / NS_PER_S
        self._groups = load.profile.groups
        #: By class, when another started after it. Its iterations have no planned end, but were over by then.
        self._over_s: dict[str, float] = {}
        for group in (group for group in self._groups if not group.is_waiting):
            self._over_s |= {name: min(group.start_s, self._over_s.get(name, math.inf)) for name in group.awaited}
        end_s = min(latency.span().end_s - self._start_s, load.run_time_s or math.inf)
        self._steps = list(_steps([self._segments_of(group) for group in self._groups], end_s))
        lengths_s = [step.end_s - step.begin_s for step in self._steps]
        levels = zip(*(step.levels for step in self._steps), strict=True)
        #: By group, the requests that one user-second or arrival stands for.
        self._weights = [
            sum(sum(counts) for account in self._accounts(group) for counts in account.requests.values())
            / (sum(map(mul, its_levels, lengths_s)) or math.inf)
            for group, its_levels in zip(self._groups, levels, strict=False)  # no levels without steps
        ]

    def spikes(self) -> list[FaultRecord]:
        found = _find_spikes(self._steps, self._weights, self._has_baseline)
        return [self._record(number, steps) for number, steps in enumerate(found, _FIRST_ID)]

    def unjudged_peaks(self) -> list[Peak]:
        """A load that begins high has not risen, so that counts only if a spike follows."""
        spikes = _find_spikes(self._steps, self._weights, self._has_baseline)
        judged = {step for steps in spikes for step in steps[1:]}
        return [
            Peak(self._start_s + (rise or top).begin_s, self._start_s + fall.begin_s)
            for rise, top, fall in _peaks(self._steps, self._weights)
            if top not in judged and (rise or spikes)
        ]

    def _has_baseline(self, before: _Step) -> bool:
        """The first second is left out, because users that only hold a connection log in then."""
        latency = self._latency
        first, stop = math.ceil(self._start_s + before.begin_s + 1), int(self._start_s + before.end_s)
        names = [*latency.rows_in(Role.REQUEST), *latency.rows_in(Role.PUSH)]
        is_warm = self._start_s + before.end_s > (self._load.warm_up_end_ns or 0) / NS_PER_S
        return is_warm and sum(latency.outcomes(name, first, stop)[OK] for name in names) >= _MIN_SUCCESSES

    def _record(self, number: int, steps: Sequence[_Step]) -> FaultRecord:
        before, rises = steps[0], []
        for place, group in enumerate(self._groups):
            if (peak := max(step.levels[place] for step in steps)) > (usual := before.levels[place]):
                unit = f"{group.rate_counts} a second" if group.rate else "users"
                rises.append(f"{group.name or 'the schedule'} went from {usual:g} to {peak:g} {unit}")
        begin_ns, end_ns = (round((self._start_s + at_s) * NS_PER_S) for at_s in (before.end_s, steps[-1].end_s))
        return FaultRecord(
            number,
            SPIKE,
            SPIKE_TARGET,
            chosen=SPIKE_TARGET,
            requested_ns=begin_ns,
            elapsed_s=round(before.end_s, 3),
            observed=", ".join(rises),
            seen_first=", ".join(rises),
            took_effect=True,
            effect_ns=begin_ns,
            healed_ns=end_ns,
            is_scheduled_load=True,
        )

    def _accounts(self, group: LoadGroup) -> list[ClassAccount]:
        recorded = self._latency.evidence.load.classes
        return [recorded[name] for name in group.classes if name in recorded]

    def _segments_of(self, group: LoadGroup) -> list[Segment]:
        """A shape's users are known only from the records: the master's if workers came or went, or else theirs."""
        if group.rate or not self._load.has_shape:
            over_s = self._over_s.get(group.name, math.inf)
            return [
                part if part.end_s <= over_s else Segment(part.begin_s, over_s, part.first, part.level_at(over_s))
                for part in segments(group)
                if part.begin_s < over_s
            ]
        asked = sum((account.asked for account in self._accounts(group)), Counter[int]())
        changes = [*(self._load.planned_users or sorted(asked.items())), (math.inf, 0)]
        return [
            Segment(second - self._start_s, following - self._start_s, users, users)
            for (second, users), (following, _) in pairwise(changes)
        ]


def _find_spikes(
    steps: Sequence[_Step], weights: Sequence[float], has_baseline: Callable[[_Step], bool]
) -> list[Sequence[_Step]]:
    """Return the steps of each spike, beginning with the level before it."""

    def rises(before: _Step, later: Sequence[_Step]) -> bool:
        """A class that was idle before counts only by its share of the requests: one report job is no spike."""
        return any(
            step.requests_per_s(weights) > _HIGHEST * before.requests_per_s(weights)
            or any(now > _HIGHEST * usual > 0 for usual, now in zip(before.levels, step.levels, strict=True))
            for step in later
        )

    found: list[tuple[int, int]] = []
    starts = (first for first, step in enumerate(steps[:-1]) if step.ends_at_level)
    # Held levels come first, or an opening ramp and a last low stage would make one spike of the whole load.
    for first in sorted(starts, key=lambda place: not steps[place].is_flat):
        before = steps[first]
        last = next((place for place in range(first + 1, len(steps)) if steps[place].is_back_at(before)), first)
        overlaps = any(first < other_last and other_first < last for other_first, other_last in found)
        if not overlaps and rises(before, steps[first:last]) and has_baseline(before):
            found.append((first, last))
    found.sort()
    # The harm of a later rise that never ends would be blamed on the spike.
    while found and rises(steps[found[-1][0]], steps[found[-1][1] :]):
        found.pop()
    return [steps[first:last] for first, last in found]


def _peaks(steps: Sequence[_Step], weights: Sequence[float]) -> Iterator[tuple[_Step | None, _Step, _Step]]:
    """Yield for each peak of all requests the step at which it rose, if any, its highest, and that at which it fell."""
    busy = [(per_s, step) for step in steps if (per_s := step.requests_per_s(weights))]
    rise: _Step | None = None
    top, lowest_per_s, highest_per_s = None, math.inf, 0.0
    for per_s, step in busy:
        if top and highest_per_s > _HIGHEST * per_s:
            yield rise, top, step
            rise, top, lowest_per_s, highest_per_s = None, None, per_s, math.inf
        elif not rise and per_s > _HIGHEST * lowest_per_s:
            rise, top, highest_per_s = step, step, per_s
        elif per_s > highest_per_s:
            top, highest_per_s = step, per_s
        lowest_per_s = min(lowest_per_s, per_s)


def _steps(groups: Sequence[Sequence[Segment]], end_s: float) -> Iterator[_Step]:
    for (highest, is_flat), alike in groupby(_periods(groups, end_s), lambda step: (step.levels, step.is_flat)):
        periods = list(alike)
        yield _Step(periods[0].begin_s, periods[-1].end_s, highest, is_flat, periods[-1].is_falling)


def _periods(groups: Sequence[Sequence[Segment]], end_s: float) -> Iterator[_Step]:
    """Yield a step from each begin or end of a segment to the next. Only the groups that change are examined."""
    changes: defaultdict[float, dict[int, Segment | None]] = defaultdict(dict)
    for place, group in enumerate(groups):
        for part in group:
            changes[min(max(part.begin_s, 0.0), end_s)][place] = part
            changes[min(max(part.end_s, 0.0), end_s)][place] = None
    levels, ramps = [0.0] * len(groups), dict[int, Segment]()
    for begin_s, next_s in pairwise(sorted(changes)):
        for place, segment in changes[begin_s].items():
            levels[place] = segment.first if segment else 0.0
            ramps.pop(place, None)
            if segment and segment.first != segment.last:
                ramps[place] = segment
        for place, ramp in ramps.items():
            levels[place] = max(ramp.level_at(begin_s), ramp.level_at(next_s))
        is_falling = any(ramp.last < ramp.first for ramp in ramps.values())
        yield _Step(begin_s, next_s, tuple(levels), not ramps, is_falling)
