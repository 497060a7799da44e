"""Makes the `RunResult` that `run_plan` returns from the records of a concluded run."""

import math
from collections.abc import Mapping
from dataclasses import fields
from typing import Any

from pydantic import TypeAdapter

from swarmproof.core.redaction import redact
from swarmproof.judge.checks.delivery.account import ClassLoad, classes_of
from swarmproof.judge.checks.delivery.schedules import schedule_figures
from swarmproof.records.breakdown.table import StageRow
from swarmproof.records.measurements.latency import Summary
from swarmproof.records.measurements.metric_store import MetricInfo
from swarmproof.records.prometheus import QueryAnswer
from swarmproof.records.run_directory import REPORT_HTML
from swarmproof.report.causes.slowest import slowest_records
from swarmproof.report.causes.split import split_of
from swarmproof.report.contents import Contents
from swarmproof.report.ledgers import ledgers_of
from swarmproof.report.pages.outage_section import unplanned_outages
from swarmproof.report.stored_verdict import by_name
from swarmproof.report.summary import summary_of
from swarmproof.report.topics.recovery import recovery_time
from swarmproof.supervisor.api.result import (
    AnswerResult,
    CheckResult,
    LedgerResult,
    LoadResult,
    MetricStats,
    Outage,
    Percentiles,
    QueryResult,
    QuerySeries,
    QueueStats,
    RequestStats,
    RunResult,
    ServiceStats,
    SlowRequest,
    SplitResult,
    StageStats,
    UserStats,
    WaitingResult,
)


def result(exit_code: int, contents: Contents) -> RunResult:
    directory, latency, result = contents.run.path.resolve(), contents.latency, contents.result
    # A full disk may have cut a row short.
    cells = [{column: cell for column, cell in row.items() if cell} for row in contents.outages if row.get("kind")]
    users = {str(found.fault): found.to_json() for found in recovery_time(contents).users}
    rows = [{**row, "users": users.get(row.get("id", ""))} for row in cells]
    checks = {name: check.to_json() for name, check in by_name(contents.stored.checks).items()}
    summary, split = summary_of(contents), split_of(contents.run)
    return RunResult(
        verdict=contents.verdict.get("verdict", "unknown"),
        exit_code=exit_code,
        headline=result.headline,
        reason=redact(result.reason),
        checks=TypeAdapter(dict[str, CheckResult]).validate_python(checks),
        answers={row.question.value: AnswerResult(row.value.value, row.label, row.text) for row in summary.rows},
        summary=summary.reason,
        next_steps=summary.next_steps if exit_code else (),
        waiting=WaitingResult(summary.waited_at or None, summary.waiting) if summary.waiting else None,
        slowest=tuple(SlowRequest(**record) for record in slowest_records(contents)),
        split=TypeAdapter(SplitResult).validate_python(split.to_json()) if split else None,
        not_checked=result.not_checked,
        has_claims=result.has_claims,
        operations=contents.stored.operations,
        services={
            name: ServiceStats(
                one.mean_cpu_percent, one.peak_cpu_percent, one.peak_memory_mib, len(one.restarts_s), one.peak_processes
            )
            for name, one in contents.services.items()
        },
        total=_stats(latency.summary()),
        requests={name: _stats(latency.summary(name)) for name in latency.operations()},
        outages=tuple(TypeAdapter(list[Outage]).validate_python(rows)),
        ledgers={name: _ledger_result(counts) for name, counts in ledgers_of(contents.stored).items()},
        observations=tuple(map(dict, result.observations)),
        unplanned_outages=tuple(outage.to_json() for outage in unplanned_outages(contents)),
        metrics={info.name: _metric_stats(info) for info in latency.metrics.all()},
        loads={
            row["name"]: TypeAdapter(LoadResult).validate_python(row) for row in schedule_figures(contents.info.load)
        },
        users={row.name: _user_stats(row) for row in classes_of(contents.with_warm_up or latency, contents.info.load)},
        classes={name: _stats(figures.summary) for name, figures in contents.breakdown.classes.items()},
        stages=tuple(map(_stage_stats, contents.breakdown.stages)),
        ramp_parts=tuple(map(_stage_stats, contents.breakdown.ramp_parts)),
        labels=dict(contents.info.labels),
        prometheus={name: _query_result(answer) for name, answer in contents.queries.items()},
        queues={
            queue.name: QueueStats(queue.put, queue.taken, queue.cleaned_up, queue.left, queue.lost)
            for queue in contents.info.load.queues
        },
        directory=directory,
        report=directory / REPORT_HTML if (directory / REPORT_HTML).is_file() else None,
    )


def _query_result(answer: QueryAnswer) -> QueryResult:
    series = (
        QuerySeries(
            dict(one.labels),
            tuple(point for point in one.points if point[0] >= 0),
            tuple(point for point in one.points if point[0] < 0),
            tuple(sorted((gap.from_s, gap.to_s) for gap in one.gaps)),
        )
        for one in answer.series
    )
    return QueryResult(answer.query, tuple(series), answer.problem, answer.warnings, answer.omitted)


def _user_stats(row: ClassLoad) -> UserStats:
    missing = row.gave_up.total(), row.idle.total(), row.without_row.total()
    visits = row.recorded.visits, row.recorded.failed_visits.total() if row.recorded.counts_failed_visits else None
    return UserStats(row.asked, row.recorded.started, row.active, row.finished, *missing, *row.task_ends, *visits)


def _metric_stats(info: MetricInfo) -> MetricStats:
    values, scale = info.values(), 1000 if info.is_time else 1
    figures = (values.figure(which) for which in ("min", "mean", 1, 5, 10, 50, 90, 95, 99, "max"))
    return MetricStats(
        "ms" if info.is_time else info.unit,
        values.complete.count,
        values.failed,
        values.unfinished,
        *(math.nan if figure is None else figure * scale for figure in figures),
    )


def _stage_stats(stage: StageRow) -> StageStats:
    return StageStats(**stage.schedule_fields(), requests=_stats(stage.figures.summary))


def _stats(summary: Summary) -> RequestStats:
    times_us = [getattr(summary, one.name.replace("_ms", "_us")) for one in fields(Percentiles)]
    is_timed = summary.count and not summary.is_untimed
    percentiles = Percentiles(*(time_us / 1000 if is_timed else math.nan for time_us in times_us))
    return RequestStats(summary.count, summary.failed, summary.unknown, summary.rate, percentiles)


def _ledger_result(counts: Mapping[str, Any]) -> LedgerResult:
    """A write that missed its deadline is lost to a test, whether or not it arrived later."""
    late = {"lost": (counts.get("lost") or 0) + counts["late"]} if counts.get("late") else {}
    return TypeAdapter(LedgerResult).validate_python({**counts, **late})
