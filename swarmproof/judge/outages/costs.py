"""outages.csv: what each fault cost the clients, and min / median / max over the faults of a run.

The outages and recovery times are those of `swarmproof.judge.outages.impact`. The other figures are measured on the
combined timeline of the target's clients, until they have recovered or the next fault comes. An unknown figure is an
empty cell.
"""

import statistics
import sys
from collections.abc import Iterable, Sequence
from functools import cache, partial
from typing import Any, NamedTuple

import numpy as np

from swarmproof.core.labels import label_columns
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages import figures
from swarmproof.judge.outages.affected import Clients
from swarmproof.judge.outages.charts import PERIODS, periods_cell
from swarmproof.judge.outages.deadline import recovery_deadline
from swarmproof.judge.outages.detection import Impact
from swarmproof.judge.outages.figures import BACK_FACTOR, DELAYED_US, since_s, writes_resumed_ns
from swarmproof.judge.outages.history import UserHistory
from swarmproof.judge.outages.impact import find_outages
from swarmproof.judge.outages.marks.moving import with_marks_moved
from swarmproof.judge.outages.recovery import HISTORY, SECONDS, WORDS, bound_of
from swarmproof.judge.outages.recovery_times import attributed_from, for_clients
from swarmproof.judge.outages.request_timeline import Timeline
from swarmproof.judge.outages.subjects import Requests
from swarmproof.records.derived.spikes import can_have_spikes, with_spikes
from swarmproof.records.measurements.bursts import GAP_NS
from swarmproof.records.measurements.during import periods_of
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.latency.loader import LatencyLoader
from swarmproof.records.plain_text import write_csv
from swarmproof.records.run.faults import FaultRecord, append_fault, read_faults
from swarmproof.records.run.run_info import RunInfo, Spread, read_run_info
from swarmproof.records.run_directory import OUTAGES_CSV, RunDirectory, RunDirectoryError

COLUMNS = (
    "id",
    "kind",
    "chosen",
    "elapsed_s",
    "took_effect",
    "detection_s",
    "new_leader_s",
    "first_ack_s",
    "back_to_baseline_s",
    "worst_client_gap_s",
    "worst_key_gap_s",
    "failed",
    "unknown",
    "delayed",
    "lost_operations",
    "p50_before_us",
    "p99_before_us",
    "p50_during_us",
    "p99_during_us",
    "p50_after_us",
    "p99_after_us",
    "healed_after_s",
    "source",
    "recovery_s",
    "not_recovered",
    "outage_s",
    PERIODS,
    "outage_at_least_s",
    "recovery_at_least_s",
)
SUMMED_UP = tuple(WORDS)
_FROM_THE_RECORD = ("new_leader_s", "first_ack_s", "outage_s", "outage_at_least_s", "recovery_at_least_s")


class MeasuredFaults(NamedTuple):
    """The faults and scheduled spikes of a run with their recovery times, and the rows of outages.csv."""

    faults: list[FaultRecord]
    rows: list[dict[str, Any]]


def write_outages(run: RunDirectory, *, loader: LatencyLoader | None = None) -> dict[str, dict[str, float]]:
    """Write outages.csv, and add the users' recovery times to faults.jsonl. A second call writes the same figures.

    Return {"first_ack_s": {"min", "median", "max", "count"}, ...}, or {} if no fault took effect.
    Errors: HistoryError; RunDirectoryError when the latencies are damaged.
    """
    facts = _facts_of(run)
    faults, rows = measure_outages(run, read_faults(run), facts, loader or LatencyLoader())
    if not rows:
        return {}
    for fault in faults:
        if fault.took_effect:
            append_fault(run, fault)
    labels = label_columns(RunInfo.from_json(facts).labels)
    with run.file(OUTAGES_CSV).open("w", newline="", encoding="utf-8") as file:
        write_csv(file, [[*COLUMNS, *labels], *([*map(row.get, COLUMNS), *labels.values()] for row in rows)])
    return summary_of(rows)


def measure_outages(
    run: RunDirectory, faults: list[FaultRecord], facts: dict[str, Any], loader: LatencyLoader
) -> MeasuredFaults:
    """Measure what `write_outages` stores. It adds the figures to these records, and raises the same errors."""
    info = RunInfo.from_json(facts)
    if not (any(fault.took_effect for fault in faults) or can_have_spikes(info.load)):  # avoids loading the latencies
        return MeasuredFaults(faults, [])
    latency = loader.load(run)
    faults = with_marks_moved(faults, Requests(latency, info))
    faults = with_spikes(faults, info.load, latency, recovery_deadline(info).within_s)
    if not any(fault.took_effect for fault in faults):
        return MeasuredFaults(faults, [])
    history = UserHistory.read(run)
    impacts = find_outages(Requests(latency, info), faults, history).impacts
    clients = Clients(facts, latency.operations())
    direct = [for_clients(impact, clients) for impact in impacts]
    costs, rows = CostRows(facts, history, latency), []
    for place, (impact, caused) in enumerate(zip(impacts, attributed_from(impacts, direct), strict=True)):
        fault, of_clients = impact.fault, direct[place]
        if "first_ack_s" in fault.figures and "recovery_s" not in fault.figures:  # older runs have no `probe_ack_s`
            fault.figures.setdefault("probe_ack_s", fault.figures["first_ack_s"])
        is_unused = clients.misses(fault)
        _record_times(impact, caused, None if is_unused else _first_ack_s(of_clients, history), is_unused=is_unused)
        later = [other.fault for other in impacts[place + 1 :]]
        rows.append(costs.of(fault, later, of_clients) | {PERIODS: periods_cell(impact.downtime)})
    return MeasuredFaults(faults, rows)


