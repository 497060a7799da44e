"""report.html: one page, whose first screen has the verdict, the answers, the timeline and the percentiles.

plotly.js (4.8 MB) is embedded from the installed package, so the interactive charts need no network.
"""

from collections.abc import Sequence
from functools import cache
from pathlib import Path
from typing import Any

lazy from plotly.offline import get_plotlyjs

from swarmproof.core.details import FURTHER_DOWN
from swarmproof.records.examples.logs import read_example_logs
from swarmproof.records.histories.resource_notes import RACE_KINDS, UNTRIED_RACE
from swarmproof.records.measurements.latency import RESPONSE, SERVICE, LatencyStore
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import Machine
from swarmproof.records.run_directory import REPORT_HTML, RunDirectory, write_atomically
from swarmproof.records.service.interruptions import InterruptionKind
from swarmproof.report.causes.slowest import slowest_view
from swarmproof.report.causes.split import split_of
from swarmproof.report.changes.cells import grid_of
from swarmproof.report.contents import Contents, start_time
from swarmproof.report.failures import failure_rows
from swarmproof.report.ledgers import delay_series, ledger_section
from swarmproof.report.numbers import count, some, utc_time
from swarmproof.report.pages.health_section import breaker_section, generator_section, targets_section
from swarmproof.report.pages.hop_map import hop_section
from swarmproof.report.pages.outage_section import faults_section
from swarmproof.report.pages.percentiles import first_percentiles
from swarmproof.report.pages.run_timeline import run_timeline
from swarmproof.report.pages.series import (
    percentile_curves,
    rate_series,
    zero_of,
)
from swarmproof.report.pages.timeline import timeline
from swarmproof.report.pages.transaction_cycle import transaction_cycle
from swarmproof.report.pages.violation_section import violation_sections
from swarmproof.report.reading import read_contents
from swarmproof.report.stored_verdict import Coverage, StoredObservation
from swarmproof.report.summary import QUESTIONS, summary_of
from swarmproof.report.templating import render
from swarmproof.report.text.lines import threshold_texts
from swarmproof.report.topics.breakdown import NO_CLASSES, class_table, stage_table
from swarmproof.report.topics.commands import repeat_command, repeat_notes
from swarmproof.report.topics.elections import election_table
from swarmproof.report.topics.ends import END_COLUMNS, end_rows
from swarmproof.report.topics.examples import examples_view, within_reach
from swarmproof.report.topics.generator import lateness_text
from swarmproof.report.topics.load_account import account_tables, user_series
from swarmproof.report.topics.metrics import metric_series, metric_table
from swarmproof.report.topics.queries import queries_view
from swarmproof.report.topics.races import RACE_COLUMNS, race_of, races_of
from swarmproof.report.topics.services import service_series, services_section
from swarmproof.report.topics.table import folding_text, names_with_total, percentile_table, sent_late, table_notes
from swarmproof.report.topics.whole_run import whole_run_grid
from swarmproof.report.wording import operation_line, operation_times
lazy from swarmproof.report.pages.key_history import key_history

_COLOURS = {"valid": "valid", "invalid": "invalid", "unknown": "unknown", "missed": "unknown"}
#: The titles of the remarks on the first screen. The others are folded among the checks.
_REMARKS = {
    "originals": "Original files",
    "problem": "Another problem",
    "cause": "Cause",
    "exit": "Exit code",
    "leftover": "Left behind",
    "reply": "Reply",
    "failed": "Failed requests",
    "redirect": "After a redirect",
    "script": "Error in the script",
}
_MOST_REMARKS = 2
#: No text of a user can contain it, because the page escapes every "<".
_PLOTLY_PLACE = "<plotly.js>"


def write_html(run: RunDirectory, contents: Contents | None = None) -> Path:
    """Write report.html into the run directory; gives its path. `contents`: of the run, if already read."""
    path = run.file(REPORT_HTML)
    write_atomically(path, *page_parts(contents or read_contents(run)))
    return path


def page_parts(contents: Contents) -> list[str]:
    """Return the page in parts. Inside the template, plotly.js would be copied five times."""
    before, place, after = _without_plotly(contents).partition(_PLOTLY_PLACE)
    return [before, plotly_script(), after] if place else [before]


