"""Measures the requests that were open during each election, and the undisturbed ones before it.

The history is read once, in chunks. Only a histogram for each name and period is kept.
"""

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice
from typing import Final

import numpy as np
from numpy.typing import NDArray

from swarmproof.core.units import NS_PER_S, NS_PER_US
from swarmproof.core.yielding import interruptible
from swarmproof.judge.outages.affected import Clients
from swarmproof.records.clocks import CLOCKS_JSON
from swarmproof.records.derived.timings import Timing, read_timings
from swarmproof.records.histories.operations import HistoryError
from swarmproof.records.measurements.histogram import Histogram, merge, supports
from swarmproof.records.measurements.latency import CANCELLED, FAILED, OK, UNKNOWN, LatencyStore
from swarmproof.records.measurements.request_names import NOT_DONE_SUFFIX
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.leadership import Leader
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run_directory import FAULTS_JSONL, RUN_JSON, RunDirectory, RunDirectoryError
from swarmproof.report.elections.periods import FOREVER_NS, Kill, Until, disturbed_periods, leader_kills

#: Requests in memory at a time, about a megabyte.
_CHUNK: Final = 32_768
_ROW: Final = np.dtype([(name, np.int64) for name in ("name", "begin", "end", "outcome")])
#: Damage to these files and folders can change the figures.
_SOURCES: Final = frozenset({"operations", "events", CLOCKS_JSON, FAULTS_JSONL, RUN_JSON})


@dataclass(frozen=True, slots=True)
class Figures:
    """One name in one period. Times include failures, and are None where there are too few."""

    count: int
    failed: int
    unknown: int
    p50_us: float | None
    p90_us: float | None
    p95_us: float | None
    p99_us: float | None
    max_us: float | None


@dataclass(frozen=True, slots=True)
class Row:
    name: str
    before: Figures
    during: Figures
    #: Whether its times count from when a request was due, as everywhere else, or else from when it was sent.
    is_from_due: bool = True
    #: Whether `failed` may include operations that the store answered but did not carry out.
    includes_not_done: bool = False


@dataclass(frozen=True, slots=True)
class Election:
    """What the cluster's clients saw after one kill of its leader."""

    fault: int
    kind: str
    victims: str
    at_s: float
    until: Until
    #: From the kill to `until`; None if the load has no recorded end.
    length_s: float | None
    #: By name, and then "all" if there are several.
    rows: tuple[Row, ...] = ()
    #: The requests that began in the election and never ended. They are in no row.
    unfinished: int = 0
    #: Why there are no rows, as a clause.
    problem: str = ""


