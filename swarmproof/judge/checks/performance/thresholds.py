"""The plan's limits: ``"p99{kv append}" = "< 50ms"``, ``"fail_ratio over 10s" = "< 0.1%"``, ``"recovery" = "< 2s"``.

A limit that is missed does not make a run invalid: the server told no lie, it was only too slow. A limit about
something that was not measured counts as missed, so that a typing mistake cannot pass for success. How limits are
written stands in `swarmproof.judge.limit_language.limits`, and `doubts` has all that can leave one undecided.

`default_limit` applies to the requests that no limit on `fail_ratio` covers.

A locustfile may have limits of its own: Locust's way to tell is `environment.process_exit_code`.
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from swarmproof.core.lookups import lookup, reading_once
from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.checks.delivery.undelivered import EmptyArrivals, empty_arrivals
from swarmproof.judge.checks.performance.doubts import Caller, Cause, OfLimit, OfLoad, Outcome, decide
from swarmproof.judge.checks.performance.each_name import result_of_each
from swarmproof.judge.checks.performance.measuring import why_inapplicable
from swarmproof.judge.checks.performance.memory_limits import evaluate_memory
from swarmproof.judge.checks.performance.query_limits import evaluate_query
from swarmproof.judge.checks.performance.query_periods import Period
from swarmproof.judge.checks.performance.remarks import step_for_slow_requests
from swarmproof.judge.checks.performance.resend_limit import evaluate_resends
from swarmproof.judge.checks.performance.sample_limits import result_of_samples
from swarmproof.judge.checks.performance.without_faults import limits_by_class, result_without_faults
from swarmproof.judge.finding import Finding, summarize
from swarmproof.judge.kinds import FAILURE_LIMIT, RECOVERY_LIMIT, WEAK_THRESHOLD
from swarmproof.judge.limit_language import limit_names as names
from swarmproof.judge.limit_language import limits, selectors
from swarmproof.judge.limit_language.limits import DEFAULT_NAME, Limit, Result, Stretch
from swarmproof.judge.limit_language.phases import all_seconds, period_of, stretches_for, stretches_of
from swarmproof.judge.limit_language.query_names import is_whole_name, query_named
from swarmproof.judge.limit_language.stages import in_stage, locate
from swarmproof.judge.verdict import MISSED, UNKNOWN, VALID, Examined
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.prometheus import read_answers
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run.span import Span
from swarmproof.records.service.failure_places import TaskFailure
lazy from swarmproof.judge.checks.delivery.schedules import why_throttled
lazy from swarmproof.judge.checks.performance.default_limit.evaluation import evaluate_default
lazy from swarmproof.judge.checks.performance.recovery_limit import evaluate_recovery
lazy from swarmproof.judge.traffic.dependence import USE_ALL_NODES, faults_without_failover

if TYPE_CHECKING:  # a load that has thresholds needs no histories
    from swarmproof.judge.case import Case

NAME = "thresholds"
_OWN = "the locustfile's own"
_read_answers = lookup(read_answers)


class _Row(NamedTuple):
    """What became of one threshold."""

    name: str
    result: Result
    #: The kind of finding, if only such rows have failed.
    kind: str = NAME
    #: How its name was read, if that is not obvious.
    note: str = ""
    weakness: Observation | None = None
    #: The classes whose arrivals without a request concern it.
    empty: Sequence[EmptyArrivals] = ()


@reading_once()
def assess(case: Case, *, with_default: bool = True) -> Assessment:
    rows, skipped = _rows_of(case)
    rows += _default_rows(case) if with_default and case.info.has_default_limit else ()
    omitted = (*skipped, *(row.result.omission for row in rows if row.result.omission))
    if not rows:
        return Assessment.not_applicable(NAME, "; ".join(skipped) or "the plan has no thresholds", not_checked=omitted)
    store = case.latency or LatencyStore()
    examined = Examined(sum(store.measured().outcomes()[:3]), "requests")
    withheld = {one.user_class: one.observation() for row in rows for one in row.empty}
    observations = (*(row.weakness for row in rows if row.weakness), *withheld.values())
    finding, evidence = _finding_of(case, rows), _evidence_of(rows, case.info.load)
    return Assessment(NAME, [finding], evidence, examined=examined, not_checked=omitted, observations=observations)


def _rows_of(case: Case) -> tuple[list[_Row], list[str]]:
    """Return the thresholds that were evaluated, and why the others were not."""
    table, skipped = case.info.all_thresholds, []
    rows: list[_Row] = []  # no table: different names can read the same after redaction
    for (left, right), limit in zip(table.items(), limits.stored_limits(table), strict=True):
        name = f"{left.strip()} {right}"
        if not isinstance(limit, Limit):
            rows.append(_Row(name, Result(None, False, Message(str(limit)))))
        elif _was_stopped_before_its_fault(case, limit):
            skipped.append(f"threshold {limit.left}: the run was stopped before any fault")
        elif limit.is_without_faults and case.latency and not limits_by_class(case, limit):
            skipped.append(f"threshold {limit.left}: every class may have met a fault, or has a tolerance")
        else:
            rows.append(_row_of(case, name, limit))
    if code := case.info.load.chosen_exit_code:
        text = f"the locustfile failed the test: it set exit code {code}"
        step = "see in the script's output and code why it set process_exit_code"
        rows.append(_Row(_OWN, Result(code, False, Message(text, step, details=text))))
    return rows, skipped


def _default_rows(case: Case) -> list[_Row]:
    result = evaluate_default(case, _failure_limits(case, of_phases=True))
    return [_Row(DEFAULT_NAME, result, FAILURE_LIMIT)] if result else []


def _row_of(case: Case, name: str, limit: Limit) -> _Row:
    if isinstance(located := _located(case, limit), Result):
        return _Row(name, located)
    result, empty = _result_of(case, located), _empty_in(case, located)
    reading = OfLoad(Outcome.of(result), result.measured, located, case, _throttling(case), empty)
    result = _with_next_step(decide(reading, Caller.FINAL).applied_to(result, located), reading)
    is_of_server = limit.statistic.is_of_service or query_named(limit, case.info.stored_plan.prometheus.queries)
    note = "" if is_of_server else names.name_note(reading.store, located.operation)
    why = result.weakness
    weakness = Observation(WEAK_THRESHOLD, limit.operation or "", f"the threshold {limit} {why}") if why else None
    return _Row(name, result, RECOVERY_LIMIT if limit.statistic.is_of_outages else NAME, note, weakness, empty)


@lookup
def _throttling(case: Case) -> Message | None:
    return why_throttled(case)


def _empty_in(case: Case, limit: Limit) -> list[EmptyArrivals]:
    """Return the classes whose arrivals without a request concern this limit."""
    store, empty = case.latency or LatencyStore(), _empty_arrivals(case, limit.stage.seconds if limit.stage else None)
    parts = limits_by_class(case, limit).values() if limit.is_without_faults and empty else [limit]
    return [one for one in empty if any(one.concerns(store, part) for part in parts)]


@lookup
def _empty_arrivals(case: Case, stage: Stretch | None) -> list[EmptyArrivals]:
    return list(empty_arrivals(case.latency or LatencyStore(), case.info, stage))


def _with_next_step(result: Result, reading: OfLoad) -> Result:
    """Add advice to a limit that did not pass. Load that was not delivered comes first: it would spoil a pass too."""
    if reading.outcome is Outcome.MET or result.message.next_step:
        return result
    message = result.message
    if spared := decide(replace(reading, outcome=Outcome.MET), Caller.FINAL, Cause.LOAD | Cause.STAGE).why:
        step = spared.next_step
    elif reading.outcome is Outcome.MISSED:
        step = step_for_slow_requests(reading.store, reading.run.info.load, reading.limit, result)
    else:
        return result
    return result._replace(message=Message(message.sentence, step, details=message.text))


def _finding_of(case: Case, rows: Sequence[_Row]) -> Finding:
    """Return one finding for all thresholds: the first miss, or else the abort, or else the first doubt."""
    failed, aborted = [row for row in rows if not row.result.holds], case.info.load.aborted
    # An outage that misses a limit of the user may miss the default too.
    kinds = {row.kind for row in failed if row.kind != FAILURE_LIMIT} or {row.kind for row in failed}
    kind = kinds.pop() if len(kinds) == 1 else NAME
    missed = [Finding.from_message(kind, MISSED, row.result.message) for row in failed if row.result.holds is False]
    aborts = [Finding.of(kind, MISSED, f"the run was aborted because {aborted}")] if aborted else []
    if missed or aborts:
        counted = f"{len(missed) or 1} of {len(rows)} thresholds failed"
        # An abort is no further miss, so only the details have both.
        finding = replace((missed + aborts)[0], details=f"{counted}: {summarize(missed + aborts).details}")
    elif failed:
        undecided = [Finding.from_message(kind, UNKNOWN, row.result.message) for row in failed]
        finding = replace(undecided[0], details=summarize(undecided).details)
    else:
        notes = "".join(dict.fromkeys(row.note for row in rows))
        declared = sum(row.kind != FAILURE_LIMIT for row in rows)
        text = f"{declared} of {declared} thresholds passed{notes}" if declared else f"{DEFAULT_NAME} was met"
        finding = Finding.of(NAME, VALID, text)
    return _with_missing_failover(case, finding) if kind == RECOVERY_LIMIT else finding


def _evidence_of(rows: Sequence[_Row], load: LoadInfo) -> dict[str, Any]:
    """`results` has only the user's limits, so that a program finds them in the order in which it gave them."""
    results = [_as_json(row) for row in rows if row.kind != FAILURE_LIMIT]
    missed = sum(one["holds"] is False for one in results)
    evidence: dict[str, Any] = {"limits": len(results), "missed": missed, "results": results}
    if default := next((row for row in rows if row.kind == FAILURE_LIMIT), None):
        evidence |= {"default": _as_json(default)}
    return evidence | {"aborted": load.aborted} if load.aborted else evidence


