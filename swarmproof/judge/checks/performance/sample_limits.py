"""The result of a limit on one set of samples: all requests, or one name, class, task or metric."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from swarmproof.core.lookups import lookup
from swarmproof.core.message import LOOK_UP_SLOW, SEE_EXAMPLES, Message
from swarmproof.judge.checks.performance.doubts import Caller, Cause, OfSamples, Outcome, decide
from swarmproof.judge.checks.performance.doubts.flattered_times import successes_of
from swarmproof.judge.checks.performance.evidence import outnumbered_waits, why_weak
from swarmproof.judge.checks.performance.measuring import Samples, why_inapplicable
from swarmproof.judge.checks.performance.remarks import described, described_absence, described_miss
from swarmproof.judge.limit_language import limit_names as names
from swarmproof.judge.limit_language import selectors
from swarmproof.judge.limit_language.limits import AFTER, DURING, Limit, Result, stored_limits
from swarmproof.judge.limit_language.phases import all_seconds, period_of, seconds_with_requests, stretches_for
from swarmproof.judge.wording import plural
from swarmproof.records.derived.planned_work import PlannedWork
from swarmproof.records.measurements.during import periods_of
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import FaultRecord

if TYPE_CHECKING:  # a load that has thresholds needs no histories
    from swarmproof.judge.case import Case


def result_of_samples(case: Case, limit: Limit) -> Result:
    whole = case.latency or LatencyStore()
    store = selectors.store_for(period_of(whole, limit), limit.operation)
    samples = Samples.of(store, limit, stretches_for(case.faults_and_spikes, limit, all_seconds(store)), store.span())
    if samples is None and (why := why_inapplicable(store, limit)):
        return Result.unknown(limit, why)
    if samples is None or _may_mean_the_warm_up(samples, whole):
        return Result(None, False, described_absence(whole, limit, None))
    samples = _in_working_time(case, samples)
    figure = partial(_measure, case.faults_and_spikes)
    measured = figure(samples)
    reading = OfSamples.of(samples, measured, case, figure)
    decision = decide(replace(reading, faults=case.faults_and_spikes, others=_limits_of(case)), Caller.FINAL)
    # A user that was still blocked can show a miss, where waits and missing values would only leave a doubt.
    is_open = decision.doubt is not None and decision.doubt.cause in Cause.WAITS | Cause.UNRECORDED
    if (is_open or decision.outcome is Outcome.MET) and (miss := _miss_by_blocked_users(case, samples, measured)):
        return miss
    if is_open and (miss := _miss_by_successes(reading)):
        return miss
    if decision.why:
        return Result.unknown(limit, decision.why, decision.measured)
    if measured is None:
        return Result(None, False, described_absence(whole, limit, samples))
    if decision.outcome is Outcome.MISSED:
        return Result(measured, False, described_miss(case, limit, samples, measured))
    text = described(whole, limit, samples, measured)
    return Result(measured, True, Message(text), why_weak(samples, whole), outnumbered_waits(case, samples))


@lookup
def _limits_of(case: Case) -> list[Limit]:
    return [limit for limit in stored_limits(case.info.all_thresholds) if isinstance(limit, Limit)]


def _may_mean_the_warm_up(samples: Samples, whole: LatencyStore) -> bool:
    """Whether the name was read as a last word, although the warm-up has a request that it fits as well or better."""
    name = samples.limit.operation
    is_last_word = not samples.selection and names.is_last_word(samples.store, name)
    return is_last_word and samples.request != names.find_request(whole, name)


def _in_working_time(case: Case, samples: Samples) -> Samples:
    """Leave the planned silences out of an amount. A stage's rate is that of its own period, even if its load is 0."""
    limit = samples.limit
    if not limit.statistic.is_amount or (limit.is_upper and limit.window_s) or samples.whole_stage:
        return samples
    requests = [samples.request] if samples.request else []
    return replace(samples, load=_planned_work(case, samples.user_class).working_span(samples.store.span(), requests))


@lookup
def _planned_work(case: Case, user_class: str) -> PlannedWork:
    whole = case.latency or LatencyStore()
    return PlannedWork(case.info.load, (whole.of_class(user_class) if user_class else None) or whole)


def _miss_by_successes(reading: OfSamples) -> Result | None:
    """A time limit holds for the successes too. Their miss has the same doubts as any other."""
    if not (successes := successes_of(reading.samples)) or (least_s := reading.figure(successes)) is None:
        return None
    if decide(OfSamples.of(successes, least_s, reading.run, reading.figure), Caller.FINAL).outcome != Outcome.MISSED:
        return None
    others = plural(sum(successes.outcomes[1:]), "request")
    text = reading.limit.show(least_s, remark=f" or more without the {others} that did not succeed")
    return Result(least_s, False, Message(text, f"{SEE_EXAMPLES}, and {LOOK_UP_SLOW}", details=text))


def _miss_by_blocked_users(case: Case, samples: Samples, measured: float | None) -> Result | None:
    limit, blocked_s = samples.limit, _unreported_wait_s(case, samples)
    if measured is None or blocked_s <= measured or limit.holds(blocked_s):
        return None
    text = f"{limit.show(blocked_s, case.latency)} (a user was still waiting in its client)"
    return Result(blocked_s, False, Message(text))


def _unreported_wait_s(case: Case, samples: Samples) -> float:
    """For `max`: how long users were blocked, if their requests ceased then. Other waits may be for a push."""
    limit, blocked_s = samples.limit, case.latency.evidence.longest_blocked_s if case.latency else 0.0
    is_of_a_part = limit.phase or limit.stage or samples.info or samples.selection
    if not blocked_s or not limit.statistic.is_greatest or is_of_a_part:
        return 0.0
    silent = {incident.name for incident in case.outages.incidents if incident.has_blocked_users}
    return blocked_s if silent and (not samples.request or silent == {samples.request}) else 0.0


def _measure(faults: Sequence[FaultRecord], samples: Samples) -> float | None:
    whole = all_seconds(samples.store)
    if not (samples.info or seconds_with_requests(samples.store.viewed) or samples.store.refused.count()):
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
