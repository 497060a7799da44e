"""The wording of a limit's result: its figure, what that includes or leaves out, and the next step after a miss."""

from collections import Counter
from collections.abc import Iterator
from itertools import chain
from typing import TYPE_CHECKING

from swarmproof.core.listing import name_some
from swarmproof.core.message import LOOK_UP_SLOW, LOWER_LOAD, SERVER_LOG, Message, see_failures
from swarmproof.core.units import US_PER_S
from swarmproof.judge.checks.delivery.empty_feeds import empty_feeds
from swarmproof.judge.checks.delivery.lag import was_bottleneck
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.limit_language import limit_names as names
from swarmproof.judge.limit_language import selectors
from swarmproof.judge.limit_language.limits import Limit, Result
from swarmproof.judge.verdict import lasting, plural
from swarmproof.records.measurements.latency import RESPONSE, SERVICE, LatencyStore
from swarmproof.records.measurements.metrics import BUILT_IN, GROUP
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.load_info import LoadInfo
lazy from swarmproof.judge.outages.reconnects import is_overloaded

if TYPE_CHECKING:  # a load that has thresholds needs no histories
    from swarmproof.judge.case import Case


def described(whole: LatencyStore, limit: Limit, samples: Samples, measured: float) -> str:
    return limit.show(measured, whole) + _remarks(samples, measured)


def described_miss(case: Case, limit: Limit, samples: Samples, measured: float) -> Message:
    text = described(case.latency or LatencyStore(), limit, samples, measured)
    is_of_failures = limit.statistic.is_ratio and limit.is_upper and measured > 0 and not samples.info
    step = _step_for_failures(case, samples, measured) if is_of_failures else ""
    if not step and (samples.info is None or samples.info.kind in (GROUP, *BUILT_IN)):
        step = limit.explain_direction(measured)
    return Message(text, step, details=text)


def described_absence(whole: LatencyStore, limit: Limit, samples: Samples | None) -> Message:
    """Say that a limit has no figure. Without `samples`, its name refers to nothing."""
    remarks = _remarks(samples, None) if samples else _who_measures(whole, limit)
    text = f"{limit.left} was not measured{names.name_note(whole, limit.operation)}{remarks}"
    return Message(text, _remedy_for_unmeasured(whole, limit.operation), details=text)


def _remarks(samples: Samples, measured: float | None) -> str:
    """Say what a figure includes or leaves out, where its name does not."""
    if samples.info:
        remarks = _on_blocks(samples)
    elif samples.selection and samples.task:
        remarks = _on_tasks(samples, samples.selection.empty_runs)
    else:
        remarks = chain(_on_requests(samples), _on_timeouts(samples, measured))
    return "".join(f" ({text})" for text in chain(_on_silence(samples), remarks))


def _on_silence(samples: Samples) -> Iterator[str]:
    span = samples.load if samples.limit.statistic.is_rate else None
    if span and (paused_s := round(sum(span.paused_s(*part) for part in samples.stretches))):
        yield f"leaving out {paused_s} s of planned silence"


def _on_blocks(samples: Samples) -> Iterator[str]:
    limit, values = samples.limit, samples.values
    is_late = limit.bounds_waits and values.incomplete.maximum > limit.value
    if values.failed or (values.unfinished and (is_late or not values.complete.count)):
        yield f"{values.complete.count} blocks completed, {values.failed} failed, {values.unfinished} unfinished"


def _on_tasks(samples: Samples, empty_runs: int) -> Iterator[str]:
    limit = samples.limit
    if empty_runs:
        yield f"leaving out {plural(empty_runs, 'run')} that sent no request"
    if limit.statistic.counts_failures and samples.outcomes[1] and not (limit.window_s or limit.phase):
        yield f"{samples.outcomes[1]} of {plural(sum(samples.outcomes), 'run')} failed"


def _on_requests(samples: Samples) -> Iterator[str]:
    statistic = samples.limit.statistic
    if not statistic.counts_samples and (untimed := samples.untimed):
        yield f"leaving out {plural(untimed, 'event')} without a response time"
    if statistic.counts_failures and (refused := samples.total_of(samples.refusals)):
        yield f"including {plural(refused, 'failed connection attempt')} after which none succeeded"
    if statistic.counts_failures and (calls := samples.refused_calls):
        yield f"including {plural(calls, 'call')} that the circuit breaker refused"
    if raised := samples.total_of(samples.raised):
        yield f"including {plural(raised, 'unreported call')} that raised an exception"
    if pushes := samples.total_of(samples.failed_pushes):
        yield f"including {plural(pushes, 'pushed message')} that failed"
    if sends := samples.sends:
        yield f"leaving out {plural(sends, 'send')} without a reply"
    if intervals := samples.intervals:
        yield f"leaving out {plural(intervals, 'interval')} between pushes"


