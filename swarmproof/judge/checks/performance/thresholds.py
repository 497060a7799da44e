"""The plan's limits: ``"p99{kv append}" = "< 50ms"``, ``"fail_ratio over 10s" = "< 0.1%"``, ``"recovery" = "< 2s"``.

A limit that is missed does not make a run invalid: the server told no lie, it was only too slow. A limit about
something that was not measured counts as missed, so that a typing mistake cannot pass for success. How limits are
written stands in `swarmproof.judge.limit_language.limits`.

A locustfile may have limits of its own: Locust's way to tell is `environment.process_exit_code`.
"""

import math
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cache, partial
from typing import TYPE_CHECKING, Any

from swarmproof.core.listing import name_some
from swarmproof.core.message import LOOK_UP_SLOW, LOWER_LOAD, SERVER_LOG, Message, see_failures
from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.checks.load.empty_feeds import empty_feeds
from swarmproof.judge.checks.load.lag import was_bottleneck
from swarmproof.judge.checks.performance.diverted_limits import why_redirects_may_decide
from swarmproof.judge.checks.performance.doubtful_samples import why_doubtful_samples_may_decide
from swarmproof.judge.checks.performance.each_name import result_of_each
from swarmproof.judge.checks.performance.evidence import outnumbered_waits, why_unproven, why_weak
from swarmproof.judge.checks.performance.measuring import Samples, why_inapplicable
from swarmproof.judge.checks.performance.memory_limits import evaluate_memory
from swarmproof.judge.checks.performance.query_limits import Period, evaluate_query
from swarmproof.judge.checks.performance.resend_limit import evaluate_resends
from swarmproof.judge.checks.performance.stage_limits import unless_cut, why_stage_was_spared
from swarmproof.judge.checks.performance.stalled_limits import why_stalls_may_explain
from swarmproof.judge.checks.performance.undelivered import EmptyArrivals, empty_arrivals, why_tasks_may_miss
from swarmproof.judge.checks.performance.unrecorded_calls import why_no_reply_was_timed, why_refused_calls_may_miss
from swarmproof.judge.checks.performance.without_faults import limits_by_class, result_without_faults
from swarmproof.judge.finding import Finding, summarize
from swarmproof.judge.kinds import RECOVERY_LIMIT, WEAK_THRESHOLD
from swarmproof.judge.limit_language import limit_names as names
from swarmproof.judge.limit_language import limits, selectors
from swarmproof.judge.limit_language.limits import AFTER, BEFORE, DURING, Limit, Result, Stretch
from swarmproof.judge.limit_language.query_names import is_whole_name, query_named
from swarmproof.judge.limit_language.stages import in_stage, locate
from swarmproof.judge.verdict import MISSED, UNKNOWN, VALID, Examined, lasting, plural
from swarmproof.records.loads.planned_work import PlannedWork
from swarmproof.records.measurements.during import joined, periods_of, touched_seconds
from swarmproof.records.measurements.latency import RESPONSE, SERVICE, LatencyStore
from swarmproof.records.measurements.metrics import BUILT_IN, GROUP
from swarmproof.records.measurements.roles import Role
from swarmproof.records.prometheus import read_answers
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run.span import Span
from swarmproof.records.tracking.task_failures import TaskFailure
lazy from swarmproof.judge.checks.load.schedules import why_throttled
lazy from swarmproof.judge.checks.load.starved_stages import why_stage_lacked_rows
lazy from swarmproof.judge.checks.performance.recovery_limit import evaluate_recovery
lazy from swarmproof.judge.outages.reconnects import is_overloaded
lazy from swarmproof.judge.traffic.dependence import USE_ALL_NODES, faults_without_failover

if TYPE_CHECKING:  # a load that has thresholds needs no histories
    from swarmproof.judge.case import Case

NAME = "thresholds"
_OWN = "the locustfile's own"