def _record_times(impact: Impact, caused: Impact, first_ack_s: float | None, *, is_unused: bool) -> None:
    """Replace the users' times in the record of a fault. `caused` is the part of its impact that it is blamed for."""
    fault = impact.fault
    times_s = {
        "outage_s": (impact.outage_s or None) if is_unused else impact.outage_s,
        "first_ack_s": first_ack_s,
        "recovery_s": caused.recovery_s,
    }
    if times_s["outage_s"] is not None or impact.unrecovered:
        times_s["outage_at_least_s"] = impact.outage_at_least_s
    if times_s["recovery_s"] is not None or caused.unrecovered or caused.still_slow:
        times_s["recovery_at_least_s"] = caused.recovery_at_least_s
    fault.figures = {name: value for name, value in fault.figures.items() if name not in times_s}
    fault.figures |= {name: value for name, value in times_s.items() if value is not None}
    fault.not_recovered = list(dict.fromkeys([*caused.unrecovered, *caused.still_slow]))


def _first_ack_s(impact: Impact, history: UserHistory) -> float | None:
    """Return the time from a fault until the users' writes were acknowledged again, if the history shows it."""
    fault, figures = impact.fault, impact.fault.figures
    if figures.get("probe_ack_s") is not None:
        until_ns = gap_begins_by_ns(fault)
    elif impact.recovery_s and any(map(history.covers, impact.outages)):
        # No probe ran. A command takes effect at an unknown moment, so the whole outage is searched,
        # but a gap that begins after the election is a second outage.
        within_s = min(impact.recovery_s, figures.get("new_leader_s") or impact.recovery_s)
        until_ns = fault.requested_ns + int(within_s * NS_PER_S)
    else:
        return None
    return since_s(fault.requested_ns, writes_resumed_ns(history, fault.requested_ns, until_ns))


def gap_begins_by_ns(fault: FaultRecord) -> int:
    """Return the latest time at which a reply can arrive that was sent before the fault took effect."""
    exited_ns = fault.requested_ns + int((fault.figures.get("exit_s") or 0) * NS_PER_S)
    return max(fault.effect_ns or 0, exited_ns) + GAP_NS


def _facts_of(run: RunDirectory) -> dict[str, Any]:
    try:
        return read_run_info(run).to_json()
    except RunDirectoryError:
        return {}


class _Window(NamedTuple):
    """The time whose requests are charged to a fault."""

    begin_ns: int
    end_ns: int
    #: When the next fault hit some of the same clients.
    next_ns: int | None