@dataclass(slots=True)
class _Sum:
    outcomes: Counter[int] = field(default_factory=Counter)
    times: Histogram = field(default_factory=Histogram)

    @classmethod
    def of(cls, parts: Sequence[_Sum]) -> _Sum:
        return cls(sum((part.outcomes for part in parts), Counter()), merge([part.times for part in parts]))

    def add(self, rows: NDArray[np.void]) -> None:
        self.outcomes.update(dict(enumerate(np.bincount(rows["outcome"]).tolist())))
        self.times = merge([self.times, Histogram.of((rows["end"] - rows["begin"]) // NS_PER_US)])

    def figures(self) -> Figures:
        times, count = self.times, self.times.total
        p50, p90, p95, p99 = (times.percentile_us(at) if supports(count, at) else None for at in (50, 90, 95, 99))
        longest_us = float(times.max_us) if count else None
        return Figures(count, self.outcomes[FAILED], self.outcomes[UNKNOWN], p50, p90, p95, p99, longest_us)


class _Sums:
    """The requests of these names, by election and by undisturbed period. Those before `since_ns` are no baseline."""

    def __init__(
        self, names: Sequence[str], kills: Sequence[Kill], disturbed: Sequence[tuple[int, int]], since_ns: int
    ) -> None:
        self._names, self._kills = names, kills
        #: Undisturbed period i lies between `_calm_from[i]` and `_calm_until[i]`.
        self._calm_until = [begin for begin, _ in disturbed]
        self._calm_from = np.array([since_ns, *(max(end, since_ns) for _, end in disturbed[:-1]), FOREVER_NS])
        self._calm: dict[int, dict[str, _Sum]] = defaultdict(lambda: defaultdict(_Sum))
        self.during: list[dict[str, _Sum]] = [defaultdict(_Sum) for _ in kills]
        self.unfinished = [0] * len(kills)
        #: By name, every request in the history.
        self.recorded: Counter[str] = Counter()
        self.from_sent: set[str] = set()

    def read(self, timings: Iterable[Timing]) -> None:
        numbers = {name: number for number, name in enumerate(self._names)}

        def row_of(timing: Timing) -> tuple[int, int, int, int]:
            name, is_from_due, begin_ns, end_ns, outcome = timing
            if not is_from_due:
                self.from_sent.add(name)
            return numbers[name], begin_ns, end_ns, outcome

        rows = (row_of(timing) for timing in interruptible(timings) if timing.name in numbers)
        while len(chunk := np.fromiter(islice(rows, _CHUNK), _ROW)):
            self._add(chunk)

    def _add(self, rows: NDArray[np.void]) -> None:
        self.recorded += Counter(dict(zip(self._names, np.bincount(rows["name"]).tolist(), strict=False)))
        has_ended = rows["outcome"] != CANCELLED
        first_ns, last_ns = rows["begin"].min(), rows["end"].max()
        for number, (fault, end_ns, _) in enumerate(self._kills):
            if first_ns <= end_ns and last_ns >= fault.requested_ns:
                was_open = (rows["begin"] <= end_ns) & (rows["end"] >= fault.requested_ns)
                self._add_by_name(self.during[number], rows[was_open & has_ended])
                self.unfinished[number] += int(np.count_nonzero(was_open & ~has_ended))
        periods = np.searchsorted(self._calm_until, rows["end"], side="right")
        is_calm = has_ended & (rows["begin"] >= self._calm_from[periods])
        for period in np.unique(periods[is_calm]).tolist():
            self._add_by_name(self._calm[period], rows[is_calm & (periods == period)])

    def _add_by_name(self, sums: dict[str, _Sum], rows: NDArray[np.void]) -> None:
        for number in np.unique(rows["name"]).tolist():
            sums[self._names[number]].add(rows[rows["name"] == number])

    def before(self) -> Iterable[dict[str, _Sum]]:
        """Yield for each kill the sums of all undisturbed periods before it."""
        sums, added = {name: _Sum() for name in self.recorded}, 0
        for kill in self._kills:
            earlier = bisect_right(self._calm_until, kill.fault.requested_ns)
            periods, added = [self._calm[number] for number in range(added, earlier)], earlier
            sums = {name: _Sum.of([one, *(period[name] for period in periods)]) for name, one in sums.items()}
            yield sums


def measure_elections(
    run: RunDirectory,
    info: RunInfo,
    latency: LatencyStore,
    faults: Sequence[FaultRecord],
    leaders: Sequence[Leader],
    *,
    damaged: Collection[str] = (),
) -> list[Election]:
    """Return the election after each kill of a leader, if the users sent requests to its cluster.

    `latency` includes the warm-up, and `damaged` has the names of the run's damaged files.
    """
    if not (kills := list(leader_kills(faults, leaders, info))):
        return []
    clients = Clients(info.to_json(), latency.operations())
    affected = {kill.fault.id: clients.affected_by(kill.fault).operations for kill in kills}
    if not (kills := [kill for kill in kills if affected[kill.fault.id] and not clients.is_elsewhere(kill.fault)]):
        return []
    names = sorted({name for some in affected.values() for name in some})
    sums = _Sums(names, kills, disturbed_periods(faults, kills), latency.measured().start_ns or 0)
    clusters = {target.name for target in info.targets if target.cluster} - clients.other_clusters
    problem = _damage_in(damaged) or _read(run, latency, sums)
    if not (problem or sums.recorded):  # an application's requests, whose times are only recorded by the second
        return []
    if max(len(clusters), len(info.final_reads)) > 1:
        problem = "the requests to several stores have the same names"
    if problem:
        return [_election(kill, info, problem=problem) for kill in kills]
    not_done = {name for name in sums.recorded if f"{name} {NOT_DONE_SUFFIX}" in names}
    return [
        _election(kill, info, rows=_rows(before, during, sums.from_sent, not_done), unfinished=unfinished)
        for kill, before, during, unfinished in zip(kills, sums.before(), sums.during, sums.unfinished, strict=True)
    ]


def _damage_in(damaged: Collection[str]) -> str:
    return next((f"{name} is damaged or missing" for name in damaged if name.partition("/")[0] in _SOURCES), "")


def _read(run: RunDirectory, latency: LatencyStore, sums: _Sums) -> str:
    """Read the history into `sums`, and return why they cannot be used, or ""."""
    try:
        sums.read(_with_rows_for_not_done(read_timings(run), latency))
    except HistoryError, RunDirectoryError, OSError, OverflowError, TypeError, ValueError:
        return "the history cannot be read"
    if any(count < latency.summary(name).count for name, count in sums.recorded.items()):
        return "the history lacks some of the requests"
    return ""


def _with_rows_for_not_done(timings: Iterable[Timing], latency: LatencyStore) -> Iterator[Timing]:
    """The history stores what was answered but not done as a failure. It is that, if its name never really failed."""
    rows = {name.removesuffix(f" {NOT_DONE_SUFFIX}"): name for name in latency.operations() if NOT_DONE_SUFFIX in name}
    rows = {name: row for name, row in rows.items() if not latency.outcomes(name)[FAILED]}
    for timing in timings:
        is_not_done = timing.outcome == FAILED and timing.name in rows
        yield timing._replace(name=rows[timing.name], outcome=OK) if is_not_done else timing


def _rows(
    before: Mapping[str, _Sum], during: Mapping[str, _Sum], from_sent: Collection[str], not_done: Collection[str]
) -> tuple[Row, ...]:
    def row(title: str, names: Sequence[str]) -> Row:
        earlier, later = (_Sum.of([sums[name] for name in names]).figures() for sums in (before, during))
        includes_not_done = bool(earlier.failed or later.failed) and any(name in not_done for name in names)
        return Row(title, earlier, later, not any(name in from_sent for name in names), includes_not_done)

    names = sorted(name for name in before if before[name].times.total or during[name].times.total)
    return *(row(name, [name]) for name in names), *([row("all", names)] if names[1:] else [])


def _election(
    kill: Kill, info: RunInfo, *, rows: tuple[Row, ...] = (), unfinished: int = 0, problem: str = ""
) -> Election:
    fault = kill.fault
    at_s = fault.elapsed_s
    if info.zero_ns is not None:  # as in the list of faults
        at_s = ((fault.effect_ns or fault.requested_ns) - info.zero_ns) / NS_PER_S
    length_s = (kill.end_ns - fault.requested_ns) / NS_PER_S if kill.end_ns < FOREVER_NS else None
    return Election(fault.id, fault.kind, fault.victims, at_s, kill.until, length_s, rows, unfinished, problem)
