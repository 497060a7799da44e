"""When the classes that send some requests were asked to work, and when their silence was planned.

Times are seconds of the monotonic clock. A run has planned silences only if some class has a `Load`, or if it takes
turns with another run. The rate of a class without a `Load` also leaves out the times in which it had no users.
"""

import math
from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from functools import cached_property
from itertools import pairwise

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S
from swarmproof.records.loads.demand import active_periods, amount
from swarmproof.records.loads.outcome import Ending
from swarmproof.records.loads.profile import LoadGroup
from swarmproof.records.measurements.bursts import GAP_NS
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.load_account import ClassAccount, EndCause
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.span import Span

_Period = tuple[float, float]


class PlannedWork:
    """The schedules of one run, which may still be going on. No names, or names of no class, stand for all classes."""

    def __init__(self, load: LoadInfo, latency: LatencyStore) -> None:
        self._latency, self._start_s = latency, (load.start_ns or 0) / NS_PER_S
        self._groups = load.profile.groups if load.profile.class_groups and load.start_ns else ()
        if latency.user_class:
            self._groups = tuple(group for group in self._groups if latency.user_class in group.classes)
        self._load, recorded = load, latency.evidence.load.classes
        self._accounts = {
            group.name: [recorded[name] for name in group.classes if name in recorded] for group in self._groups
        }
        self._ends_s = {group.name: self._end_of(group, load) for group in self._groups}

    def senders(self, names: Collection[str]) -> list[LoadGroup]:
        places = {place for name in names for place in self._places_by_request.get(name, ())}
        return [self._groups[place] for place in sorted(places)] or list(self._groups)

    @cached_property
    def _places_by_request(self) -> dict[str, list[int]]:
        places: dict[str, list[int]] = {}
        for place, group in enumerate(self._groups):
            for account in self._accounts[group.name]:
                for name in (name for name, counts in account.requests.items() if any(counts)):
                    places.setdefault(name, []).append(place)
        return places

    def accounts(self, names: Collection[str]) -> list[ClassAccount]:
        return [account for group in self.senders(names) for account in self._accounts[group.name]]

    def periods(self, names: Collection[str] = ()) -> list[_Period]:
        """Return the periods in which any of their classes was asked to work."""
        if not self._groups:
            edges_s = [-math.inf, *(at_ns / NS_PER_S for pause in self._load.pauses_ns for at_ns in pause), math.inf]
            return [period for period in zip(edges_s[::2], edges_s[1::2], strict=True) if period[0] < period[1]]
        return joined(
            (self._start_s + begin_s, self._start_s + min(end_s, self._ends_s[group.name]))
            for group in self.senders(names)
            for begin_s, end_s in active_periods(_paced(group))
            if begin_s < self._ends_s[group.name]
        )

    def silences(self, names: Collection[str] = ()) -> list[_Period]:
        """Return the other periods. The last is endless if their classes have an end."""
        periods = [(self._start_s, self._start_s), *self.periods(names), (math.inf, math.inf)]
        return [(end_s, next_s) for (_, end_s), (next_s, _) in pairwise(periods) if end_s < next_s]

    def is_silent(self, names: Collection[str], begin_s: float, end_s: float) -> bool:
        """Whether none of their classes was asked to work in this period."""
        return any(first_s <= begin_s and end_s <= last_s for first_s, last_s in self.silences(names))

    def share_asked(self, names: Collection[str], earlier: _Period, later: _Period) -> float:
        """Return the share of their `earlier` request rate that the schedules still asked for `later`, at most 1."""
        before = after = 0.0
        for group in self.senders(names):
            # A user or an arrival of one class can mean far more requests than one of another.
            if whole := self._amount(group, (self._start_s, self._latency.span().end_s)):
                weight = max(self._sent(group, names), 1) / whole
                before += weight * self._amount(group, earlier) / (earlier[1] - earlier[0])
                after += weight * self._amount(group, later) / (later[1] - later[0])
        return min(after / before, 1.0) if before else 1.0

    def working_span(self, span: Span, names: Collection[str]) -> Span:
        """Return `span` with their silences as pauses. Each begins only when the requests in it have ended.

        Otherwise a server that works off its backlog in a silence would seem to have kept up. Under a rate, the last
        response may be as late as the first one was: that shifts the responses, and does not slow them.
        """
        if absences := tuple(self._absences(span)):
            span = replace(span, pauses=absences)
        if not (silences := self.silences(names)):
            return span
        first_s, busy_until_s = math.inf, dict.fromkeys(silences, 0.0)
        for burst in (burst for name in names or self._latency.operations() for burst in self._latency.bursts(name)):
            first_s = min(first_s, burst.first_ended_s)
            for silence in silences:
                if burst.first_sent_s < silence[1] - GAP_NS / NS_PER_S:
                    busy_until_s[silence] = max(busy_until_s[silence], burst.last_ended_s)
        shift_s = 0.0
        if self._groups and all(_paced(one).rate for one in self.senders(names)) and (periods := self.periods(names)):
            shift_s = max(first_s - periods[0][0], 0.0)
        pauses = ((max(begin_s, until_s - shift_s), end_s) for (begin_s, end_s), until_s in busy_until_s.items())
        return replace(span, pauses=tuple(joined([*absences, *(pause for pause in pauses if pause[0] < pause[1])])))

    def _absences(self, span: Span) -> Iterator[_Period]:
        """Yield the periods in which a class without a `Load` had no users: Locust ran none, or all had finished.

        Users are counted at the end of each second, so the class's requests give the exact edges.
        """
        name, load = self._latency.user_class, self._load
        account, group = self._latency.evidence.load.classes.get(name), load.profile.group_of(name)
        if account is None or not account.asked or (group and not group.is_common) or load.lost_workers:
            return
        has_finished = bool(account.ends) and all(end.cause is EndCause.FINISHED for end in account.ends)
        users = account.running if has_finished else account.asked
        # Locust asks a shape for its users at whole seconds from the start.
        tick_s = self._start_s % 1 if load.has_shape and not has_finished else 0.0
        first, stop = math.floor(span.begin_s), min(math.floor(span.end_s), max(account.asked) + 1)
        absent = [(at_s, at_s + 1) for at_s in range(max(first, min(account.asked)), stop) if users[at_s] <= 0]
        absent += [(first, min(account.asked))] * (first < min(account.asked))
        for since, until in joined(absent):
            begin_s, end_s = since + tick_s, until + 1.0
            for burst in self._latency.bursts(None, int(since), int(until) + 2):
                if burst.first_sent_s < until:
                    begin_s = max(begin_s, burst.last_ended_s)
                else:
                    end_s = min(end_s, burst.first_sent_s)
            if begin_s < end_s:
                yield begin_s, end_s

    def _sent(self, group: LoadGroup, names: Iterable[str]) -> int:
        return sum(sum(account.requests.get(name, ())) for account in self._accounts[group.name] for name in names)

    def _amount(self, group: LoadGroup, period: _Period) -> float:
        begin_s, end_s = (at_s - self._start_s for at_s in period)
        return amount(_paced(group), begin_s, min(end_s, self._ends_s[group.name]))

    def _end_of(self, group: LoadGroup, load: LoadInfo) -> float:
        """Return for how long the run time and its iterations let a group work. Users that give up end no plan."""
        ends_s = [load.run_time_s or math.inf]
        if outcome := load.outcomes.get(group.name):
            if outcome.done_s is not None and outcome.ending in (Ending.COMPLETE, Ending.RUN_TIME):
                ends_s.append(outcome.done_s)
        elif group.iterations:
            ends_s += [
                max([*account.task_starts, *+account.running]) + 1 - self._start_s
                for account in self._accounts[group.name]
                if account.task_starts.total() >= group.iterations
            ]
        return min(ends_s)


def pauses_of_class(latency: LatencyStore, name: str, load: LoadInfo) -> tuple[_Period, ...]:
    """Return the periods that the rate of a class leaves out."""
    view = latency.whole_run.of_class(name) if name else None
    return PlannedWork(load, view).working_span(latency.span(), ()).pauses if view else ()


def _paced(group: LoadGroup) -> LoadGroup:
    """Classes that ignore the rate work throughout."""
    return LoadGroup() if group.unscheduled else group
