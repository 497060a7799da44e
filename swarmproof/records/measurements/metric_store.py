"""The metrics of a run by name and second, merged from any number of processes. Times are in seconds.

They are stored apart from the latencies, so no request total can include them. A group's failed and unfinished blocks
count only against an upper limit: mixed in, quick failures would pass it, and left out, timeouts would.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any, Final, cast

import numpy as np

from swarmproof.core.listing import name_some
from swarmproof.core.redaction import redact
from swarmproof.core.units import NS_PER_S
from swarmproof.records.measurements.distribution import Distribution, DistributionSum, checked
from swarmproof.records.measurements.evidence import BLOCKED_AFTER_S
from swarmproof.records.measurements.latency_pages import Pages, Row
from swarmproof.records.measurements.metrics import (
    BUILT_IN,
    COMPLETE,
    FAILED,
    MAX_BUILT_IN_NAMES,
    MAX_METRICS,
    METRIC,
    OF_SCRIPT,
    TIME,
    UNFINISHED,
)
from swarmproof.records.run.span import Span

_NOTHING: Final = Distribution().pack()
#: A healthy block or task that the end of the load interrupts has hardly ever run for this multiple of its p99.
HUNG_FACTOR: Final = 2
_KINDS: Final = (*OF_SCRIPT, *BUILT_IN)
#: A metric has stopped if its final silence exceeds all of these: so many seconds, this share of the load, and this
#: multiple of its longest earlier silence. A shorter one may be a think time, or the end of a ramp.
_STOPPED_S: Final = 2
_STOPPED_SHARE: Final = 0.1
_STOPPED_FACTOR: Final = 2


@dataclass(frozen=True, slots=True)
class Values:
    """What a metric measured in some seconds. Only a group has blocks that `failed` or were `unfinished`."""

    complete: Distribution
    #: The times of the failed and the unfinished blocks.
    incomplete: Distribution
    failed: int
    unfinished: int

    @classmethod
    def merged(cls, parts: Sequence[Values]) -> Values:
        return cls(
            Distribution.merged(one.complete.pack() for one in parts),
            Distribution.merged(one.incomplete.pack() for one in parts),
            sum(one.failed for one in parts),
            sum(one.unfinished for one in parts),
        )

    def above(self, limit: float) -> Values:
        """Return the longer times. The outcomes of the incomplete ones are not known."""
        return Values(self.complete.above(limit), self.incomplete.above(limit), 0, 0)

    def figure(self, which: str | float) -> float | None:
        """Return "mean", "min", "max" or a percentile of the complete values; None if there are none."""
        return self.complete.figure(which) if self.complete.count else None


@dataclass(slots=True)
class MetricInfo:
    """One name. `unit` is TIME, a script's label, or ""."""

    name: str
    unit: str
    kind: str
    #: Whether processes disagree about its unit or kind. Only the values that match the first were kept.
    is_mixed: bool = False
    #: Whether the script has added a boolean.
    has_booleans: bool = False
    #: All its values by outcome, kept up to date: a live view asks for them every second.
    totals: tuple[DistributionSum, ...] = field(default_factory=lambda: tuple(DistributionSum() for _ in range(3)))
    counts: list[int] = field(default_factory=lambda: [0, 0, 0])
    #: The last second that has a value.
    last_s: int = 0

    @property
    def is_time(self) -> bool:
        return self.unit == TIME

    @property
    def is_share(self) -> bool:
        """Whether it got booleans, and no numbers but 0 and 1. Its mean is then the share of true values."""
        return self.has_booleans and set(self.totals[COMPLETE].distribution().values().tolist()) <= {0.0, 1.0}

    @property
    def mixes_booleans(self) -> bool:
        """Whether it got both booleans and other numbers, so that its mean is not a share."""
        return self.has_booleans and not self.is_share

    def hung(self) -> Distribution:
        """Return the times of the unfinished blocks that had run for much longer than complete ones take."""
        complete = self.totals[COMPLETE].distribution()
        usual_s = HUNG_FACTOR * complete.percentile(99) if complete.count else 0.0
        return self.totals[UNFINISHED].distribution().above(max(BLOCKED_AFTER_S, usual_s))

    def values(self) -> Values:
        """Return those of the whole run."""
        complete, *others = (total.distribution() for total in self.totals)
        incomplete = Distribution.merged(one.pack() for one in others if len(one.keys))
        return Values(complete, incomplete, self.counts[FAILED], self.counts[UNFINISHED])


