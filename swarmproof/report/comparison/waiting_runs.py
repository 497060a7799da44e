"""Decides whether users that were still waiting for a reply or a push can have hidden a regression."""

from dataclasses import replace
from typing import Final

from swarmproof.core.units import US_PER_S
from swarmproof.judge.checks.performance.doubts import Caller, OfSamples, decide
from swarmproof.judge.checks.performance.doubts import Outcome as Standing
from swarmproof.judge.checks.performance.doubts.hung_requests import indeterminate_in
from swarmproof.judge.checks.performance.evidence import unanswered_of
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.checks.performance.open_waits import open_wait_s
from swarmproof.judge.limit_language.limits import Limit
from swarmproof.judge.limit_language.selectors import store_for
from swarmproof.records.measurements.stream_waits import lower_bound_s
from swarmproof.report.comparison.change import Change
from swarmproof.report.comparison.figures import whole_samples
from swarmproof.report.contents import Contents

#: Both runs may end with long waits, as with long polls or the pushes of a finished job. These then differ by up to
#: this factor, because the load ends at another point of their rhythm.
_ALIKE: Final = 2


def open_waits_text(change: Change, base_s: float, base: Contents, run: Contents) -> str:
    """Return why a limit on a time or on failures that has passed is unknown, as the same threshold would be."""
    if not (change.above and (change.statistic.can_be_time or change.statistic.counts_failures)):
        return ""
    allowed, unit = change.limit(base_s), "s" if change.statistic.can_be_time else None
    # Unlike a threshold, a compared figure without a name includes the intervals between pushes.
    intervals = [] if change.operation else sorted(run.latency.evidence.intervals & set(run.latency.request_rows()))
    limits = (
        Limit(change.text, "", change.metric, name, None, None, "<=", allowed, unit, aborts=False)
        for name in (change.operation, *intervals)
    )
    return next(filter(None, (_why_unknown(limit, base, run) for limit in limits)), "")


def _why_unknown(limit: Limit, base: Contents, run: Contents) -> str:
    before, after = _samples_of(base, limit), _samples_of(run, limit)
    if before and after and limit.statistic.counts_failures:  # it may have as many indeterminate requests as the base
        usual = before.total_of(indeterminate_in(before)) / max(sum(before.outcomes), 1)
        after = replace(after, limit=replace(after.limit, value=limit.value + usual))
    if not (after and (why := decide(OfSamples(Standing.MET, None, after.limit, run, after), Caller.COMPARE).why)):
        return ""
    is_as_in_base = limit.bounds_waits and before and _waited_s(after, run) <= _ALIKE * _waited_s(before, base)
    return "" if is_as_in_base else f"in the run, {why.sentence}"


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