def _as_json(row: _Row) -> dict[str, Any]:
    result = row.result
    shown = {"limit": row.name, "measured": result.measured, "holds": result.holds, "text": result.message.text}
    return shown | ({"requests": list(result.requests)} if result.requests else {})


def _with_missing_failover(case: Case, finding: Finding) -> Finding:
    return finding.with_diagnosis(USE_ALL_NODES) if faults_without_failover(case) else finding


def _was_stopped_before_its_fault(case: Case, limit: Limit) -> bool:
    awaits_fault = limit.phase or (limit.statistic.is_of_outages and (case.faults or case.info.planned_faults))
    return bool(awaits_fault and case.info.interrupted) and not any(fault.chosen for fault in case.faults)


@reading_once()
def limited_failures(case: Case) -> set[str | None]:
    """Return the request names whose failures a threshold limits after the warm-up; None stands for all names."""
    return _names_of(case, filter(_can_be_missed, _failure_limits(case)))


@reading_once()
def accepted_failures(case: Case) -> set[str | None]:
    """Return the request names whose `fail_ratio` threshold was met; None stands for all names."""
    return _names_of(case, (limit for limit in _on_requests(case) if _result_of(case, limit).holds))


class MissedFailures(NamedTuple):
    """The request names and the whole user classes whose failures count in a missed `fail_ratio` threshold."""

    #: None stands for all names.
    names: set[str | None]
    classes: set[str]


