"""`swarmproof report RUN...`: several runs in the order in which they happened, and where they lead."""

import statistics
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from typing import Any, Final

from swarmproof.records.measurements.histogram import supports
from swarmproof.report.causes.slowest import slowest_records
from swarmproof.report.causes.split import split_of
from swarmproof.report.changes.table import ChangeTable
from swarmproof.report.comparison.comparing import plan_name, recovery_of
from swarmproof.report.comparison.name_trends import NameFigures, NameTrend, axis_label, in_order, name_trends
from swarmproof.report.contents import Contents, start_time
from swarmproof.report.elections.measuring import Election
from swarmproof.report.numbers import duration, rate, utc_time

#: Fewer earlier runs than this have no range that a newer one could fall out of.
LEAST_EARLIER: Final = 4


@dataclass(slots=True)
class RunRow:
    """One run in a trend. Latencies in microseconds, of all its operations; recovery: the median of its faults."""

    path: str
    name: str
    plan: str
    seed: int | None
    start_time: float | None
    verdict: str
    missed: bool
    count: int
    failed: int
    unknown: int
    rate: float
    p50_us: float
    p99_us: float
    p999_us: float
    faults: int
    effective_faults: int
    first_ack_s: float | None
    back_to_baseline_s: float | None
    notes: list[str]
    headline: str = ""
    colour: str = "none"
    changes: ChangeTable | None = None
    elections: list[Election] | None = None
    labels: dict[str, str] = field(default_factory=dict)
    slowest: list[dict[str, Any]] | None = None
    split: dict[str, Any] | None = None

    def shown_us(self, percent: float) -> float | None:
        """Return p50, p99 or p99.9; None if the run has too few timed requests for it."""
        times_us = {50: self.p50_us, 99: self.p99_us, 99.9: self.p999_us}
        return times_us[percent] if self.p999_us and supports(self.count, percent) else None

    @property
    def when(self) -> str:
        """``2026-01-31 12:00:00 UTC``, "?" when the run does not say."""
        return utc_time(self.start_time) or "?"


@dataclass(slots=True)
class Trend:
    """Runs, oldest first, and a sentence on each figure of the newest one as a whole."""

    runs: list[RunRow]
    sentences: list[str]
    #: The name of the label that tells the runs apart; "" if only their times do.
    label: str = ""
    names: list[NameTrend] = field(default_factory=list)
    #: The places of the runs that were examined for drift, because they have the same load.
    compared: list[int] = field(default_factory=list)

    @property
    def axis(self) -> str:
        """What `ticks` are."""
        return self.label or "time (UTC)"

    def ticks(self) -> list[str]:
        """Return a short text for each run: the value of its label, or its time without the year."""
        form = "%m-%d %H:%M:%S UTC" if self.label else "%m-%d %H:%M:%S"
        return [row.labels.get(self.label) or utc_time(row.start_time, form) or "?" for row in self.runs]

    def words(self) -> list[str]:
        """Return what a sentence calls each run: its label, or its folder if those differ, or else its time."""
        has_names = len({row.name for row in self.runs}) == len(self.runs)
        return [
            f"{self.label}={value}" if (value := row.labels.get(self.label)) else row.name if has_names else row.when
            for row in self.runs
        ]

    def notes(self) -> list[str]:
        """Return those of all runs, the newest first."""
        return [f"{row.name}: {note}" for row in reversed(self.runs) for note in row.notes]

    def to_json(self) -> dict[str, Any]:
        return asdict(self)


#: What the sentences are about: attribute of RunRow, words, how a value is written.
_FIGURES: Final[Sequence[tuple[str, str, Callable[[float], str]]]] = (
    ("rate", "the rate", lambda value: f"{rate(value)}/s"),
    ("p50_us", "p50", duration),
    ("p99_us", "p99", duration),
    ("first_ack_s", "the first acknowledged write after a fault", lambda value: f"{value:.2f} s"),
)


def trend_order(rows: Sequence[RunRow]) -> tuple[list[int], str]:
    """Return the places of the rows in a trend, and `Trend.label`. Those without a start time stand first."""
    places = sorted(range(len(rows)), key=lambda place: rows[place].start_time or 0.0)
    label = axis_label([rows[place].labels for place in places])
    return in_order(places, [row.labels.get(label, "") for row in rows]), label


def trend_of(rows: list[RunRow], figures: Sequence[Mapping[str, NameFigures]], label: str, alike: list[int]) -> Trend:
    """The runs are in `trend_order`, which also gives `label`. `alike` are the places of the `comparable` ones."""
    has_one_plan = len({row.plan for row in rows}) == 1
    compared = alike if has_one_plan else []
    names = name_trends(figures, compared)
    sentences = _ranges(rows, has_drift=any(name.drift for name in names)) if has_one_plan else []
    return Trend(rows, sentences, label, names, compared)


def row_with_changes(contents: Contents) -> RunRow:
    """Return a row with the parts that only JSON has."""
    return replace(
        row_of(contents),
        changes=contents.changes,
        elections=contents.elections,
        slowest=slowest_records(contents),
        split=split.to_json() if (split := split_of(contents.run)) else None,
    )


def row_of(contents: Contents) -> RunRow:
    summary = contents.latency.summary()
    first_ack, back = (recovery_of(contents, figure) for figure in ("first_ack_s", "back_to_baseline_s"))
    return RunRow(
        path=str(contents.run.path),
        name=contents.run.path.name,
        plan=plan_name(contents),
        seed=contents.info.seed,
        start_time=start_time(contents),
        verdict=contents.stored.verdict or "not judged",
        missed=any(check.verdict == "missed" for check in contents.stored.checks),
        count=summary.count,
        failed=summary.failed,
        unknown=summary.unknown,
        rate=round(summary.rate, 3),
        p50_us=summary.p50_us,
        p99_us=summary.p99_us,
        p999_us=summary.p999_us,
        faults=len(contents.faults),
        effective_faults=sum(fault.took_effect for fault in contents.faults),
        first_ack_s=first_ack["median"] if first_ack else None,
        back_to_baseline_s=back["median"] if back else None,
        notes=contents.notes,
        headline=contents.result.headline,
        colour=contents.result.colour,
        labels=dict(contents.info.labels),
    )


def _ranges(rows: Sequence[RunRow], *, has_drift: bool) -> list[str]:
    """Say where the figures of the newest run lie beside those of the earlier ones."""
    measured = [row for row in rows if row.count]
    if len(measured) <= LEAST_EARLIER:
        return []
    *earlier, newest = measured
    found = []
    for name, words, show in _FIGURES:
        values = [value for row in earlier if (value := getattr(row, name)) is not None]
        value = getattr(newest, name)
        if value is None or len(values) < LEAST_EARLIER:
            continue
        low, high = min(values), max(values)
        if has_drift and low <= value <= high:  # the range then includes the slow runs, and proves nothing
            continue
        where = "above" if value > high else "below" if value < low else "within"
        found.append(
            f"{words} of the newest run is {show(value)}, {where} the range of the {len(values)} earlier runs "
            f"({show(low)} to {show(high)}, median {show(statistics.median(values))})"
        )
    return found
