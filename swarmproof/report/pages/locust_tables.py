"""The tables of percentiles and faults that Locust's web UI and its HTML report share."""

import contextlib
import csv
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.core.yielding import interruptible
from swarmproof.judge.outages.recovery import RecoveryTime, bound_of
from swarmproof.records.measurements.histogram import supports
from swarmproof.records.measurements.latency import RESPONSE, SERVICE, LatencyStore, Summary
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run_directory import OUTAGES_CSV, RunDirectory
from swarmproof.report.changes.detection import FACTOR, NOTICEABLE_US
from swarmproof.report.numbers import TABLE_PERCENTS, count, rate, some, times_of
from swarmproof.report.topics.table import names_with_total
from swarmproof.report.wording import recovery_of_fault

#: The cell of a figure that is not known.
DASH: Final = "–"
_COUNT_COLUMNS: Final = ("# Requests", "# Failed", "# Unknown", "Rate/s")
_TIME_COLUMNS: Final = (*(f"p{percent}" for percent in TABLE_PERCENTS), "Max")
#: The sentence about delayed requests names so many operations.
_MAX_NAMED: Final = 3
#: The times of faults have two decimals.
_SHORTEST_SHOWN_S: Final = 0.01

#: Name in `figures_of` -> title of its column, and what the title leaves unsaid.
_FAULT_FIGURES: Final = {
    "recovery_s": ("Recovery time", "Recovery time: by when every request worked again. A recovery limit judges it."),
    "detection_s": ("Detected after", "Detected: the first error or silence that a client saw."),
    "new_leader_s": ("New leader after", ""),
    "first_ack_s": ("First write after", "First write: the first acknowledged one."),
    "back_to_baseline_s": ("Back to baseline after", "Baseline: no errors, and p99 within twice its earlier value."),
    "healed_s": ("Healed after", "Healed: the fault was undone, as by a completed restart."),
}


class Cell(NamedTuple):
    """A figure is sorted by its `value`, and any other cell by its text. `badge` is the CSS class of a result."""

    text: str
    value: float | None = None
    badge: str = ""


@dataclass(frozen=True, slots=True)
class Table:
    """One section of a tab. A table without rows shows only its note."""

    key: str
    title: str
    columns: Sequence[str] = ()
    rows: Sequence[Sequence[Cell]] = ()
    note: str = ""
    #: The titles of the columns that are aligned to the right.
    figures: Sequence[str] = ()
    #: The last row is a total, which stays last when the others are sorted.
    has_total: bool = False
    is_sortable: bool = True
    #: None unless the reader can fold the table away.
    is_open: bool | None = None

    def without_empty_columns(self) -> Table:
        places = enumerate(self.columns)
        return self.without(
            [title for place, title in places if all(row[place].text in ("", DASH) for row in self.rows)]
        )

    def without(self, titles: Sequence[str]) -> Table:
        kept = [place for place, title in enumerate(self.columns) if title not in titles]
        rows = [[row[place] for place in kept] for row in interruptible(self.rows)]
        return replace(self, columns=[self.columns[place] for place in kept], rows=rows)


def percentile_tables(store: LatencyStore) -> list[Table]:
    """Return the response times, and the service times, which are folded away unless requests were sent late."""
    if not (names := names_with_total(store)):
        return []
    response, service = (
        [(store.summary(name, kind), store.histogram(name, kind).total) for name in interruptible(names)]
        for kind in (RESPONSE, SERVICE)
    )
    pairs = zip(names, response, service, strict=True)
    late = [name for name, (due, _), (sent, _) in pairs if name is not None and _is_much_delayed(due, sent)]
    response_note = (
        "Measured from when each request was due. A percentile needs enough requests, such as 100 for p99. "
        "Unknown means that a request may or may not have taken effect."
    )
    if None in names and (connects := sorted(store.rows_in(Role.CONNECT))):
        response_note += f" The row “all” leaves out connection attempts ({name_some(connects)})."
    service_note = "Measured from when each request was sent, without its wait for the generator or a connection."
    if late:
        others = f" and {some(len(late) - _MAX_NAMED, 'other')}" if late[_MAX_NAMED:] else ""
        service_note += f" That wait is a large part of the response time of {', '.join(late[:_MAX_NAMED])}{others}."
    return [
        _times_table(Table(RESPONSE, "Response times", note=response_note), response),
        _times_table(Table(SERVICE, "Service times", note=service_note, is_open=bool(late)), service).without(
            _COUNT_COLUMNS
        ),
    ]


def _is_much_delayed(response: Summary, service: Summary) -> bool:
    """The median shows a steady delay, however short the requests are. The p99 shows a stall."""
    stalled_us = max(FACTOR * service.p99_us, service.p99_us + NOTICEABLE_US)
    return response.p50_us > FACTOR * service.p50_us or response.p99_us > stalled_us