@reading_once()
def missed_failures(case: Case) -> MissedFailures:
    upper = (limit for limit in _failure_limits(case) if limit.is_upper)
    missed = [limit for limit in upper if Outcome.of(_result_of(case, limit)) is Outcome.MISSED]
    selections = (selectors.selection_of(case.latency or LatencyStore(), limit.operation) for limit in missed)
    whole = (one for one in selections if one and not (one.is_task or one.selector.name))
    return MissedFailures(_names_of(case, missed), {name for one in whole for name in one.classes})


@reading_once()
def misses_time_limit(case: Case) -> bool:
    """Whether measured times break an upper limit."""
    stored = (limit for limit in limits.stored_limits(case.info.all_thresholds) if isinstance(limit, Limit))
    results = (_result_of(case, limit) for limit in stored if limit.accepts_times and limit.is_upper)
    return any(result.holds is False and result.measured is not None for result in results)


def limited_seconds(case: Case, failure: TaskFailure) -> list[Stretch]:
    """Return the periods in which an upper limit on `fail_ratio` counts such a failed request."""
    whole, found = case.latency or LatencyStore(), []
    for written in _failure_limits(case, of_phases=True):
        limit = in_stage(whole, case.info.load, written)
        if limit.is_upper and _can_be_missed(limit) and selectors.counts_failure(whole, limit, failure):
            found += stretches_for(case.faults_and_spikes, limit, all_seconds(period_of(whole, limit)))
    return found


def _can_be_missed(limit: Limit) -> bool:
    return limit.value < 1 if limit.is_upper else not limit.holds(0)


