"""Asks for the doubts that a threshold at the allowed figure would have, and whether the base shares them."""

from dataclasses import replace
from typing import Final

from swarmproof.core.message import Message
from swarmproof.core.units import US_PER_S
from swarmproof.judge.checks.performance.doubts import Caller, Cause, Decision, OfNames, OfSamples, decide
from swarmproof.judge.checks.performance.doubts import Outcome as Standing
from swarmproof.judge.checks.performance.doubts.hung_requests import indeterminate_in
from swarmproof.judge.checks.performance.evidence import unanswered_of
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.checks.performance.open_waits import open_wait_s
from swarmproof.judge.limit_language.limits import Limit, Result, stored_limits
from swarmproof.judge.limit_language.selectors import store_for
from swarmproof.records.measurements.evidence import BLOCKED_AFTER_S
from swarmproof.records.measurements.stream_waits import lower_bound_s
from swarmproof.report.comparison.change import Change
from swarmproof.report.comparison.figures import whole_samples
from swarmproof.report.contents import Contents

#: Both runs may end with long waits, as with long polls or the pushes of a finished job. These then differ by up to
#: this factor, because the load ends at another point of their rhythm.
_ALIKE: Final = 2


def open_waits_text(change: Change, base_s: float, base: Contents, run: Contents) -> str:
    """Return why waits leave a limit on a time or on failures unknown that has passed."""
    # Unlike a threshold, a compared figure without a name includes the intervals between pushes.
    intervals = [] if change.operation else sorted(run.latency.evidence.intervals & set(run.latency.request_rows()))
    limits = (_threshold(change, base_s, name) for name in (change.operation, *intervals))
    return next(filter(None, (_why_waits_matter(limit, base, run) for limit in limits if limit)), "")


def untimed_calls_text(change: Change, base_s: float, base: Contents, run: Contents) -> str:
    """Return why calls without a time leave such a limit unknown. Runs that both time no reply are comparable."""
    if not ((limit := _threshold(change, base_s, change.operation)) and (after := _samples_of(run, limit))):
        return ""
    why = as_threshold(after, run, Cause.UNRECORDED).why
    if not why and (why := as_threshold(after, run, Cause.SAMPLES).why):
        before = _samples_of(base, limit)
        why = None if before and as_threshold(before, base, Cause.SAMPLES).why else why
    return f"in the run, {why.sentence}" if why else ""


def folded_names_text(change: Change, base_s: float, name: str, run: Contents) -> str:
    """Return why such a limit is unknown if `name` is the row of many names."""

    def result_of(limit: Limit) -> Result:
        figure = samples.figure() if (samples := _samples_of(run, limit)) else None
        return Result(figure, figure is not None and limit.holds(figure), Message(limit.left))

    if not (limit := _threshold(change, base_s, change.operation)):
        return ""
    why = decide(OfNames(Standing.MET, None, {name: limit}, result_of), Caller.COMPARE).why
    return why.sentence if why else ""


def as_threshold(samples: Samples, contents: Contents, causes: Cause) -> Decision:
    """Decide on samples that keep their limit, with the faults and thresholds of their run."""
    others = [limit for limit in stored_limits(contents.info.all_thresholds) if isinstance(limit, Limit)]
    reading = OfSamples(Standing.MET, None, samples.limit, contents, samples, faults=contents.faults, others=others)
    return decide(reading, Caller.COMPARE, causes)


def _threshold(change: Change, base_s: float, name: str | None) -> Limit | None:
    """Return the threshold at the allowed figure; None unless that is an upper limit on a time or on failures."""
    if not (change.above and (change.statistic.can_be_time or change.statistic.counts_failures)):
        return None
    unit = "s" if change.statistic.can_be_time else None
    return Limit(change.text, "", change.metric, name, None, None, "<=", change.limit(base_s), unit, aborts=False)


def _why_waits_matter(limit: Limit, base: Contents, run: Contents) -> str:
    if not (after := _samples_of(run, limit)):
        return ""
    before = _samples_of(base, limit)
    if before and limit.statistic.counts_failures:  # it may have as many indeterminate requests as the base
        usual = before.total_of(indeterminate_in(before)) / max(sum(before.outcomes), 1)
        after = replace(after, limit=replace(after.limit, value=limit.value + usual))
    decision = as_threshold(after, run, Cause.WAITS)
    if not (decision.doubt and decision.why):
        return ""
    waited = _long_waits_per_s if decision.doubt.name == "long-waits" else _waited_s
    is_as_in_base = limit.bounds_waits and before and waited(after, run) <= _ALIKE * waited(before, base)
    return "" if is_as_in_base else f"in the run, {decision.why.sentence}"


def _long_waits_per_s(samples: Samples, contents: Contents) -> float:
    """Return how many users were, on average, in a wait of over a second that exceeded the limit."""
    least_s = max(samples.limit.value, BLOCKED_AFTER_S)
    if samples.info:
        waited_s = samples.values.complete.above(least_s).sum
    else:
        waited_s = samples.times.above(least_s * US_PER_S).sum_us / US_PER_S
    return waited_s / max(contents.latency.span().length_s, 1)


def _waited_s(samples: Samples, contents: Contents) -> float:
    """Return the sum of the waits that had not ended."""
    store = samples.store
    unanswered = unanswered_of(store, samples.request)
    waits_s = [count * longest_us / US_PER_S for count, longest_us in unanswered]
    waits_s += [count * longest_s for count, longest_s in store.evidence.blocked.values()]
    if samples.info and (unended := store.evidence.streams.unended.get(samples.info.name)):
        waits_s += [count * lower_bound_s(length) for (_, length), count in unended.items()]
    return sum(waits_s) + open_wait_s(samples, contents.info)


def _samples_of(contents: Contents, limit: Limit) -> Samples | None:
    return whole_samples(contents.latency, limit, store_for(contents.latency, limit.operation))
