"""What a run and `swarmproof try` do with the plan's queries."""

import time
from collections.abc import Iterator
from pathlib import Path

from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.limit_language.query_names import query_named
from swarmproof.records.examples.steps import Step
from swarmproof.records.prometheus import MIN_SCRAPES, QueryAnswer, write_answers
from swarmproof.records.promql import reach_of
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.numbers import some
from swarmproof.report.text.printer import Printer
from swarmproof.supervisor.plan.prometheus_table import PrometheusTable
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.supervisor.prometheus.asking import EMPTY, ask

#: `try` asks about this much of the past.
_TRIED_S = 60.0


def store_answers(table: PrometheusTable, folder: Path | None, run: RunDirectory, printer: Printer) -> None:
    """Ask about the load, and warn of queries without series. Errors: RunDirectoryError, OSError."""
    load = read_run_info(run).load
    if load.start_ns is None:
        return
    begin_s, end_s = load.start_ns / NS_PER_S, (load.end_ns or time.monotonic_ns()) / NS_PER_S
    answers = ask(
        _located(table, folder),
        begin_s,
        end_s,
        lambda: printer.say(f"waiting up to {table.wait:g} s for the last scrapes"),
    )
    write_answers(run, answers)
    names_by_problem: dict[str, list[str]] = {}
    for name, answer in answers.by_name.items():
        if answer.problem:
            names_by_problem.setdefault(Message(answer.problem, answer.next_step).text, []).append(name)
    for problem, names in names_by_problem.items():
        printer.warn(f"no figures for {', '.join(names)}: {problem}")


def try_queries(plan: Plan, folder: Path | None) -> Iterator[Step | str]:
    """Yield a failed step or a line for each query. Only one with a limit must have series without a load."""
    if plan.prometheus is None:
        return
    now_s = time.monotonic()
    limited = {query_named(limit, plan.prometheus.queries) for limit in plan.limits}
    table = _located(plan.prometheus, folder).model_copy(update={"wait": 0})
    for name, answer in ask(table, now_s - _TRIED_S, now_s).by_name.items():
        problem = Message(answer.problem, answer.next_step).text
        if answer.problem and (answer.problem != EMPTY or name in limited):
            yield Step("", f"query {name}", problems=[problem])
        else:
            yield f"query {name}: {problem or '; '.join(_described(answer, plan.load.run_time))}"


def _located(table: PrometheusTable, folder: Path | None) -> PrometheusTable:
    """A CA that was removed during the run then fails the queries, and not the run."""
    return table.model_copy(update={"ca_file": table.ca_file and str((folder or Path()) / table.ca_file)})


def _described(answer: QueryAnswer, run_time_s: float | None) -> Iterator[str]:
    interval_s = max(series.interval_s for series in answer.series)
    latest = [series.points[-1][1] for series in answer.series if series.points]
    yield f"{len(answer.series)} series, scraped every {interval_s:.3g} s"
    if latest:
        yield "now " + " to ".join(dict.fromkeys(f"{value:.4g}" for value in (min(latest), max(latest))))
    reach = reach_of(answer.query)
    needed_s = reach.back_s + reach.ahead_s + MIN_SCRAPES * interval_s
    if reach.unknown_by:
        yield f"a limit needs a query without {reach.unknown_by}"
    elif run_time_s is not None and run_time_s < needed_s:
        after = f" after the query's range of {reach.back_s:.0f} s" if reach.back_s else ""
        yield f"a limit needs {some(MIN_SCRAPES, 'scrape')}{after}, so a run time of {needed_s:.0f} s"
    if gap := next((gap for series in answer.series for gap in series.gaps if gap.to_s >= _TRIED_S), None):
        yield f"the latest scrapes of {gap.target} are missing"
    if answer.omitted:
        yield f"{answer.omitted} more series exceed the limit of a query"
    yield from (f"warning: {warning}" for warning in answer.warnings)