def _without_plotly(contents: Contents) -> str:
    data = run_timeline(contents) | {"curves": percentile_curves(contents)}
    summary, verdict = summary_of(contents, FURTHER_DOWN), contents.stored
    if any(usage.points for usage in contents.services.values()):
        data["services"] = service_series(
            {contents.info.node_label(name): usage for name, usage in contents.services.items()}
        )
    if metrics := metric_series(contents.latency.metrics, zero_of(contents)):
        data["metrics"] = metrics
    if has_faults := contents.changes.has_faults:
        data["worst"] = next((row.name for row in contents.changes.rows if row.name in data["curves"]), None)
    if delays := delay_series(verdict):
        data["delays"] = delays
    hops = hop_section(contents, summary)
    if hops.series:
        data["hops"] = hops.series
    queries = queries_view(contents)
    if queries.charts:
        data["queries"] = queries.charts
    data["rates"] = rate_series(contents)
    data["users"] = user_series(contents, zero_of(contents))
    metric_columns, metric_rows = metric_table(contents.latency.metrics.all())
    remarks = [remark for remark in summary.remarks if remark.label in _REMARKS][:_MOST_REMARKS]
    grid = grid_of(contents.changes) if has_faults else whole_run_grid(contents.latency, contents.changes)
    notes, percentiles = _notes(contents), first_percentiles(contents, grid)
    lacks_names = has_faults and percentiles and percentiles.is_by_protocol
    command = reproduction(contents)
    return render(
        "run.html",
        contents=contents,
        started=_started(contents),
        load=_load(contents),
        summary=summary,
        questions=QUESTIONS,
        remarks=[(_REMARKS[label], text) for label, text in remarks],
        further_remarks=[text for label, text in summary.remarks if (label, text) not in remarks and text not in notes],
        notes=notes,
        percentiles=percentiles,
        table_notes=table_notes(contents.latency),
        limits=[text for _, text in threshold_texts(verdict.check("thresholds"))],
        result=contents.result,
        checks=[check for check in verdict.checks if not race_of(check)],
        colours=_COLOURS,
        examined=_examined,
        races=races_of(verdict),
        race_columns=RACE_COLUMNS,
        observations=[observation for observation in verdict.observations if not _is_in_races(observation)],
        counterexample=_counterexample(contents),
        ledgers=ledger_section(verdict),
        faults_section=faults_section(contents),
        elections=list(map(election_table, contents.elections)),
        services_section=services_section(contents),
        hop_section=hops.html,
        account=account_tables(contents),
        changes=grid,
        queries=queries,
        response_times=times_table(contents.latency, names_with_total(contents.latency) if lacks_names else []),
        lateness=lateness_text(contents.latency),
        folding=folding_text(contents.latency),
        service_times=times_table(contents.latency, sent_late(contents.latency), SERVICE),
        stage_table=stage_table(contents.breakdown.stages),
        class_table=class_table(contents.breakdown),
        no_classes=NO_CLASSES,
        metric_columns=metric_columns,
        metric_rows=metric_rows,
        ends=(END_COLUMNS, end_rows(contents)),
        failures=[
            (count(number), *texts) for number, *texts in failure_rows(contents.failures, len(contents.failures))
        ],
        examples=examples_view(
            contents.run,
            *within_reach(contents.failure_examples, read_example_logs(contents.run), contents.reach, contents.faults),
            contents.start_ns or 0,
            contents.latency.evidence.interruptions.rows(kinds={InterruptionKind.REDIRECT}),
        ),
        slowest=slowest_view(contents),
        split=split_of(contents.run),
        violation_sections=violation_sections(contents),
        health_sections=[breaker_section(contents), targets_section(contents), generator_section(contents)],
        command=command,
        command_notes=repeat_notes(contents, command),
        about=_about(contents),
        data=data,
        plotly_place=_PLOTLY_PLACE,
    )


def _is_in_races(observation: StoredObservation) -> bool:
    """The section of the races says the same, except for which tolerance explains it."""
    return observation.kind in (*RACE_KINDS.values(), UNTRIED_RACE) and not observation.explained_by


@cache
def plotly_script() -> str:
    """Return the text of plotly.js."""
    return str(get_plotlyjs())


def _examined(examined: Coverage) -> str:
    """Which operations, nodes and period a check looked at."""
    parts = [f"{examined.what}: {count(examined.operations or 0)}"]
    if examined.nodes:
        parts.append(f"at {', '.join(examined.nodes)}")
    if examined.from_s is not None and examined.to_s is not None:
        parts.append(f"{examined.from_s:.1f} to {examined.to_s:.1f} s")
    return " · ".join(parts)


def _notes(contents: Contents) -> list[str]:
    errors = map(contents.problem_note, contents.result.harness_problems)
    return list(dict.fromkeys([*contents.notes, *errors]))


def _started(contents: Contents) -> str:
    if contents.info.load.start_ns is not None and (when := utc_time(contents.info.zero_time)):
        return f"load started {when}"
    return (when := utc_time(start_time(contents))) and f"run started {when}"


def _load(contents: Contents) -> str:
    if not contents.latency.seconds():
        return ""
    span = contents.latency.span()
    return f"{some(contents.latency.summary().count, 'request')} in {max(span.end_s - span.begin_s, 0.0):.0f} s"


def _counterexample(contents: Contents) -> dict[str, object]:
    example = contents.example
    if not example or example.ledger is not None:  # ledgers have their own section
        return {}
    fault = example.fault
    rows = [
        [
            operation_line(operation),
            _text(operation.client),
            operation.node or "",
            operation_times(operation, after_fault=False),
            *([operation_times(operation, after_fault=True)] if fault else []),
        ]
        for operation in example.operations
    ]
    return {
        "sentences": [example.sentence, *example.others],
        "diagram": transaction_cycle(example) or timeline(example),
        "columns": ["operation", "client", "node", "time from start", *(["time from fault"] if fault else [])],
        "rows": rows,
        "key_history": key_history(contents, example),
    }


def _about(contents: Contents) -> dict[str, str]:
    info, load = contents.info, contents.info.load
    spawn_rate = None if load.profile and not load.profile.common else load.spawn_rate
    asked = LoadInfo(locustfile=load.locustfile, users=load.all_users, spawn_rate=spawn_rate, host=load.host)
    return {
        "seed": _text(info.seed),
        "host": _text(info.host.to_json() if isinstance(info.host, Machine) else info.host),
        "versions": _text(dict(info.versions or load.versions)),
        "load": _text(asked.to_json()),
        "losses": contents.result.lost if contents.stored.ledgers else "",
    }


def _text(value: Any) -> str:
    if isinstance(value, dict):
        return ", ".join(f"{name} {item}" for name, item in value.items() if item not in (None, ""))
    return "" if value is None else str(value)


def reproduction(contents: Contents) -> str:
    """The command that runs the same test with the same seed."""
    return repeat_command(contents)


def times_table(
    store: LatencyStore, names: Sequence[str | None], kind: str = RESPONSE
) -> tuple[list[str], list[list[str]], list[str] | None]:
    """Return the columns, the rows, and the total if it stands below other rows."""
    columns, rows = percentile_table(store, names, kind)
    return (columns, rows[:-1], rows[-1]) if None in names and rows[1:] else (columns, rows, None)