def _on_timeouts(samples: Samples, measured: float | None) -> Iterator[str]:
    limit = samples.limit
    excluded = 0 if limit.statistic.is_greatest else limit.statistic.unsampled_share
    is_kept = limit.bounds_waits and measured is not None and limit.holds(measured)
    if is_kept and (failed := sum(samples.outcomes[1:])) > excluded * sum(samples.outcomes):
        yield f"only a lower bound if a timeout ended any of {plural(failed, 'failed request')}"


def _who_measures(store: LatencyStore, limit: Limit) -> str:
    """Say that the limit names a built-in metric that Locust's clients lack."""
    name = names.bare_name(limit.operation or "")
    is_lacking = store.evidence.heard and (name in ("connect", "tls") or name.startswith("first byte "))
    return " (Locust's own clients do not record it; use swarmproof's FastHttpUser)" if is_lacking else ""


def _remedy_for_unmeasured(store: LatencyStore, name: str | None) -> str:
    selection = selectors.selection_of(store, name)
    if selection and selection.selector.name and not selection.request:
        of_class = store.of_class(selection.selector.user_class)
        if of_class and (sent := of_class.operations()):
            return f"check the name in the threshold: {selection.selector.user_class} sent only {name_some(sent)}"
    return names.remedy_for_unmeasured(store, name)


def _step_for_failures(case: Case, samples: Samples, share: float) -> str:
    if case.latency and names.is_only_of_listeners(case.latency, samples.request):
        return f"look up {samples.request}, which failed in test_start or test_stop, in {SERVER_LOG}"
    if is_overloaded(samples.store, [samples.request] if samples.request else samples.store.operations()):
        return LOWER_LOAD
    return see_failures(share, has_faults=bool(case.faults))


def step_for_slow_requests(store: LatencyStore, load: LoadInfo, limit: Limit, result: Result) -> str:
    """Name the request to look at; "" unless the limit is on the response times of requests."""
    if not limit.accepts_times or (limit.operation and names.find_metric(store, limit.operation)):
        return ""
    if was_bottleneck(load):
        return "measure again when the load generator keeps up, because these times include its delay"
    if step := _step_for_backlog(store, load, limit):
        return step
    name = result.requests[0] if result.requests else _most_often_slow(store, limit)
    return name and f"see in the report's timeline when {name} was slow, and {LOOK_UP_SLOW}"


def _step_for_backlog(store: LatencyStore, load: LoadInfo, limit: Limit) -> str:
    """Advise more users if the server was quick, and the requests were only sent late; else return ""."""
    if not load.is_open or selectors.selection_for(store.measured(), limit) or store.unanswered():
        return ""
    seconds = limit.stage.seconds if limit.stage else (None, None)
    slowest_us = max((store.histogram(name, SERVICE, *seconds).max_us for name in store.operations()), default=0)
    if not (slowest_us and limit.holds(slowest_us / US_PER_S)):
        return ""
    step = f"{feeds}; {feeds.remedy}" if (feeds := empty_feeds(load, store)) else "add users, or lower the rate"
    return (
        f"the server answered each request within {lasting(slowest_us * 1000)}, and the rest of these times passed "
        f"before they were sent: {step}"
    )


def _most_often_slow(store: LatencyStore, limit: Limit) -> str:
    """Return the request that has the most times beyond the limit; "" if none has any."""
    covered = selectors.covered_requests(store, [limit.operation])
    slow = [name for name in store.operations() if not covered.isdisjoint((name, None))]
    slow = [name for name in slow if store.evidence.role_of(name) is Role.REQUEST]
    selection = selectors.selection_for(store.measured(), limit)
    own = selection.store if selection and not selection.is_task else store.measured()
    seconds = limit.stage.seconds if limit.stage else (None, None)
    times = {name: own.histogram(name, RESPONSE, *seconds) for name in slow}
    beyond = Counter({name: one.above(limit.value * US_PER_S).total for name, one in times.items()})
    return next((name for name, _ in (+beyond).most_common(1)), "")