def assess(case: Case) -> Assessment:
    table, load, store = case.info.all_thresholds, case.info.load, case.latency or LatencyStore()
    results: list[tuple[str, Result]] = []  # no table: different names can read the same after redaction
    skipped, weak, notes, of_recovery = [], [], [], []
    throttled = why_throttled(case) if table else None
    empty = list(empty_arrivals(store, case.info)) if table else []
    withheld: dict[str, Observation] = {}
    for (left, right), limit in zip(table.items(), limits.stored_limits(table), strict=True):
        if not isinstance(limit, Limit):
            results.append((f"{left.strip()} {right}", Result(None, False, Message(str(limit)))))
        elif _was_stopped_before_its_fault(case, limit):
            skipped.append(f"threshold {limit.left}: the run was stopped before any fault")
        elif limit.is_without_faults and case.latency and not limits_by_class(case, limit):
            skipped.append(f"threshold {limit.left}: every class may have met a fault, or has a tolerance")
        elif isinstance(located := _located(case, limit), Result):
            results.append((f"{left.strip()} {right}", located))
        else:
            result, concerned = _result_of(case, located), _empty_in(case, located, empty)
            withheld |= {one.user_class: one.observation() for one in concerned}
            spared = throttled
            if stage := located.stage:
                spared = why_stage_lacked_rows(store, case.info, stage) or why_stage_was_spared(stage, load, throttled)
            spared = spared or (concerned[0].why if concerned else None)
            if result.holds and (doubt := spared or why_tasks_may_miss(store, case.info, located)):
                result = Result.unknown(limit, doubt, result.measured)
            elif spared and not result.message.next_step:
                message = Message(result.message.sentence, spared.next_step, details=result.message.text)
                result = result._replace(message=message)
            elif result.holds is False and not result.message.next_step and result.measured is not None:
                step = _step_for_slow_requests(store, load, located, result)
                result = result._replace(message=replace(result.message, next_step=step, details=result.message.text))
            results.append((f"{left.strip()} {right}", result))
            of_recovery += [result] if limit.statistic.is_of_outages else []
            is_of_server = limit.statistic.is_of_service or query_named(limit, case.info.stored_plan.prometheus.queries)
            notes.append("" if is_of_server else names.name_note(store, located.operation))
            if why := result.weakness:
                weak.append(Observation(WEAK_THRESHOLD, limit.operation or "", f"the threshold {limit} {why}"))
    if code := load.chosen_exit_code:
        text = f"the locustfile failed the test: it set exit code {code}"
        step = "see in the script's output and code why it set process_exit_code"
        results.append((_OWN, Result(code, False, Message(text, step, details=text))))
    omitted = (*skipped, *(result.omission for _, result in results if result.omission))
    if not results:
        return Assessment.not_applicable(NAME, "; ".join(skipped) or "the plan has no thresholds", not_checked=omitted)

    failed = [result for _, result in results if not result.holds]
    kind = RECOVERY_LIMIT if failed and all(result in of_recovery for result in failed) else NAME
    missed = [Finding.from_message(kind, MISSED, result.message) for result in failed if result.holds is False]
    rows = [
        {"limit": name, "measured": row.measured, "holds": row.holds, "text": row.message.text}
        | ({"requests": list(row.requests)} if row.requests else {})
        for name, row in results
    ]
    evidence: dict[str, Any] = {"limits": len(rows), "missed": len(missed), "results": rows}
    aborts = [Finding.of(kind, MISSED, f"the run was aborted because {load.aborted}")] if load.aborted else []
    if aborts:
        evidence["aborted"] = load.aborted
    if missed or aborts:
        counted = f"{len(missed) or 1} of {len(rows)} thresholds failed"
        # An abort is no further miss, so only the details have both.
        finding = replace((missed or aborts)[0], details=f"{counted}: {summarize(missed + aborts).details}")
    elif failed:
        undecided = [Finding.from_message(kind, UNKNOWN, result.message) for result in failed]
        finding = replace(undecided[0], details=summarize(undecided).details)
    else:
        finding = Finding.of(
            NAME, VALID, f"{len(rows)} of {len(rows)} thresholds passed{''.join(dict.fromkeys(notes))}"
        )
    if kind == RECOVERY_LIMIT:
        finding = _with_missing_failover(case, finding)
    examined = Examined(sum(store.measured().outcomes()[:3]), "requests")
    observations = (*weak, *withheld.values())
    return Assessment(NAME, [finding], evidence, examined=examined, not_checked=omitted, observations=observations)