class CostRows:
    """Makes the rows of outages.csv from a run's run.json, history and latencies. Ask for the faults in order."""

    def __init__(self, facts: dict[str, Any], history: UserHistory, latency: LatencyStore) -> None:
        load = RunInfo.from_json(facts).load
        self._load_end_ns, self._is_open_load = load.end_ns, load.is_open or bool(load.rate_groups)
        self._history, self._latency = history.key_value_part(), latency
        self._clients = Clients(facts, latency.operations())
        end_s = (latency.newest_second() or 0) + 1 if load.end_ns is None else load.end_ns / NS_PER_S
        self._timeline = cache(partial(Timeline, latency, end_s=end_s))
        self._charged = np.zeros(len(self._history.rows) if self._history else 0, np.bool_)
        # By request name: when the latest fault so far was over.
        self._over_ns: dict[str, int] = {}

    def of(self, fault: FaultRecord, later: Sequence[FaultRecord] = (), direct: Impact | None = None) -> dict[str, Any]:
        """Return the row of one fault, with None for what cannot be known. `later` are the faults after it, by time.

        Requests are counted until the target's clients recovered: as in their `direct` impact, else as in the record.
        """
        recovery_s = direct.recovery_s if direct else fault.figures.get("recovery_s")
        has_recovered = not (direct.unrecovered or direct.still_slow if direct else fault.not_recovered)
        names, in_history = self._clients.affected_by(fault)
        history = self._history if in_history else None
        window = self._window(fault, later, (recovery_s or 0) if has_recovered else None)
        found = self._figures(self._timeline(names), history, window)
        phases = self._phases(fault, window, found.get("back_to_baseline_s"))
        if not has_recovered or (recovery_s == 0 and not _was_slower(phases)):
            found.pop("back_to_baseline_s", None)  # it never came back, or never left
        return {
            "id": fault.id,
            "kind": fault.kind,
            "chosen": fault.chosen,
            "elapsed_s": fault.elapsed_s,
            "took_effect": fault.took_effect,
            **{name: fault.figures.get(name) for name in _FROM_THE_RECORD},
            "healed_after_s": since_s(fault.requested_ns, fault.healed_ns),
            "source": (HISTORY if history else SECONDS) if found else "",
            **found,
            **phases,
            "recovery_s": fault.figures.get("recovery_s") if found else fault.figures.get("recovery_s") or None,
            "not_recovered": len(fault.not_recovered) if found or fault.not_recovered else None,
        }

    def _window(self, fault: FaultRecord, later: Sequence[FaultRecord], recovery_s: float | None) -> _Window:
        """Without a `recovery_s`, the clients never recovered."""
        begin_ns, last_ns = fault.requested_ns, int(self._latency.span().end_s * NS_PER_S)
        end_ns = max(last_ns, begin_ns) if recovery_s is None else self._window_end_ns(fault, recovery_s)
        names = set(self._clients.affected_by(fault).operations)
        rivals = (one for one in later if not names or names & set(self._clients.affected_by(one).operations))
        next_ns = next((one.requested_ns for one in rivals), None)
        return _Window(begin_ns, end_ns if next_ns is None else min(end_ns, next_ns), next_ns)

    def _figures(self, line: Timeline, history: UserHistory | None, window: _Window) -> dict[str, Any]:
        if not history:
            return figures.figures(line, *window)
        last_ns = self._load_end_ns or sys.maxsize
        found = figures.exact_figures(history, window.begin_ns, window.end_ns, last_ns, self._charged)
        if found and self._is_open_load:  # a history lacks the wait between being due and being sent
            found["delayed"] = max(found["delayed"], figures.delayed_at_least(line, *window))
        return found

    def _phases(self, fault: FaultRecord, window: _Window, back_s: float | None) -> dict[str, int | None]:
        """Return the percentiles around a fault, and keep its end for the next. All was normal after `back_s`."""
        names, (begin_ns, end_ns, next_ns) = self._clients.affected_by(fault).operations, window
        over_ns = begin_ns + round(back_s * NS_PER_S) - 1 if back_s is not None else end_ns
        previous_ns = max((self._over_ns[name] for name in names if name in self._over_ns), default=None)
        self._over_ns |= dict.fromkeys(names, over_ns)
        # A fault that was not healed is measured until the clients were back to normal.
        period = next(iter(periods_of([fault], 0)), None) if fault.healed_ns is not None else None
        line = self._timeline(names)
        return figures.percentiles(line, begin_ns, max(over_ns, begin_ns), previous_ns, next_ns, period=period)

    def _window_end_ns(self, fault: FaultRecord, recovery_s: float) -> int:
        """Return the time of the first acknowledged write, else of the heal or the load's end; not before recovery."""
        # A recovery at the very end of a second must not reach into the next one.
        recovered_ns = fault.requested_ns + int(max(recovery_s - 1e-4, 0) * NS_PER_S)
        first_ack_s = fault.figures.get("first_ack_s")
        if first_ack_s is not None:
            return max(fault.requested_ns + int(first_ack_s * NS_PER_S), recovered_ns)
        ends_ns = [end_ns for end_ns in (fault.healed_ns, self._load_end_ns) if end_ns is not None]
        return max(min(ends_ns, default=recovered_ns), recovered_ns)


def _was_slower(phases: dict[str, int | None]) -> bool:
    """Whether the median rose, or the p99 rose to a delay. A p99 of milliseconds doubles by chance."""
    if phases["p50_before_us"] is None:  # as right after another fault
        return False
    p50, p99 = (BACK_FACTOR * (phases[f"{name}_before_us"] or 0) for name in ("p50", "p99"))
    return (phases["p50_during_us"] or 0) > p50 or (phases["p99_during_us"] or 0) > max(p99, DELAYED_US)


def summary_of(rows: Iterable[dict[str, Any]]) -> dict[str, dict[str, float]]:
    """Return `min`, `median`, `max` and `count` of each figure over the rows of outages.csv that have it.

    `whole_seconds` is the number of those values that are only bounds, because there was no history.
    """
    rows = list(rows)
    found: dict[str, dict[str, float]] = {}
    for name in SUMMED_UP:
        values = [float(row[name]) for row in rows if row.get(name) is not None]
        if values:
            rounded = sum(row.get(name) is not None and bool(bound_of(name, row.get("source"))) for row in rows)
            median = round(statistics.median(values), 4)
            found[name] = Spread(
                min=min(values), median=median, max=max(values), count=len(values), whole_seconds=rounded or None
            ).to_json()
    return found
