"""The data of the timeline on the report's first screen. Times are seconds since the start of the load."""

from collections import Counter, defaultdict
from collections.abc import Sequence
from itertools import pairwise
from typing import Any, Final

from swarmproof.core.intervals import joined
from swarmproof.judge.outages.charts import beside_stalls, stall_bands
from swarmproof.judge.verdict import INVALID
from swarmproof.records.run.faults import FaultRecord, are_all_spikes
from swarmproof.records.run.phases import BASELINE, WORDS, Phase
from swarmproof.report.contents import Contents
from swarmproof.report.failures import cut
from swarmproof.report.ledgers import VIOLATION_LABELS
from swarmproof.report.numbers import count
from swarmproof.report.pages.missed_limits import missed_limits
from swarmproof.report.pages.outage_section import unplanned_outages
from swarmproof.report.pages.series import arrivals, fault_bands, leader_ribbon, served_series, time_series, zero_of
from swarmproof.report.stored_verdict import StoredVerdict, WriteMark
from swarmproof.report.topics.breakdown import stage_levels
from swarmproof.report.topics.deploys import side_by_side_bands

_LOST: Final = "lost writes"
_WRONG: Final = "wrong data"
#: The kinds of violation in which an acknowledged write, edit or deletion is gone.
_LOSSES: Final = ("lost", "lost_edits", "came_back")
_REF_CHARS: Final = 48
_SPIKE_WORDS: Final = {f"{when} spike": (f"{when} the spike", when) for when in ("before", "during", "after")}


def run_timeline(contents: Contents) -> dict[str, Any]:
    """Return what timeline.js draws. `range` is None if there is nothing."""
    faults, writes, series = fault_bands(contents), write_lanes(contents.stored), time_series(contents)
    phases = [
        (phase.name, contents.elapsed_s(phase.begin_ns), contents.elapsed_s(phase.end_ns))
        for recorded in contents.info.phases
        for phase in _shown_phases(recorded, contents.faults)
    ]
    outages = [(outage.from_s, outage.to_s) for outage in unplanned_outages(contents)]
    outages += [period for fault in faults for period in fault["outages"]]
    stalls = stall_bands(contents.latency, zero_of(contents))
    times_s = [fault["from"] for fault in faults] + [mark["at_s"] for lane in writes for mark in lane["marks"]]
    times_s += [contents.elapsed_s(phase.end_ns) for phase in contents.info.phases]
    times_s += [_load_end_s(contents, series)] if series else [fault["to"] for fault in faults]
    return {
        "range": _range(times_s) if times_s else None,
        "clock": contents.info.zero_time,
        "phases": [
            {"name": name, "labels": (WORDS | _SPIKE_WORDS).get(name, [name]), "from": begin_s, "to": end_s}
            for name, begin_s, end_s in phases
        ],
        "stages": _stages(contents),
        "limits": missed_limits(contents),
        "leaders": leader_ribbon(contents),
        "faults": faults,
        "side_by_side": side_by_side_bands(contents),
        "outages": [] if _only_slowed_by_spikes(contents) else beside_stalls(joined(outages), stalls),
        "stalls": stalls,
        "writes": writes,
        "series": series,
        "served": served_series(contents),
        "arrivals": arrivals(contents),
        "rate_counts": contents.info.load.rate_counts,
    }


def _only_slowed_by_spikes(contents: Contents) -> bool:
    """The chart of the response times shows that. Bands in the lane of failures would contradict the result."""
    total = contents.latency.summary()
    return are_all_spikes(contents.faults) and not (total.failed or total.unknown)


def _stages(contents: Contents) -> list[dict[str, Any]]:
    return [
        {"schedule": row.schedule, "from": row.step.begin_s, "to": row.step.end_s, "labels": stage_levels(row)}
        for row in contents.breakdown.stages
    ]


def _shown_phases(phase: Phase, faults: Sequence[FaultRecord]) -> list[Phase]:
    """A baseline ends at the first fault, and is divided at scheduled spikes. The supervisor may know of neither."""
    if phase.name != BASELINE:
        return [phase]
    spikes = [fault for fault in faults if fault.is_scheduled_load and fault.requested_ns < phase.end_ns]
    if not spikes:
        first_ns = min((fault.requested_ns for fault in faults), default=phase.begin_ns)
        return [phase | Phase(end_ns=min(first_ns, phase.end_ns))] if first_ns > phase.begin_ns else []
    over_ns = min(spikes[-1].healed_ns or phase.end_ns, phase.end_ns)
    periods = zip(_SPIKE_WORDS, pairwise((phase.begin_ns, spikes[0].requested_ns, over_ns, phase.end_ns)), strict=True)
    return [Phase(name=name, begin_ns=begin_ns, end_ns=end_ns) for name, (begin_ns, end_ns) in periods]


def _range(times_s: list[float]) -> tuple[float, float]:
    """A time long before the load, as in a damaged record, must not squeeze the rest."""
    end_s = max(1.0, *times_s)
    return min([0.0, *(at_s for at_s in times_s if at_s > -end_s)]), end_s


def _load_end_s(contents: Contents, series: dict[str, dict[str, list[float | None]]]) -> float:
    """Return the end of the load, or the last point if all its requests ended after that."""
    end_s = contents.latency.span().end_s - zero_of(contents)
    middles_s = [at_s or 0.0 for at_s in next(iter(series.values()))["t"][-2:]]
    return end_s if end_s > sum(middles_s) / len(middles_s) else middles_s[-1]


def write_lanes(verdict: StoredVerdict) -> list[dict[str, Any]]:
    """Return a lane for the lost writes and one for the other violations, if a check has proved any."""
    marks: dict[str, list[dict[str, Any]]] = defaultdict(list)
    totals: dict[str, Counter[str]] = {_LOST: Counter(), _WRONG: Counter()}
    for check in verdict.checks:
        if check.verdict != INVALID:
            continue
        for mark in check.facts.marks:
            lane, label = _LOST if mark.kind in _LOSSES else _WRONG, VIOLATION_LABELS.get(mark.kind, mark.kind)
            totals[lane][label] += mark.count
            marks[lane].append(_mark(mark, f"{check.ledger.ledger or check.name}, {label}"))
        # A sum does not show which writes it lacks, and releases up to 0.2.0 marked only those of ledgers.
        if check.facts.lost_writes and not check.facts.marks:
            totals[_LOST]["lost at unknown times"] += check.facts.lost_writes
    return [
        {
            "name": lane,
            "label": ", ".join(f"{count(number)} {label}" for label, number in by_label.items()),
            "marks": sorted(marks[lane], key=lambda mark: mark["at_s"]),
        }
        for lane, by_label in totals.items()
        if by_label
    ]


def _mark(mark: WriteMark, title: str) -> dict[str, Any]:
    event, at_s = ("sent", mark.at_s) if mark.acknowledged_s is None else ("acknowledged", mark.acknowledged_s)
    more = f" and {count(mark.count - 1)} more" if mark.count > 1 else ""
    return {"at_s": at_s, "lines": [title, cut(mark.ref, _REF_CHARS) + more, f"{event} at {at_s:.3f} s"]}