def _empty_in(case: Case, limit: Limit, of_run: Sequence[EmptyArrivals]) -> list[EmptyArrivals]:
    """Return the classes whose arrivals without a request concern this limit."""
    store = case.latency or LatencyStore()
    empty = list(empty_arrivals(store, case.info, limit.stage.seconds)) if limit.stage else of_run
    parts = limits_by_class(case, limit).values() if limit.is_without_faults and empty else [limit]
    return [one for one in empty if any(one.concerns(store, part) for part in parts)]


def _with_missing_failover(case: Case, finding: Finding) -> Finding:
    return finding.with_diagnosis(USE_ALL_NODES) if faults_without_failover(case) else finding


def _was_stopped_before_its_fault(case: Case, limit: Limit) -> bool:
    awaits_fault = limit.phase or (limit.statistic.is_of_outages and (case.faults or case.info.planned_faults))
    return bool(awaits_fault and case.info.interrupted) and not any(fault.chosen for fault in case.faults)


def limited_failures(case: Case) -> set[str | None]:
    """Return the request names whose failures a threshold limits after the warm-up; None stands for all names."""
    return _names_of(case, filter(_can_be_missed, _failure_limits(case)))


def accepted_failures(case: Case) -> set[str | None]:
    """Return the request names whose `fail_ratio` threshold was met; None stands for all names."""
    return _names_of(case, (limit for limit in _on_requests(case) if _result_of(case, limit).holds))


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
            found += stretches_for(case.faults_and_spikes, limit, _whole(_period_of(whole, limit)))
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
    located = _located(case, limit)
    return located if isinstance(located, Result) else unless_cut(located, _result_by_subject(case, located))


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
    result_of = partial(_result_of_samples, case, cache(lambda: PlannedWork(case.info.load, whole)))
    if selectors.is_each(whole, limit) and not why_inapplicable(whole, limit):
        return result_of_each(_period_of(whole, limit), limit, result_of)
    result = result_of(limit)
    if result.holds and (why := names.why_merged(limit.operation)):
        return Result.unknown(limit, why, result.measured)
    return result


def _result_of_query(case: Case, limit: Limit, name: str) -> Result:
    whole = case.latency or LatencyStore()
    span = _period_of(whole, limit).span()
    period = query_period(span, case.info, case.faults_and_spikes, limit.phase)
    if stage := limit.stage:  # scrapes have exact times, unlike requests
        begin_s, end_s = stage.span.begin_s, stage.span.end_s
        parts = [(max(first, math.floor(begin_s)), min(stop, math.ceil(end_s))) for first, stop in period.stretches]
        period = Period([part for part in parts if part[0] < part[1]], period.zero_s, begin_s, end_s)
    answer = read_answers(case.run).by_name.get(name) if case.run else None
    return evaluate_query(limit, name, answer, period, whole)


def query_period(span: Span, info: RunInfo, faults: Sequence[FaultRecord], phase: str | None) -> Period:
    """Return a phase of the load in `span`, for the series of a query."""
    stretches = stretches_of(faults, phase, (math.floor(span.begin_s), math.ceil(span.end_s)))
    return Period(stretches, (info.load.start_ns or 0) / NS_PER_S, span.begin_s, span.end_s)


def _period_of(whole: LatencyStore, limit: Limit) -> LatencyStore:
    """A fault may fall into the warm-up of --reset-stats; a limit on its effect must still see it."""
    return whole.measured() if limit.phase in (None, BEFORE) else whole


