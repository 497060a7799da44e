"""What the page at /swarmproof draws, as plain data: times in seconds from the start of the load, latencies in ms.

The page has no chart library, because a busy process serves it and plotly has 4.8 MB.
"""

from typing import Any, Final

from swarmproof.core.yielding import interruptible
from swarmproof.judge.outages.charts import PERIODS, beside_stalls, outage_bands, stall_bands
from swarmproof.judge.outages.periods import Period
from swarmproof.judge.outages.recovery import RecoveryTime
from swarmproof.records.measurements.histogram import supports
from swarmproof.records.measurements.metrics import BUILT_IN
from swarmproof.records.measurements.violations import INFORMATIONAL
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run_directory import REPORT_HTML
from swarmproof.report.failures import failure_rows
from swarmproof.report.pages.locust_tables import bounds_of, figures_of, is_pending
from swarmproof.report.topics.generator import backlog_text
from swarmproof.report.topics.metrics import left_out, metric_table, selected
from swarmproof.report.topics.services import service_series
from swarmproof.web.counts import notes, period_text
from swarmproof.web.live_answers import answer_lines
from swarmproof.web.live_run import LiveRun
from swarmproof.web.live_verdict import standing, verdict_class

#: The chart marks at most so many violations; the table counts all.
MAX_MARKS: Final = 200


def view(live: LiveRun, now_ns: int) -> dict[str, Any]:
    """Return everything that the page shows at the monotonic time `now_ns`."""
    status = live.status()
    now = standing(live)
    counts, examples = live.violations()
    until_s = live.known_until_s(now_ns) if live.is_loading else None
    zero_s = live.start_ns / 1e9
    unplanned = live.charts.unplanned_outages(live.faults(), live.facts(), until_s)
    stalls = stall_bands(live.store, zero_s)
    return {
        "state": live.state,
        "is_starting": live.is_starting,
        "is_loading": live.is_loading,
        "is_judging": live.is_judging,
        "phase": live.phase(),
        "now": round(live.elapsed_s(now_ns if live.is_loading else live.end_ns or now_ns), 1) if live.start_ns else 0,
        "clock": live.info().load.start_time if live.start_ns else None,
        "run": live.run.path.name if live.run else "",
        "title": live.info().title,
        "problem": live.problem,
        "users": live.users,
        "backlog": backlog_text(lines[-1]) if live.is_loading and (lines := live.progress()) else "",
        "notes": notes(live),
        "period": period_text(live),
        "total": _total(live),
        "rate": round(live.rate(now_ns), 1),
        "offered": f"{load.rate} {load.rate_counts}/s" if (load := live.info().load).rate else "",
        "failures": (failures := _failures(live, now_ns)) or [],
        "is_counting_failures": failures is None,
        "examples_bytes": live.examples_bytes(),
        "series": _series(live, until_s),
        "faults": _faults(live, until_s, stalls),
        "unplanned": beside_stalls(
            ((round(begin - zero_s, 3), round(end - zero_s, 3)) for begin, end in unplanned), stalls
        ),
        "stalls": stalls,
        "leaders": [
            {
                "at": round(live.elapsed_s(change.at_ns), 2),
                "cluster": change.cluster,
                "name": change.leader,
                "term": change.term,
            }
            for change in interruptible(live.leaders())
        ],
        "violations": {
            "kinds": [
                [kind, operation, number, "plain" if kind in INFORMATIONAL else "bad"]
                for (kind, operation), number in sorted(counts.items())
            ],
            "marks": [
                {"at": round(live.elapsed_s(example.at_ns), 2), "kind": example.kind}
                for example in examples
                if example.kind not in INFORMATIONAL
            ][:MAX_MARKS],
        },
        "metrics": _metrics(live),
        "services": service_series(live.services()),
        "nodes": status.nodes,
        "leader": _leader(status.leader()),
        "clusters": [{"name": name, "leader": _leader(status.leader(name))} for name in status.clusters],
        "supervisor": {
            "available": status.reply is not None,
            "reason": status.reason,
            "links": bool((status.reply or {}).get("links")),
            "active": status.active,
        },
        "standing": {
            "verdict": now.verdict,
            "class": now.colour,
            "summary": now.summary,
            "answers": [line._asdict() for line in answer_lines(live, now)],
            "checks": [[name, says, because, verdict_class(says)] for name, says, because in now.checks],
            "counterexample": (now.counterexample or {}).get("sentence", ""),
        },
        "report": bool(live.run and live.run.file(REPORT_HTML).exists() and now.is_final),
    }


