"""Our tabs as the rows of `extended_stats` in `/stats/requests`, for scripts, percentiles.csv and custom web UIs.

Locust's default page shows the tables of `panels` instead. A page turns the keys of columns and rows into camel case
and sorts rows by a column `name` if they have one; the keys here are plain words, so that neither changes anything.
"""

from typing import Any, Final

from swarmproof.core.yielding import interruptible
from swarmproof.records.measurements.latency import Summary
from swarmproof.records.run.faults import FaultRecord
from swarmproof.report.pages.locust_tables import bounds_of, figures_of, observed
from swarmproof.web.live_answers import answer_lines
from swarmproof.web.live_run import LiveRun
from swarmproof.web.live_verdict import standing, why_no_run

Row = dict[str, Any]

PERCENTILES: Final = "swarmproof-percentiles"
FAULTS: Final = "swarmproof-faults"
VERDICT: Final = "swarmproof-verdict"

TABS: Final = [
    {"title": "Percentiles", "key": PERCENTILES},
    {"title": "Faults", "key": FAULTS},
    {"title": "Verdict", "key": VERDICT},
]

#: Tab -> key of a column -> its title.
COLUMNS: Final[dict[str, dict[str, str]]] = {
    PERCENTILES: {
        "operation": "Operation",
        "time": "Time",
        "count": "# ended",
        "failed": "# failed",
        "unknown": "# unknown",
        "rate": "Rate/s",
        "mid": "p50 (µs)",
        "ninety": "p90 (µs)",
        "ninetyfive": "p95 (µs)",
        "ninetynine": "p99 (µs)",
        "threenines": "p99.9 (µs)",
        "fournines": "p99.99 (µs)",
        "max": "Max (µs)",
    },
    FAULTS: {
        "at": "At",
        "what": "Kind",
        "target": "Target",
        "seen": "Observed",
        "detection": "Detected after",
        "leader": "New leader after",
        "ack": "First write after",
        "baseline": "Back to baseline after",
        "healed": "Healed after",
    },
    VERDICT: {"check": "Check", "says": "Result", "because": "Reason"},
}

TABLES: Final = [
    {"key": key, "structure": [{"key": column, "title": title} for column, title in columns.items()]}
    for key, columns in COLUMNS.items()
]


def extended_stats(live: LiveRun) -> list[dict[str, Any]]:
    """The rows of all tabs, as Locust's page wants them in `extended_stats`. Never empty: a reason instead."""
    notes = [dict.fromkeys(COLUMNS[PERCENTILES], "") | {"operation": live.reset_note}] if live.reset_note else []
    return [
        {"key": PERCENTILES, "data": percentile_rows(live) + notes},
        {"key": FAULTS, "data": fault_rows(live)},
        {"key": VERDICT, "data": verdict_rows(live)},
    ]


def _time(summary: Summary, time_us: float) -> int | str:
    return "–" if summary.is_untimed else round(time_us)


def percentile_rows(live: LiveRun) -> list[Row]:
    """Response and service time of each operation, in microseconds."""
    rows = [
        {
            "operation": summary.operation,
            "time": kind,
            "count": summary.count,
            "failed": summary.failed,
            "unknown": summary.unknown,
            "rate": round(summary.rate, 1),
            "mid": _time(summary, summary.p50_us),
            "ninety": _time(summary, summary.p90_us),
            "ninetyfive": _time(summary, summary.p95_us),
            "ninetynine": _time(summary, summary.p99_us),
            "threenines": _time(summary, summary.p999_us),
            "fournines": _time(summary, summary.p9999_us),
            "max": _time(summary, summary.max_us),
        }
        for kind, summary in interruptible(live.summaries())
    ]
    reason = "no operation has completed yet" if live.run else why_no_run(live)
    return rows or [dict.fromkeys(COLUMNS[PERCENTILES], "") | {"operation": reason}]


def fault_rows(live: LiveRun) -> list[Row]:
    """First the faults, the newest first, then who leads and how each process is."""
    status = live.status()
    rows = [
        {
            "at": "now",
            "what": str(row.get("kind", "")),
            "target": str(row.get("name", "")),
            "seen": _node(row),
        }
        for row in status.nodes
    ]
    if not rows:
        rows.append({"at": "now", "what": "supervisor", "target": "", "seen": status.reason})
    for cluster in reversed(status.clusters):
        found = status.leader(cluster)
        text = f"{found[0]} leads term {found[1]}" if found else f"{cluster} has no leader"
        rows.insert(0, {"at": "now", "what": "leader", "target": found[0] if found else "", "seen": text})
    outages = live.outages()
    faults = [_fault(live, fault, outages.get(fault.id, {})) for fault in interruptible(reversed(live.faults()))]
    rows[:0] = faults or [{"what": "no fault injected yet"}]
    empty = dict.fromkeys(COLUMNS[FAULTS], "")
    return [empty | row for row in rows]


def verdict_rows(live: LiveRun) -> list[Row]:
    """The verdict (or why there is none yet), the answers, each check, and the counterexample's operations."""
    now = standing(live)
    rows = [{"check": "VERDICT", "says": now.verdict.upper(), "because": now.summary}]
    rows += [{"check": line.title, "says": line.value, "because": line.text} for line in answer_lines(live, now)]
    rows += [{"check": name, "says": says, "because": because} for name, says, because in now.checks]
    if now.counterexample:
        rows.append({"check": "counterexample", "says": "", "because": str(now.counterexample.get("sentence", ""))})
    return rows


def _fault(live: LiveRun, fault: FaultRecord, outage: dict[str, str]) -> Row:
    figures, bounds = figures_of(fault, outage), bounds_of(fault, outage)
    return {
        "at": _seconds(live.elapsed_s(fault.effect_ns or fault.requested_ns)),
        "what": fault.kind,
        "target": fault.victims,
        "seen": observed(fault),
        "detection": _seconds(figures["detection_s"], bounds.get("detection_s", "")),
        "leader": _seconds(figures["new_leader_s"]),
        "ack": _seconds(figures["first_ack_s"]),
        "baseline": _seconds(figures["back_to_baseline_s"], bounds.get("back_to_baseline_s", "")),
        "healed": "not yet" if fault.took_effect and fault.healed_ns is None else _seconds(figures["healed_s"]),
    }


def _node(row: dict[str, Any]) -> str:
    role = f"{row['role']} in term {row['term']}, " if row.get("role") else ""
    pid = f" (pid {row['pid']})" if row.get("pid") else ""
    return f"{role}{row.get('state', '')}{pid} at {row.get('address', '')}"


def _seconds(figure: float | None, bound: str = "") -> str:
    text = "" if figure is None else f"{bound}{figure:.2f} s"
    return text.replace(" ", "\u00a0")  # a narrow column must not part them