def _result_of_samples(case: Case, work_of_run: Callable[[], PlannedWork], limit: Limit) -> Result:
    whole, name = case.latency or LatencyStore(), limit.operation
    store = selectors.store_for(_period_of(whole, limit), name)
    samples = Samples.of(store, limit, stretches_for(case.faults_and_spikes, limit, _whole(store)), store.span())
    if samples is None and (why := why_inapplicable(store, limit)):
        return Result.unknown(limit, why)
    is_last_word = samples is not None and not samples.selection and names.is_last_word(store, name)
    if samples and is_last_word and samples.request != names.find_request(whole, name):
        samples = None  # it may mean something that occurred only in the warm-up
    # A stage's rate is that of its own period, even if its load is 0.
    if samples and limit.statistic.is_amount and not (limit.is_upper and limit.window_s) and not samples.whole_stage:
        requests = [samples.request] if samples.request else []
        senders = whole.of_class(samples.user_class) if samples.user_class else None
        planned = PlannedWork(case.info.load, senders) if senders else work_of_run()
        samples = replace(samples, load=planned.working_span(store.span(), requests))
    measured = _measure(case.faults_and_spikes, samples) if samples else None
    remarks = "".join(f" ({text})" for text in _remarks(samples, measured)) if samples else _who_measures(whole, limit)
    if samples and (measured is None or limit.holds(measured)) and (why := why_no_reply_was_timed(samples)):
        return Result.unknown(limit, why)
    figure = partial(_measure, case.faults_and_spikes)
    if samples and (why := why_doubtful_samples_may_decide(samples, measured, figure)):
        return Result.unknown(limit, why, measured)
    if samples and measured is None and (why := why_refused_calls_may_miss(samples)):
        return Result.unknown(limit, why)
    is_missed = measured is None or not limit.holds(measured)
    if samples and is_missed and (why := why_stalls_may_explain(samples, measured, figure)):
        return Result.unknown(limit, why, measured)
    if samples and (why := why_redirects_may_decide(samples, case.info, figure)):
        return Result.unknown(limit, why, measured)
    if samples is None or measured is None:
        text = f"{limit.left} was not measured{names.name_note(whole, name)}{remarks}"
        return Result(None, False, Message(text, _remedy_for_unmeasured(whole, name), details=text))
    text = limit.show(measured, whole) + remarks
    if not limit.holds(measured):
        is_of_failures = limit.statistic.is_ratio and limit.is_upper and measured > 0 and not samples.info
        step = _step_for_failures(case, samples, measured) if is_of_failures else ""
        if not step and (samples.info is None or samples.info.kind in (GROUP, *BUILT_IN)):
            step = limit.explain_direction(measured)
        return Result(measured, False, Message(text, step, details=text))
    if (blocked_s := _unreported_wait_s(case, samples)) > measured and not limit.holds(blocked_s):
        return Result(
            blocked_s, False, Message(f"{limit.show(blocked_s, whole)} (a user was still waiting in its client)")
        )
    if why := why_unproven(case, samples):
        return Result.unknown(limit, why, measured)
    return Result(measured, True, Message(text), why_weak(samples, whole), outnumbered_waits(case, samples))


def _remedy_for_unmeasured(store: LatencyStore, name: str | None) -> str:
    selection = selectors.selection_of(store, name)
    if selection and selection.selector.name and not selection.request:
        of_class = store.of_class(selection.selector.user_class)
        if of_class and (sent := of_class.operations()):
            return f"check the name in the threshold: {selection.selector.user_class} sent only {name_some(sent)}"
    return names.remedy_for_unmeasured(store, name)