def _times_table(table: Table, summaries: Sequence[tuple[Summary, int]]) -> Table:
    """`summaries` has each with the number of its requests that have a time."""
    figures = (*_COUNT_COLUMNS, *_TIME_COLUMNS)
    rows = [_times_row(summary, timed) for summary, timed in interruptible(summaries)]
    table = replace(table, columns=("Operation", *figures), rows=rows, figures=figures, has_total=len(rows) > 1)
    return table.without_empty_columns()


def _times_row(summary: Summary, timed: int) -> list[Cell]:
    percentiles = (summary.p50_us, summary.p90_us, summary.p95_us, summary.p99_us, summary.p999_us, summary.p9999_us)
    times_us = (*percentiles, summary.max_us)
    are_known = (*(supports(timed, percent) for percent in TABLE_PERCENTS), timed > 0)
    times = zip(times_of(summary, times_us), times_us, are_known, strict=True)
    return [
        Cell(summary.operation),
        *(Cell(count(number), number) for number in (summary.count, summary.failed, summary.unknown)),
        Cell(rate(summary.rate), summary.rate),
        *(Cell(text, time_us) if is_known and text != DASH else Cell(DASH) for text, time_us, is_known in times),
    ]


def fault_table(
    faults: Iterable[FaultRecord],
    outages: Mapping[int, dict[str, str]],
    at_s: Callable[[FaultRecord], float],
    recovery: RecoveryTime | None = None,
) -> Table:
    """Return a row for each fault, the newest first. `at_s` gives its time from the start of the load."""
    rows = [_fault_row(fault, outages.get(fault.id, {}), at_s(fault), recovery) for fault in interruptible(faults)]
    notes = dict(_FAULT_FIGURES.values())
    columns = ("At", "Fault", "Target", "Observed", *notes)
    table = Table("faults", "Faults", columns, rows[::-1], figures=list(notes)).without_empty_columns()
    first = "“At” counts from the start of the load, and the other times from the fault."
    return replace(table, note=" ".join(filter(None, [first, *map(notes.get, table.columns)])))


def _fault_row(fault: FaultRecord, outage: dict[str, str], at_s: float, recovery: RecoveryTime | None) -> list[Cell]:
    bounds = bounds_of(fault, outage)
    figures = {
        name: Cell(DASH) if seconds is None else Cell(f"{bounds.get(name, '')}{seconds:.2f} s", seconds)
        for name, seconds in figures_of(fault, outage, recovery).items()
    }
    if fault.took_effect and fault.healed_ns is None:
        figures["healed_s"] = Cell("not yet")
    texts = (fault.kind, fault.victims, observed(fault))
    return [Cell(f"{at_s:.1f}\u00a0s", at_s), *map(Cell, texts), *(figures[name] for name in _FAULT_FIGURES)]


def is_pending(fault: FaultRecord) -> bool:
    """Whether the fault has been requested, and it is not yet known whether it takes effect."""
    return fault.effect_ns is None and fault.healed_ns is None and not fault.error


def observed(fault: FaultRecord) -> str:
    if fault.took_effect:
        return fault.observed
    return "in progress" if is_pending(fault) else f"did not take effect: {fault.error or fault.observed}"


def figures_of(
    fault: FaultRecord, outage: dict[str, str], recovery: RecoveryTime | None = None
) -> dict[str, float | None]:
    """Seconds from the injection: what the supervisor timed, and what the history showed once the run was over."""
    found: dict[str, float | None] = {"recovery_s": recovery_of_fault(fault, recovery).after_s}
    for name in ("detection_s", "new_leader_s", "first_ack_s", "back_to_baseline_s"):
        found[name] = fault.figures.get(name)
        if found[name] is None:
            with contextlib.suppress(ValueError):
                found[name] = float(outage.get(name) or "")
    injected_ns = fault.effect_ns or fault.requested_ns
    lasted_s = (fault.healed_ns - injected_ns) / 1e9 if fault.took_effect and fault.healed_ns is not None else 0.0
    # What was over at once, such as a mark without a length or a reset of connections, had nothing to heal.
    found["healed_s"] = lasted_s if lasted_s >= _SHORTEST_SHOWN_S else None
    return found


def bounds_of(fault: FaultRecord, outage: dict[str, str]) -> dict[str, str]:
    """`≤ ` by name of those figures that are only known by whole seconds."""
    names = (name for name in ("detection_s", "back_to_baseline_s") if fault.figures.get(name) is None)
    return {name: bound for name in names if (bound := bound_of(name, outage.get("source")))}


def outages_by_fault(run: RunDirectory) -> dict[int, dict[str, str]]:
    """Return the rows of outages.csv by the id of their fault; {} before the run has been judged."""
    try:
        with run.file(OUTAGES_CSV).open(encoding="utf-8", newline="") as file:
            return {int(row["id"]): row for row in csv.DictReader(file)}
    except OSError, ValueError, KeyError, TypeError:
        return {}
