"""The figures and changes of each request and task. The page, Markdown, JSON and the `clients` line all show this."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from swarmproof.core.units import US_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.judge.limit_language.limits import AFTER, BEFORE, DURING
from swarmproof.judge.outages.baseline import ENOUGH, LUCK, Counts
from swarmproof.judge.outages.recovery import Slowdown
from swarmproof.records.derived.reach import FaultReach
from swarmproof.records.measurements.histogram import Histogram
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import FaultRecord
from swarmproof.report.changes.detection import (
    FACTOR,
    Change,
    Measure,
    has_lower_rate,
    higher_median,
    long_waits,
    more_failures,
    more_redirects,
)
from swarmproof.report.changes.samples import Phases, Sample, Series
from swarmproof.report.changes.subjects import Kind, events_of, series_of, subjects_of
from swarmproof.report.numbers import some


@dataclass(frozen=True, slots=True)
class Figures:
    """One name in one phase. Times leave out quick failures, and are None where there are too few."""

    count: int
    failed: int
    unknown: int
    #: The share of both `failed` and `unknown`.
    error_ratio: float
    #: An estimate of that share without the requests that ended in the same second as a fault, but beside it.
    undiluted_error_ratio: float
    ok_per_s: float
    p50_us: float | None
    p99_us: float | None
    max_us: float | None
    #: The replies that led to another page than the same user's earlier ones.
    redirected: int
    #: Those of `unknown` that were still waiting when their users were stopped.
    unanswered: int

    @classmethod
    def of(cls, sample: Sample) -> Figures:
        outcomes, longest_us = sample.outcomes, sample.max_us
        # Earlier releases stored 0 for an event without a time.
        times_us = sample.percentile_us(50) or None, sample.percentile_us(99) or None, longest_us or None
        shares = outcomes.counts.share, sample.worst_counts.share
        counts = sum(outcomes), outcomes.failed, outcomes.unknown
        return cls(*counts, *shares, sample.ok_per_s, *times_us, sample.redirected, sample.unanswered)

    @property
    def errors(self) -> int:
        return self.failed + self.unknown


@dataclass(frozen=True, slots=True)
class Row:
    """One request name or task."""

    name: str
    kind: Kind
    phases: dict[str, Figures]
    #: The largest first.
    changes: tuple[Change, ...] = ()
    #: The median at the end of the load, if the verdict found it still slow.
    final_p50_us: float | None = None
    #: Whether it was not seen to work again after a fault, for all of its users or for some.
    not_recovered: bool = False
    #: False if no fault can reach it. It then has figures, but no changes.
    is_reached: bool = True
    #: Whether only some runs of this task were timed. Its percentiles are then estimates, and `max_us` a lower bound.
    is_sampled: bool = False

    def major(self, *measures: Measure) -> Change | None:
        """Return the largest major change of these measures."""
        return next((change for change in self.changes if change.is_major and change.measure in measures), None)


@dataclass(frozen=True, slots=True)
class ChangeTable:
    """Names that did not recover come first, then the largest change, the most failures and the highest median."""

    #: The length of each phase that the load reached: "before", "during" and "after", or without faults "whole".
    phases_s: dict[str, float] = field(default_factory=dict)
    rows: tuple[Row, ...] = ()

    @property
    def has_faults(self) -> bool:
        return DURING in self.phases_s


def change_table(
    store: LatencyStore,
    faults: Sequence[FaultRecord],
    slowdowns: Sequence[Slowdown] = (),
    reach: FaultReach | None = None,
) -> ChangeTable:
    """Measure every name, and compare those that a fault can reach. It is empty if no request was recorded."""
    if not store.seconds():
        return ChangeTable()
    faults = [fault for fault in faults if fault.took_effect]
    comparison = _Comparison(store, faults, slowdowns)
    rows = [comparison.row(*subject) for subject in interruptible(subjects_of(store))]
    if reach and faults:
        rows = [row if _is_reached(row, faults, reach) else replace(row, changes=(), is_reached=False) for row in rows]
    rare = [row.name for row in rows if _is_rare(row)]
    if rare[1:]:
        combined = comparison.row(some(len(rare), "rare request name"), Kind.COMBINED, series_of(store, rare))
        rows += [combined] if combined.major(*Measure) else []
    rows = [row for row in rows if any(figures.count for figures in row.phases.values())]
    phases = comparison.phases
    lengths_s = {phase: round(phases.length_s(stretches), 3) for phase, stretches in phases.stretches.items()}
    return ChangeTable(lengths_s, tuple(sorted(rows, key=_importance, reverse=True)))


def _is_reached(row: Row, faults: Sequence[FaultRecord], reach: FaultReach) -> bool:
    faults_of = reach.faults_of_task if row.kind is Kind.TASK else reach.faults_of_name
    return bool(faults_of(faults, row.name))


def _is_rare(row: Row) -> bool:
    if row.kind is not Kind.REQUEST or not row.is_reached or BEFORE not in row.phases or row.major(*Measure):
        return False
    return 0 < min(row.phases[BEFORE].count, row.phases[DURING].count) < ENOUGH


def _rank(change: Change) -> int:
    """What the users did not get comes before what they got late. Changes of one rank have comparable sizes."""
    if change.measure is Measure.RATE:
        return 3 if change.is_major and change.phase == AFTER else 1
    return 2 if change.measure in (Measure.MEDIAN, Measure.WAITS) else 3


def _weight(change: Change) -> tuple[bool, int, float]:
    return change.is_major, _rank(change), change.size


def _importance(row: Row) -> tuple[float, ...]:
    """A change that outlasts the faults counts twice."""
    is_major, rank, _ = max(map(_weight, row.changes), default=(False, 0, 0.0))
    size = sum(change.size for change in row.changes if _rank(change) == rank)
    later = [figures for phase, figures in row.phases.items() if phase != BEFORE]
    median_us = max(figures.p50_us or figures.max_us or 0 for figures in later)
    is_request = row.kind is Kind.REQUEST and median_us > 0
    waits_us = (row.phases[change.phase].max_us or 0 for change in row.changes if change.measure is Measure.WAITS)
    return (
        row.is_reached,
        row.not_recovered,
        is_major,
        rank,
        size,
        max(waits_us, default=0),
        sum(figures.errors for figures in later),
        is_request,
        median_us,
    )


class _Comparison:
    def __init__(self, store: LatencyStore, faults: Sequence[FaultRecord], slowdowns: Sequence[Slowdown]) -> None:
        self._final_us = {slow.name: slow.slow_s * US_PER_S for slow in slowdowns if slow.after_s is None}
        self.phases = phases = Phases(store, faults)
        self._unrecovered = {name for fault in faults for name in fault.not_recovered}
        self._unrecovered |= set(map(events_of, self._unrecovered))
        self._stalls = store.evidence.stalls
        self._had_outage = any(
            fault.times.outage_s or fault.times.new_leader_s or fault.not_recovered for fault in faults
        )
        # Among many names, some differ by luck.
        self._chance = LUCK / (len(store.operations()) * len(Measure))
        ok, failed, unknown, _ = store.outcomes(None, *phases.stretches.get(BEFORE, [(0, 0)])[0])
        self._all_before = Counts(ok, failed + unknown)

    def row(self, name: str, kind: Kind, series: Series) -> Row:
        series = series.cached()
        samples = self.phases.samples(series)
        figures = {phase: Figures.of(sample) for phase, sample in samples.items()}
        not_recovered = name in self._unrecovered and kind not in (Kind.TASK, Kind.CONNECTION)
        row = Row(name, kind, figures, not_recovered=not_recovered, is_sampled=series.is_sampled)
        if BEFORE not in samples:
            return row
        changes = [change for phase in samples if phase != BEFORE for change in self._changes(series, samples, phase)]
        if kind is Kind.CONNECTION:  # what the users lost by it is in the rows of their requests
            changes = [replace(change, is_major=False) for change in changes]
        final_us = None if kind is Kind.TASK else self._final_us.get(name)
        return replace(row, changes=tuple(sorted(changes, key=_weight, reverse=True)), final_p50_us=final_us)

    def _changes(self, series: Series, samples: Mapping[str, Sample], phase: str) -> Iterator[Change]:
        before, later = samples[BEFORE], samples[phase]
        usual, usual_times = before.outcomes.counts, before.times[0]
        if usual.ok and not (usual.failed or self._all_before.failed):
            usual = max(usual, self._all_before)  # if nothing at all had failed, that speaks for a rare name too
        lowest_per_s = min(before.ok_per_s, self.phases.lowest_rate(series, later.inner_s))
        has_fallen = has_lower_rate(lowest_per_s, later)
        # Waiting users send nothing, so they leave few samples. An outage or a fall of the rate confirms those.
        lenient = 1.0 if phase == DURING and (has_fallen or self._had_outage) else self._chance
        failures = more_failures(usual, later, phase, self._chance if self._all_before.failed else lenient)
        times = higher_median(usual_times, later.worst_times(50), phase, self._chance)
        waits = self._waits(series, usual_times, later, phase, lenient)
        if waits and not (times and times.is_major and later.inner.ok):  # without a success it was down, not slow
            times = replace(waits, size=times.size, is_major=True) if times and times.is_major else waits
        yield from filter(None, [failures, more_redirects(before, later, phase, self._chance), times])
        if has_fallen:
            # Requests that do not resume may have ended as planned, like the logins of a ramp.
            has_resumed = AFTER in samples and samples[AFTER].ok_per_s > max(later.ok_per_s, lowest_per_s / FACTOR)
            is_major = has_resumed or series.was_overdue
            yield Change(Measure.RATE, phase, 1 - later.ok_per_s / before.ok_per_s, is_major)

    def _waits(self, series: Series, usual: Histogram, later: Sample, phase: str, chance: float) -> Change | None:
        stretches = self.phases.stretches[phase]
        stalls = (stall for stretch in stretches for stall in self._stalls.long(*stretch))
        stalled_us = US_PER_S * max((stall.length_s for stall in stalls), default=0.0)
        found = long_waits(usual, later.times[0], phase, chance, stalled_us)
        if found or phase != DURING:
            return found
        # Harmless faults must not dilute the evidence of a harmful one.
        each = (
            long_waits(usual, series.times(*stretch), phase, chance / len(stretches), stalled_us)
            for stretch in stretches
        )
        return next(filter(None, each), None)