def _step_for_slow_requests(store: LatencyStore, load: LoadInfo, limit: Limit, result: Result) -> str:
    """Name the request to look at; "" unless the limit is on the response times of requests."""
    if not limit.accepts_times or (limit.operation and names.find_metric(store, limit.operation)):
        return ""
    if was_bottleneck(load):
        return "measure again when the load generator keeps up, because these times include its delay"
    seconds = limit.stage.seconds if limit.stage else (None, None)
    slowest_us = max((store.histogram(name, SERVICE, *seconds).max_us for name in store.operations()), default=0)
    selection = selectors.selection_for(store.measured(), limit)
    if load.is_open and not selection and slowest_us and limit.holds(slowest_us / US_PER_S) and not store.unanswered():
        step = f"{feeds}; {feeds.remedy}" if (feeds := empty_feeds(load, store)) else "add users, or lower the rate"
        return (
            f"the server answered each request within {lasting(slowest_us * 1000)}, and the rest of these times passed "
            f"before they were sent: {step}"
        )
    covered = selectors.covered_requests(store, [limit.operation])
    slow = [name for name in store.operations() if not covered.isdisjoint((name, None))]
    slow = [name for name in slow if store.evidence.role_of(name) is Role.REQUEST]
    own = selection.store if selection and not selection.is_task else store.measured()
    times = {name: own.histogram(name, RESPONSE, *seconds) for name in slow}
    beyond = Counter({name: one.above(limit.value * US_PER_S).total for name, one in times.items()})
    if not (name := next(iter(result.requests or [name for name, _ in (+beyond).most_common(1)]), "")):
        return ""
    return f"see in the report's timeline when {name} was slow, and {LOOK_UP_SLOW}"


def _step_for_failures(case: Case, samples: Samples, share: float) -> str:
    if case.latency and names.is_only_of_listeners(case.latency, samples.request):
        return f"look up {samples.request}, which failed in test_start or test_stop, in {SERVER_LOG}"
    if is_overloaded(samples.store, [samples.request] if samples.request else samples.store.operations()):
        return LOWER_LOAD
    return see_failures(share, has_faults=bool(case.faults))


def _unreported_wait_s(case: Case, samples: Samples) -> float:
    """For `max`: how long users were blocked, if their requests ceased then. Other waits may be for a push."""
    limit, blocked_s = samples.limit, case.latency.evidence.longest_blocked_s if case.latency else 0.0
    is_of_a_part = limit.phase or limit.stage or samples.info or samples.selection
    if not blocked_s or not limit.statistic.is_greatest or is_of_a_part:
        return 0.0
    silent = {incident.name for incident in case.outages.incidents if incident.has_blocked_users}
    return blocked_s if silent and (not samples.request or silent == {samples.request}) else 0.0


def _measure(faults: Sequence[FaultRecord], samples: Samples) -> float | None:
    whole = _whole(samples.store)
    if not (samples.info or samples.store.viewed.seconds() or samples.store.refused.count()):
        return None
    periods, stage = periods_of(faults, whole[1]), samples.limit.stage
    whole = stage.within(whole) if stage else whole
    if samples.limit.phase == DURING:
        return samples.figure_during(periods, whole) if samples.stretches or not stage else None
    if (measured := samples.figure()) is None or samples.limit.phase != AFTER:
        return measured
    # The time between faults must neither dilute what followed the last one, nor stand in for it.
    last_s = samples.stretches[-1][1] if stage else whole[1]  # a stage may end in a further fault
    final = samples.within(*((start, end) for start, end in samples.stretches if end == last_s)).figure()
    return None if final is None else samples.limit.worst([measured, final])


