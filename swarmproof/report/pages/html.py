"""report.html: one self-contained page, with the verdict first.

plotly.js (4.8 MB) is embedded from the installed package, so the interactive charts need no network.
"""

import re
import shlex
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from swarmproof.core.intervals import joined
from swarmproof.records.histories.ledgers import LEDGER
from swarmproof.records.histories.resource_notes import RACE_KINDS, UNTRIED_RACE
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import Machine
from swarmproof.records.run_directory import REPORT_HTML, RunDirectory, write_atomically
from swarmproof.report.comparison.comparing import start_time
from swarmproof.report.contents import Contents, read_contents
from swarmproof.report.json_values import objects, texts
from swarmproof.report.numbers import count, local_time, times_of
from swarmproof.report.pages.health_section import breaker_section, generator_section, targets_section
from swarmproof.report.pages.key_history import key_history
from swarmproof.report.pages.outage_section import faults_section, unplanned_outages
from swarmproof.report.pages.page import render
from swarmproof.report.pages.series import (
    arrivals,
    fault_bands,
    leader_ribbon,
    percentile_curves,
    slow_operations,
    time_series,
    zero_of,
)
from swarmproof.report.pages.timeline import timeline
from swarmproof.report.pages.transaction_cycle import transaction_cycle
from swarmproof.report.topics.deploys import side_by_side_bands
from swarmproof.report.topics.failures import failure_rows
from swarmproof.report.topics.ledgers import ledger_marks, ledger_section
from swarmproof.report.topics.metrics import metric_series, metric_table
from swarmproof.report.topics.races import RACE_COLUMNS, race_of, races_of
from swarmproof.report.topics.services import service_series, services_section
from swarmproof.report.topics.table import COLUMNS, latency_tables
from swarmproof.report.wording import operation_line, operation_times, verdict_sentence

_COLOURS = {"valid": "valid", "invalid": "invalid", "unknown": "unknown", "missed": "unknown"}


def write_html(run: RunDirectory, contents: Contents | None = None) -> Path:
    """Write report.html into the run directory; gives its path. `contents`: of the run, if already read."""
    path = run.file(REPORT_HTML)
    write_atomically(path, render_html(contents or read_contents(run)))
    return path


def render_html(contents: Contents) -> str:
    data = {
        "series": time_series(contents),
        "slow": slow_operations(contents),
        "arrivals": arrivals(contents),
        "rate_counts": contents.info.load.rate_counts,
        "curves": percentile_curves(contents),
        "faults": fault_bands(contents),
        "side_by_side": side_by_side_bands(contents),
        "unplanned": joined((row["from_s"], row["to_s"]) for row in unplanned_outages(contents)),
        "ledgers": ledger_marks(contents.stored),
        "leaders": leader_ribbon(contents),
    }
    if any(usage.points for usage in contents.services.values()):
        data["services"] = service_series(contents.services)
    if metrics := metric_series(contents.latency.metrics, zero_of(contents)):
        data["metrics"] = metrics
    metric_columns, metric_rows = metric_table(contents.latency.metrics.all())
    return render(
        "run.html",
        contents=contents,
        started=local_time(start_time(contents)),
        summary=verdict_sentence(contents),
        explanations=_explanations(contents),
        headline=_headline(contents),
        checks=[_check(check.to_json()) for check in contents.stored.checks if not race_of(check)],
        races=races_of(contents.stored),
        race_columns=RACE_COLUMNS,
        observations=[one for one in contents.result.observations if not _is_in_races(one)],
        counterexample=_counterexample(contents),
        ledgers=ledger_section(contents.stored),
        faults_section=faults_section(contents),
        services_section=services_section(contents),
        columns=COLUMNS,
        latencies=latency_tables(contents.latency),
        metric_columns=metric_columns,
        metric_rows=metric_rows,
        failures=[(count(number), operation, text) for number, operation, text in failure_rows(contents.failures)],
        violations=[(*key, count(number)) for key, number in sorted(contents.violations.items())],
        health_sections=[breaker_section(contents), targets_section(contents), generator_section(contents)],
        command=reproduction(contents),
        about=_about(contents),
        data=data,
        plotly=_plotlyjs,
    )


def _is_in_races(observation: Mapping[str, Any]) -> bool:
    """The section of the races says the same, except for which tolerance explains it."""
    return observation.get("kind") in (*RACE_KINDS.values(), UNTRIED_RACE) and not observation.get("explained_by")