class MetricStore:
    """Adds up what `MetricRecorder.take` returns."""

    def __init__(self) -> None:
        self._infos: dict[str, MetricInfo] = {}
        # A row has the counts by outcome, the complete values and the incomplete ones.
        self._pages = Pages()
        #: By kind, the values whose names were beyond the limit. Groups count as METRIC.
        self.dropped: Counter[str] = Counter()
        #: Names that thresholds mention, and of which values were dropped.
        self.incomplete: set[str] = set()
        #: The seconds [first, end) that have values; None without any.
        self.extent: tuple[int, int] | None = None

    def add(self, taken: Mapping[str, Any], shift_s: int = 0) -> None:
        """Add one process's values, whose clock is `shift_s` behind. Errors: ValueError or TypeError if damaged."""
        self.dropped.update({str(kind): int(count) for kind, count in taken.get("dropped", {}).items()})
        self.incomplete.update(map(str, taken.get("incomplete", ())))
        for name, unit, kind, outcome, seconds in taken.get("series", ()):
            if not (isinstance(name, str) and isinstance(unit, str) and kind in _KINDS and outcome in range(3)):
                raise ValueError("a metric has an invalid name, unit, kind or outcome")
            info = self._infos.get(name) or self._infos.setdefault(redact(name), MetricInfo(redact(name), unit, kind))
            if (info.unit, info.kind) != (unit, kind):
                info.is_mixed = True
                continue
            for second, packed in seconds:
                self._add(info, outcome, int(second) + shift_s, checked(packed))
        for name in taken.get("booleans", ()):
            if found := self._infos.get(redact(str(name))):
                found.has_booleans = True

    def _add(self, info: MetricInfo, outcome: int, second: int, packed: Any) -> None:
        counts = [0, 0, 0]
        counts[outcome] = int(np.frombuffer(packed[1], "<u4").sum())
        info.counts[outcome] += counts[outcome]
        info.totals[outcome].add(packed)
        info.last_s = max(info.last_s, second)
        row = (counts, packed, _NOTHING) if outcome == COMPLETE else (counts, _NOTHING, packed)
        self._pages.add(info.name, second, cast(Row, row))
        first, end = self.extent or (second, second)
        self.extent = min(first, second), max(end, second + 1)

    def excerpt(self, start_s: int, end_s: int) -> MetricStore:
        """Return the same names with only the values of these seconds."""
        part = MetricStore()
        part.dropped, part.incomplete = self.dropped, self.incomplete
        for name, whole in self._infos.items():
            info = part._infos[name] = MetricInfo(name, whole.unit, whole.kind, whole.is_mixed, whole.has_booleans)
            for second, rows in self._pages.by_second([name], start_s, end_s):
                for counts, complete, incomplete, *_ in rows:
                    for outcome in (outcome for outcome, count in enumerate(counts) if count):
                        part._add(info, outcome, second, complete if outcome == COMPLETE else incomplete)
        return part

    def get(self, name: str) -> MetricInfo | None:
        return self._infos.get(name)

    def all(self) -> list[MetricInfo]:
        """Return those with values: the script's groups and metrics, then the built-in ones, by kind and name."""
        used = (info for info in self._infos.values() if any(info.counts))
        return sorted(used, key=lambda info: (_KINDS.index(info.kind), info.name))

    def values(self, name: str, stretches: Iterable[tuple[int, int]]) -> Values:
        """Return the values of one name in these seconds [start, end)."""
        complete, incomplete = DistributionSum(), DistributionSum()
        failed = unfinished = 0
        for start, end in stretches:
            for _, rows in self._pages.by_second([name], start, end):
                for counts, of_complete, of_incomplete, *_ in rows:
                    complete.add(of_complete)
                    incomplete.add(of_incomplete)
                    failed, unfinished = failed + counts[FAILED], unfinished + counts[UNFINISHED]
        return Values(complete.distribution(), incomplete.distribution(), failed, unfinished)

    def counts_by_second(self, name: str) -> Iterator[tuple[int, int]]:
        """Yield each second that has values of this name, with the number of complete ones."""
        for second, rows in self._pages.by_second([name], None, None):
            yield second, sum(counts[COMPLETE] for counts, *_ in rows)

    def has_dropped(self, info: MetricInfo) -> bool:
        """Whether another process may have dropped values of this name."""
        return bool(self.dropped[info.kind if info.kind in BUILT_IN else METRIC])

    def stopped(self, load: Span) -> dict[str, tuple[int, int]]:
        """Return the script's metrics whose values ceased well before the load did, with their seconds [first, end)."""
        found = {}
        for info in self.all():
            silence_s = load.end_s - (info.last_s + 1)
            if info.kind == METRIC and silence_s > max(_STOPPED_S, _STOPPED_SHARE * load.length_s):
                seconds = sorted(second for second, _ in self.counts_by_second(info.name))
                if silence_s > _STOPPED_FACTOR * max(
                    (later - second for second, later in pairwise(seconds)), default=0
                ):
                    found[info.name] = seconds[0], info.last_s + 1
        return found

    def _notes_on_periods(self, load: Span, zero_s: float) -> Iterator[str]:
        """Say for which period the metrics that stopped have values, in seconds from `zero_s`."""
        by_period = defaultdict(list)
        for name, period in self.stopped(load).items():
            by_period[period].append(name)
        for (first_s, end_s), names in by_period.items():
            who = f"the metrics {name_some(names)} have" if names[1:] else f"the metric {names[0]} has"
            begin, end = max(math.floor(first_s - zero_s), 0), math.ceil(end_s - zero_s)
            when = f"from {begin} s to {end} s" if end > 0 else "from before the load"
            yield f"{who} values only {when}, and the load ran until {load.end_s - zero_s:.0f} s"

    def notes(self, load: Span | None = None, zero_ns: int | None = None) -> Iterator[str]:
        """Yield a sentence about each kind of values that were not kept and, for a finished load, that ceased."""
        for kind, count in sorted(self.dropped.items()):
            names = f"{MAX_METRICS} metrics and groups" if kind == METRIC else f"{MAX_BUILT_IN_NAMES} '{kind}' metrics"
            yield f"{count} values were dropped: a process keeps {names}, and those that thresholds name"
        for info in self._infos.values():
            if info.is_mixed:
                yield f"the metric {info.name} was recorded with different units or kinds; only the first is shown"
            if info.mixes_booleans:
                yield f"the metric {info.name} got booleans and numbers other than 0 and 1, so its mean is not a share"
        if load:
            yield from self._notes_on_periods(load, load.begin_s if zero_ns is None else zero_ns / NS_PER_S)