def _on_requests(case: Case) -> list[Limit]:
    """Leave out the limits on a whole class or task, which can be met although one of its requests always fails."""
    store = case.latency or LatencyStore()
    selections = ((limit, selectors.selection_of(store, limit.operation)) for limit in _failure_limits(case))
    return [
        limit for limit, one in selections if one is None or (one.classes and (one.request or one.selector.is_each))
    ]


def _failure_limits(case: Case, *, of_phases: bool = False) -> list[Limit]:
    found: list[Limit] = []
    for limit in limits.stored_limits(case.info.all_thresholds):
        if isinstance(limit, Limit) and limit.statistic.counts_failures and (of_phases or limit.phase is None):
            found += limits_by_class(case, limit).values() if limit.is_without_faults else [limit]
    return found


def _names_of(case: Case, chosen: Iterable[Limit]) -> set[str | None]:
    store = case.latency or LatencyStore()
    return selectors.covered_requests(store, [limit.operation for limit in chosen])


def limits_of(facts: dict[str, Any]) -> dict[str, str]:
    """The thresholds in run.json: its own table, or the plan's."""
    return dict(RunInfo.from_json(facts).all_thresholds)


@reading_once()
def evaluate(case: Case, left: str, right: str) -> tuple[float | None, bool, str]:
    """The measured value, whether it keeps the limit, and one line of text. Errors: ThresholdError."""
    measured, holds, message, *_ = _result_of(case, limit := limits.parse(left, right))
    is_misleading = holds is None and measured is not None and limit.holds(measured)
    return None if is_misleading else measured, bool(holds), message.text


def _located(case: Case, limit: Limit) -> Limit | Result:
    query = query_named(limit, case.info.stored_plan.prometheus.queries)
    if query and is_whole_name(limit, query):
        return limit
    return locate(case.latency or LatencyStore(), case.info.load, limit, is_interrupted=bool(case.info.interrupted))


def _result_of(case: Case, limit: Limit) -> Result:
    if isinstance(located := _located(case, limit), Result):
        return located
    return _unless_in_doubt(_result_by_subject(case, located), located, Cause.STAGE)


def _unless_in_doubt(result: Result, limit: Limit, cause: Cause) -> Result:
    return decide(OfLimit(Outcome.of(result), result.measured, limit), Caller.FINAL, cause).applied_to(result, limit)


@lookup
def _result_by_subject(case: Case, limit: Limit) -> Result:
    if limit.statistic.is_of_service:
        return evaluate_memory(case, limit)
    if query := query_named(limit, case.info.stored_plan.prometheus.queries):
        return _result_of_query(case, limit, query)
    if limit.statistic.is_of_resends:
        return evaluate_resends(case, limit)
    if limit.is_without_faults:
        return result_without_faults(case, limit, partial(_result_of, case))
    if limit.statistic.is_of_outages:
        return evaluate_recovery(case, limit, _names_of(case, filter(_can_be_missed, _on_requests(case))))
    whole = case.latency or LatencyStore()
    result_of = partial(result_of_samples, case)
    if selectors.is_each(whole, limit) and not why_inapplicable(whole, limit):
        return result_of_each(period_of(whole, limit), limit, result_of)
    return _unless_in_doubt(result_of(limit), limit, Cause.NAME)


def _result_of_query(case: Case, limit: Limit, name: str) -> Result:
    whole = case.latency or LatencyStore()
    span = period_of(whole, limit).span()
    period = query_period(span, case.info, case.faults_and_spikes, limit.phase)
    if stage := limit.stage:  # scrapes have exact times, unlike requests
        begin_s, end_s = stage.span.begin_s, stage.span.end_s
        parts = [(max(first, math.floor(begin_s)), min(stop, math.ceil(end_s))) for first, stop in period.stretches]
        period = Period([part for part in parts if part[0] < part[1]], period.zero_s, begin_s, end_s)
    answer = _read_answers(case.run).by_name.get(name) if case.run else None
    return evaluate_query(limit, name, answer, period, whole)


def query_period(span: Span, info: RunInfo, faults: Sequence[FaultRecord], phase: str | None) -> Period:
    """Return a phase of the load in `span`, for the series of a query."""
    stretches = stretches_of(faults, phase, (math.floor(span.begin_s), math.ceil(span.end_s)))
    return Period(stretches, (info.load.start_ns or 0) / NS_PER_S, span.begin_s, span.end_s)