def _plotlyjs() -> str:
    from plotly.offline import get_plotlyjs  # half a second that only pages with charts need

    return str(get_plotlyjs())


def _examined(examined: object) -> str:
    """Which operations, nodes and period a check looked at."""
    if not isinstance(examined, dict) or not isinstance(examined.get("operations"), int):
        return ""
    parts = [f"{examined.get('what')}: {count(examined['operations'])}"]
    if nodes := texts(examined.get("nodes")):
        parts.append(f"at {', '.join(nodes)}")
    from_s, to_s = examined.get("from_s"), examined.get("to_s")
    if isinstance(from_s, int | float) and isinstance(to_s, int | float):
        parts.append(f"{from_s:.1f} to {to_s:.1f} s")
    return " · ".join(parts)


def _explanations(contents: Contents) -> list[tuple[list[str], str]]:
    """Each store-specific explanation, split into alternating text and code, with its documentation link."""
    found = []
    for explanation in (check.get("explanation") for check in contents.checks):
        if isinstance(explanation, dict) and explanation.get("sentence"):
            page = str(explanation.get("page") or "")
            link = page if page.startswith(("https://", "http://")) else ""
            found.append((re.split("`([^`]+)`", str(explanation["sentence"])), link))
    return found


def _check(check: dict[str, Any]) -> dict[str, str]:
    fields = {name: str(check.get(name, "")) for name in ("name", "verdict", "reason")}
    return fields | {"colour": _COLOURS.get(fields["verdict"], "none"), "examined": _examined(check.get("examined"))}


def _headline(contents: Contents) -> str:
    """Duration, load and faults in one line under the verdict."""
    parts = []
    seconds = contents.latency.seconds()
    if seconds:
        summary = contents.latency.summary()
        span = contents.latency.span()
        parts.append(f"{count(summary.count)} requests in {max(span.end_s - span.begin_s, 0.0):.0f} s")
        parts.append(f"{count(round(summary.rate))}/s")
        parts.append(f"p99 {times_of(summary, [summary.p99_us])[0]}")
    if contents.faults:
        effective = sum(fault.took_effect for fault in contents.faults)
        parts.append(f"{effective} of {len(contents.faults)} faults took effect")
    return " · ".join(parts)


def _counterexample(contents: Contents) -> dict[str, object]:
    example = contents.counterexample
    if example is None or LEDGER in example:  # ledgers have their own section
        return {}
    fault = example.get("fault")
    rows = [
        [
            operation_line(operation),
            _text(operation.get("client")),
            operation.get("node") or "",
            operation_times(operation, after_fault=False),
            *([operation_times(operation, after_fault=True)] if fault else []),
        ]
        for operation in objects(example.get("operations"))
    ]
    return {
        "sentence": example.get("sentence", ""),
        "diagram": transaction_cycle(example) or timeline(example),
        "columns": ["operation", "client", "node", "time from start", *(["time from fault"] if fault else [])],
        "rows": rows,
        "key_history": key_history(contents, example),
    }


def _about(contents: Contents) -> dict[str, str]:
    info, load = contents.info, contents.info.load
    asked = LoadInfo(locustfile=load.locustfile, users=load.users, spawn_rate=load.spawn_rate, host=load.host)
    return {
        "seed": _text(info.seed),
        "host": _text(info.host.to_json() if isinstance(info.host, Machine) else info.host),
        "versions": _text(dict(info.versions or load.versions)),
        "load": _text(asked.to_json()),
    }


def _text(value: Any) -> str:
    if isinstance(value, dict):
        return ", ".join(f"{name} {item}" for name, item in value.items() if item not in (None, ""))
    return "" if value is None else str(value)


def reproduction(contents: Contents) -> str:
    """The command that runs the same plan with the same seed."""
    info = contents.info
    seeded = [] if info.seed is None else ["--seed", str(info.seed)]
    if arguments := info.arguments:
        return shlex.join(["swarmproof", *arguments, *([] if "--seed" in arguments else seeded)])
    if arguments := info.load.arguments:
        return shlex.join(["locust", *arguments])
    name = info.plan if isinstance(info.plan, str) else info.name
    return shlex.join(["swarmproof", "run", name, *seeded]) if name else ""
