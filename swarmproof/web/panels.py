"""The contents of our tabs in Locust's page, and the list of faults above its charts. page.tabs.js shows them."""

import time
from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final

from swarmproof.judge.answers import Value
from swarmproof.report.pages.locust_tables import DASH, Cell, Table, fault_table, percentile_tables
from swarmproof.targets.runtime.control import ControlError
from swarmproof.web.live_answers import answer_lines
from swarmproof.web.live_run import LiveRun
from swarmproof.web.live_verdict import standing, verdict_class, why_no_run
from swarmproof.web.tabs import FAULTS, PERCENTILES, VERDICT

#: The list above the charts has only the newest faults.
MAX_CHART_FAULTS: Final = 8

_ANSWER_BADGES: Final[dict[str, str]] = {
    Value.YES: "good",
    "yes, but": "doubtful",
    Value.NO: "bad",
    Value.UNKNOWN: "doubtful",
}
_NOT_APPLICABLE: Final = "not applicable"


def percentiles_panel(live: LiveRun) -> list[Table]:
    if not (tables := percentile_tables(live.store.measured())):
        reason = "no operation has completed yet" if live.run else why_no_run(live)
        return [Table("response", "Response times", note=_sentence(reason))]
    response, service = tables
    return [replace(response, note=f"{response.note} {_sentence(live.reset_note)}".strip()), service]


def faults_panel(live: LiveRun) -> list[Table]:
    """Return the faults, and below them the state of the servers."""
    faults = fault_table(
        live.faults(), live.outages(), lambda one: live.elapsed_s(one.effect_ns or one.requested_ns), live.recovery()
    )
    if not faults.rows:
        planned = _planned(live)
        coming = f" Planned: {'; '.join(planned)}." if planned else ""
        faults = replace(faults, note=f"No fault has been injected.{coming}")
    status = live.status()
    columns = ("Name", "Kind", "Role", "Term", "State", "PID", "Address")
    rows = [[_node_cell(node.get(column.lower())) for column in columns] for node in status.nodes]
    leaderless = (f"{cluster} has no leader." for cluster in status.clusters if not status.leader(cluster))
    note = _sentence(status.reason) or " ".join(leaderless)
    servers = Table("nodes", "Nodes", columns, rows, note).without_empty_columns()
    return [faults, servers] if rows or note else [faults]


def _planned(live: LiveRun) -> list[str]:
    try:
        return live.planned_faults(live.info().load.run_time_s) if live.is_loading else []
    except ControlError:  # the note of the nodes says that the supervisor is not responding
        return []


def verdict_panel(live: LiveRun) -> list[Table]:
    """Return the verdict, or why there is none yet, with the answers, and below them each check."""
    now = standing(live)
    rows = [[Cell("Verdict"), Cell(now.verdict.upper(), badge=now.colour), Cell(now.summary)]]
    for line in answer_lines(live, now):
        badge = _ANSWER_BADGES.get(line.value, "plain") if line.value else ""
        rows.append([Cell(line.title), Cell(line.value, badge=badge), Cell(line.text)])
    if now.counterexample:
        rows.append([Cell("Counterexample"), Cell(""), Cell(str(now.counterexample.get("sentence", "")))])
    verdict = Table("verdict", "Verdict", ("Question", "Answer", "Reason"), rows, is_sortable=False)
    checks = [
        [Cell(name), Cell(result, badge=verdict_class(result)), Cell(reason)]
        for name, result, reason in now.checks
        if result != _NOT_APPLICABLE
    ]
    others = ", ".join(name for name, result, _ in now.checks if result == _NOT_APPLICABLE)
    note = f"Not applicable: {others}." if others else ""
    return (
        [verdict, Table("checks", "Checks", ("Check", "Result", "Reason"), checks, note)] if now.checks else [verdict]
    )


#: Key of a tab -> its tables.
PANELS: Final[dict[str, Callable[[LiveRun], list[Table]]]] = {
    PERCENTILES: percentiles_panel,
    FAULTS: faults_panel,
    VERDICT: verdict_panel,
}


def chart_faults(live: LiveRun) -> dict[str, Any]:
    """Return the newest faults with their age. Locust's charts use the browser's clock, which may differ from ours."""
    faults, now_ns = [fault for fault in live.faults() if fault.took_effect], time.monotonic_ns()
    newest = []
    for fault in faults[-MAX_CHART_FAULTS:]:
        at_ns = fault.effect_ns or fault.requested_ns
        newest.append({"key": str(at_ns), "what": f"{fault.kind} {fault.victims}", "age_s": (now_ns - at_ns) / 1e9})
    return {"faults": newest, "earlier": len(faults) - len(newest)}


def _node_cell(value: object) -> Cell:
    return Cell(str(value), value) if isinstance(value, int) else Cell(str(value or DASH))


def _sentence(text: str) -> str:
    return f"{text[0].upper()}{text[1:]}." if text else ""