def _failures(live: LiveRun, now_ns: int) -> list[tuple[int, str, str]] | None:
    """Return None until they have been counted. Thousands of long messages take seconds to redact."""
    key = "failures", live.is_loading, live.is_judging  # the verdict must not appear beside an earlier count
    return live.charts.background.get(key, now_ns, lambda: failure_rows(live.failures()))


def _leader(found: tuple[str, int] | None) -> dict[str, Any] | None:
    return {"name": found[0], "term": found[1]} if found else None


def _metrics(live: LiveRun) -> dict[str, Any]:
    """Return the short table of the metrics so far, without the warm-up, and a note about what it lacks."""
    metrics = live.store.measured().metrics
    infos = selected(metrics, BUILT_IN)
    columns, rows = metric_table(infos)
    note = "; ".join(filter(None, [left_out(metrics, infos, BUILT_IN), *metrics.notes()]))
    return {"columns": columns, "rows": rows, "note": note}


def _total(live: LiveRun) -> dict[str, float | None]:
    total, timed = live.total(), live.store.measured().histogram().total
    dropped = next((line["dropped"] for line in interruptible(reversed(live.progress())) if "dropped" in line), 0)
    return {
        "count": total.count,
        "failed": total.failed,
        "unknown": total.unknown,
        "dropped": dropped,
        "p50": total.p50_us / 1000 if supports(timed, 50) else None,
        "p99": total.p99_us / 1000 if supports(timed, 99) else None,
    }


def _series(live: LiveRun, until_s: int | None) -> dict[str, Any]:
    """Return the columns of `Chart.series` for all requests, `dropped`, and the `width` of a point in seconds.

    While the load runs, the axis extends to `until_s`: a second in which nothing ended is an outage, not the end.
    """
    axis, series = live.charts.series(live.start_ns / 1e9, until_s)
    return {**series, "width": axis.step, "dropped": _dropped(live, axis)}


def _dropped(live: LiveRun, axis: range) -> list[float]:
    """Return the rate of an open load's arrivals that no user was free to issue, at each point of the axis."""
    rates = [0.0] * len(axis)
    before = 0
    for line in interruptible(live.progress()):
        count, at_ns = line.get("dropped"), line.get("at_ns")
        if not isinstance(count, int) or not isinstance(at_ns, int):
            continue
        place = (at_ns // 1_000_000_000 - 1 - axis.start) // axis.step
        if count > before and 0 <= place < len(rates):
            rates[place] += (count - before) / axis.step
        before = count
    return rates


def _faults(live: LiveRun, until_s: int | None, stalls: list[Period]) -> list[dict[str, Any]]:
    """Describe each fault. Its outages are those of outages.csv, or until that is written those found so far."""
    faults = live.faults()
    rows = live.outages() or live.charts.outage_rows(faults, live.facts(), until_s)
    recovery = live.recovery()
    return [_fault(live, fault, rows.get(fault.id, {PERIODS: ""}), stalls, recovery) for fault in interruptible(faults)]


def _fault(
    live: LiveRun, fault: FaultRecord, outage: dict[str, str], stalls: list[Period], recovery: RecoveryTime
) -> dict[str, Any]:
    begin = live.elapsed_s(fault.effect_ns or fault.requested_ns)
    figures = figures_of(fault, outage, recovery)
    bands = outage_bands(fault, outage, live.elapsed_s(fault.requested_ns), live.elapsed_s(live.end_ns))
    return {
        "id": fault.id,
        "kind": fault.kind,
        "target": fault.chosen or fault.target,
        "at": round(begin, 2),
        "until": round(live.elapsed_s(fault.healed_ns), 2) if fault.healed_ns is not None else None,
        "took_effect": fault.took_effect,
        "is_mark": fault.is_mark,
        "pending": is_pending(fault),
        "outages": beside_stalls(bands, stalls),
        "seen": fault.observed,
        "error": fault.error,
        "bounds": bounds_of(fault, outage),
        "figures": {name: None if figure is None else round(figure, 4) for name, figure in figures.items()},
    }
