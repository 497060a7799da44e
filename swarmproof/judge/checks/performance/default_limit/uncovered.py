"""The requests that the default limit applies to: those that no limit, fault or tolerance accounts for."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.kinds import OVERLOAD
from swarmproof.judge.limit_language import limit_names as names
from swarmproof.judge.limit_language import selectors
from swarmproof.judge.limit_language.limits import Limit, Stretch
from swarmproof.judge.limit_language.phases import all_seconds, period_of, stretches_for
from swarmproof.judge.limit_language.stages import in_stage
from swarmproof.judge.observations.tolerances import Tolerance
from swarmproof.judge.outages.deadline import deadlines_of
from swarmproof.records.derived.spikes import scheduled_spikes
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.request_names import OTHER_NAMES
from swarmproof.records.measurements.roles import LISTEN, Role
from swarmproof.records.measurements.sender_pages import Source
from swarmproof.records.run.faults import FaultPeriod
from swarmproof.records.service.failure_places import FailurePlace
from swarmproof.records.service.routes import ANY_ID

#: The tolerances that accept a request's failures at any time.
_OF_FAILURES: Final = ("failures", OVERLOAD)


class Uncovered(NamedTuple):
    """The part of the measured period in which one class's requests of one name count."""

    stretches: tuple[Stretch, ...]
    #: By second, the failures that belong to a task or group with a limit.
    in_blocks: Mapping[int, int]
    #: The first second after the deadline of the last fault or spike that can reach them; None without any.
    recovered_s: int | None = None

    @property
    def limited_failures(self) -> int:
        return sum(count for at_s, count in self.in_blocks.items() if _is_within(self.stretches, at_s))

    def after_recovery(self) -> Uncovered | None:
        if self.recovered_s is None or self.recovered_s >= self.stretches[-1][1]:
            return None
        later = ((max(first, self.recovered_s), stop) for first, stop in self.stretches)
        return self._replace(stretches=tuple(part for part in later if part[0] < part[1]))


def uncovered_requests(case: Case, whole: LatencyStore, declared: Iterable[Limit]) -> dict[Source, Uncovered]:
    """Return the sources that have such seconds. `declared` are the user's limits on `fail_ratio`."""
    store = whole.measured()
    limits, excuses = _Limits(case, whole, declared), _Excuses(case, whole)
    found = {}
    for source in store.sources():
        if _is_request(store, source[1]):
            stretches = _without(all_seconds(store), [*limits.periods_of(source), *excuses.periods_of(source)])
            if stretches:
                found[source] = Uncovered(stretches, limits.failures_in_blocks[source], excuses.recovered_s(source[1]))
    return found


def _is_request(store: LatencyStore, name: str) -> bool:
    """A refused or dropped connection has findings of its own, and fails the requests that needed it."""
    role = store.evidence.role_of(name)
    return role is not Role.CONNECT and not (role is Role.PUSH and name.partition(" ")[2] == LISTEN)