def _remarks(samples: Samples, measured: float | None) -> Iterator[str]:
    """Say what a figure includes or leaves out, where its name does not."""
    limit, span = samples.limit, samples.load
    pauses_s = [span.paused_s(*part) for part in samples.stretches] if span and limit.statistic.is_rate else []
    if paused_s := round(sum(pauses_s)):
        yield f"leaving out {paused_s} s of planned silence"
    if samples.info:
        values = samples.values
        is_late = limit.bounds_waits and values.incomplete.maximum > limit.value
        if values.failed or (values.unfinished and (is_late or not values.complete.count)):
            yield f"{values.complete.count} blocks completed, {values.failed} failed, {values.unfinished} unfinished"
        return
    if samples.selection and samples.task:
        if empty := samples.selection.empty_runs:
            yield f"leaving out {plural(empty, 'run')} that sent no request"
        if limit.statistic.counts_failures and samples.outcomes[1] and not (limit.window_s or limit.phase):
            yield f"{samples.outcomes[1]} of {plural(sum(samples.outcomes), 'run')} failed"
        return
    if not limit.statistic.counts_samples and (untimed := samples.untimed):
        yield f"leaving out {plural(untimed, 'event')} without a response time"
    if limit.statistic.counts_failures and (refused := samples.total_of(samples.refusals)):
        yield f"including {plural(refused, 'failed connection attempt')} after which none succeeded"
    if limit.statistic.counts_failures and (calls := samples.refused_calls):
        yield f"including {plural(calls, 'call')} that the circuit breaker refused"
    if raised := samples.total_of(samples.raised):
        yield f"including {plural(raised, 'unreported call')} that raised an exception"
    if pushes := samples.total_of(samples.failed_pushes):
        yield f"including {plural(pushes, 'pushed message')} that failed"
    if sends := samples.sends:
        yield f"leaving out {plural(sends, 'send')} without a reply"
    if intervals := samples.intervals:
        yield f"leaving out {plural(intervals, 'interval')} between pushes"
    excluded = 0 if limit.statistic.is_greatest else limit.statistic.unsampled_share
    is_kept = limit.bounds_waits and measured is not None and limit.holds(measured)
    if is_kept and (failed := sum(samples.outcomes[1:])) > excluded * sum(samples.outcomes):
        yield f"only a lower bound if a timeout ended any of {plural(failed, 'failed request')}"


def _who_measures(store: LatencyStore, limit: Limit) -> str:
    """Say that the limit names a built-in metric that Locust's clients lack."""
    name = names.bare_name(limit.operation or "")
    is_lacking = store.evidence.heard and (name in ("connect", "tls") or name.startswith("first byte "))
    return " (Locust's own clients do not record it; use swarmproof's FastHttpUser)" if is_lacking else ""


def _whole(store: LatencyStore) -> Stretch:
    if store.viewed is not store:  # the last task may end after the last request
        first, end = _whole(store.viewed)
        return first, max([end, *(at_s + 1 for at_s in store.seconds()[-1:])])
    seconds, load = store.seconds(), store.span()
    extents = [(math.floor(load.begin_s), math.ceil(load.end_s))]
    extents += [(seconds[0], seconds[-1] + 1)] if seconds else []
    extents += [(min(refused), max(refused) + 1)] if (refused := store.refused.by_second()) else []
    extents += [store.metrics.extent] if store.metrics.extent else []
    return min(first for first, _ in extents), max(end for _, end in extents)


def stretches_for(faults: Sequence[FaultRecord], limit: Limit, whole: Stretch) -> list[Stretch]:
    """Return the seconds of a limit's phase that lie in its stage."""
    if limit.stage is None:
        return stretches_of(faults, limit.phase, whole)
    if limit.phase is None:
        return [limit.stage.seconds]
    parts = map(limit.stage.within, stretches_of(faults, limit.phase, whole))
    return [(first, stop) for first, stop in parts if first < stop]


def stretches_of(faults: Sequence[FaultRecord], phase: str | None, whole: Stretch) -> list[Stretch]:
    """Return the whole seconds of a phase. In a run with faults, each second is in exactly one.

    A second in which a fault was injected or healed is `during` it; the time between faults is `after`.
    """
    if phase is None:
        return [whole]
    first, last = whole
    disturbed = touched_seconds(periods_of(faults, last), first, last)
    if not disturbed or phase == DURING:
        return joined(disturbed)
    return joined(range(first, min(disturbed)) if phase == BEFORE else set(range(min(disturbed), last)) - disturbed)