class _Limits:
    """What the user's limits count."""

    def __init__(self, case: Case, whole: LatencyStore, declared: Iterable[Limit]) -> None:
        self._whole = whole
        self._of_all: list[Stretch] = []
        self._by_source: dict[Source, list[Stretch]] = defaultdict(list)
        of_blocks: dict[FailurePlace, list[Stretch]] = defaultdict(list)
        for written in declared:
            limit = in_stage(whole, case.info.load, written)
            periods = stretches_for(case.faults_and_spikes, limit, all_seconds(period_of(whole, limit)))
            self._add_sources(limit, periods)
            for place in self._places_of(limit):
                of_blocks[place] += periods
        self.failures_in_blocks: Mapping[Source, Counter[int]] = defaultdict(Counter)
        for place, periods in of_blocks.items():
            seconds = whole.evidence.failure_places.seconds[place].items()
            counted = {at_s: count for at_s, count in seconds if _is_within(periods, at_s)}
            self.failures_in_blocks[place.failure.class_name, whole.row_of(place.failure.operation)].update(counted)

    def periods_of(self, source: Source) -> list[Stretch]:
        return self._of_all + self._by_source[source]

    def _add_sources(self, limit: Limit, periods: Sequence[Stretch]) -> None:
        whole, sources = self._whole, []
        if selection := selectors.selection_for(whole, limit):
            sources = [] if selection.is_task else selection.store.sources()
        elif limit.operation is None or selectors.is_each(whole, limit):
            self._of_all += periods
        elif request := names.find_request(whole, limit.operation):
            sources = whole.sources_of(request)
        for source in sources:
            self._by_source[source] += periods

    def _places_of(self, limit: Limit) -> list[FailurePlace]:
        """Return where requests failed within the task or group that a limit names."""
        places, selector = (
            self._whole.evidence.failure_places.seconds,
            selectors.selector_of(self._whole, limit.operation),
        )
        if selector and selector.task:
            return [place for place in places if selectors.counts_failure(self._whole, limit, place.failure)]
        group = names.find_metric(self._whole, limit.operation)
        return [place for place in places if group.name in place.groups] if group else []


class _Excuses:
    """When faults, marks, spikes and tolerances account for failures."""

    def __init__(self, case: Case, whole: LatencyStore) -> None:
        self._case, self._whole, self._run = case, whole, all_seconds(whole)
        self._tolerances = Accounting(case).tolerances
        events = [*case.faults, *scheduled_spikes(case.info.load, whole)]
        self._events = [event for event in events if event.took_effect]
        self._deadlines = deadlines_of(case.info, list(map(FaultPeriod.of, self._events)))

    def periods_of(self, source: Source) -> Iterator[Stretch]:
        user_class, name = source
        tolerated = {one.name for one in self._tolerances if _applies_to(one, source)}
        if not tolerated.isdisjoint(_OF_FAILURES) or ("failing-workers" in tolerated and self._has_failing(user_class)):
            yield self._run
        may_last, end = "unrecovered" in tolerated, self._run[1]
        for first, stop in self._explained(name):
            yield first, end if may_last else stop
        for outage in self._case.unplanned_outages if may_last or "outages" in tolerated else ():
            if "outages" in tolerated if outage.has_ended else may_last and outage.name == name:
                yield int(outage.begin_s), int(outage.end_s) + 1 if outage.has_ended else end

    def recovered_s(self, name: str) -> int | None:
        return max((stop for _, stop in self._explained(name)), default=None)

    def _explained(self, name: str) -> Iterator[Stretch]:
        for event in self._case.reach.faults_of_name(self._events, name):
            deadline_s = self._deadlines[FaultPeriod.of(event)].at_ns / NS_PER_S
            yield event.requested_ns // NS_PER_S, int(min(deadline_s, self._run[1])) + 1

    def _has_failing(self, user_class: str) -> bool:
        """Whether the class had only failures in some worker. The records do not have those by name and second."""
        account = self._whole.evidence.load.classes.get(user_class)
        counts = account.by_process.values() if account else ()
        return any(failed and not succeeded for succeeded, failed in counts)


def _applies_to(tolerance: Tolerance, source: Source) -> bool:
    """The row of folded names has the further URLs of a tolerated route."""
    subject, name = tolerance.subject, source[1]
    if subject is None or subject in source or tolerance.name == "failing-workers":
        return True
    return ANY_ID in subject and name == f"{subject.partition(' ')[0]} {OTHER_NAMES}"


def _without(whole: Stretch, periods: Iterable[Stretch]) -> tuple[Stretch, ...]:
    first, end = whole
    left = []
    for begin, stop in joined(periods):
        left.append((first, min(begin, end)))
        first = max(first, stop)
    return tuple(part for part in (*left, (first, end)) if part[0] < part[1])


def _is_within(stretches: Iterable[Stretch], at_s: int) -> bool:
    return any(first <= at_s < stop for first, stop in stretches)
