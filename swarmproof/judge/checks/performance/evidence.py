"""What the samples leave open about a limit that they keep.

It is unknown if what had not ended, or left no value, could have missed it. It passes with a reservation if long waits
left too few samples, or if the run could not have missed it.
"""

import math
from collections import Counter
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final, Protocol

from swarmproof.core.lookups import lookup
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.limit_language.limit_names import (
    find_metric,
    find_request,
    hanging_blocks_text,
    is_only_of_listeners,
    names_of_load,
)
from swarmproof.judge.limit_language.limits import BEFORE, Limit, misfit
from swarmproof.judge.limit_language.selectors import Selection, selection_for
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.distribution import Distribution
from swarmproof.records.measurements.evidence import BLOCKED_AFTER_S, Evidence
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.metric_store import MetricInfo
from swarmproof.records.measurements.metrics import BUILT_IN, GROUP, METRIC, UNFINISHED
from swarmproof.records.measurements.offered import TASKS
from swarmproof.records.measurements.stream_waits import lower_bound_s
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run.span import Span

if TYPE_CHECKING:
    from swarmproof.judge.case import Case

WHY_MISSING: Final = "because requests or streams failed, had no further event or had not ended"
UNIT_HINTS: Final = {None: "; a time without a unit is in seconds", "m": "; m means minutes"}


def blocked_text(evidence: Evidence) -> str:
    """The users that were blocked without reporting a request, as a phrase; "" when there were none."""
    if not evidence.blocked:
        return ""
    place, (_, longest_s) = max(evidence.blocked.items(), key=lambda item: item[1][1])
    users = plural(sum(count for count, _ in evidence.blocked.values()), "user")
    return f"{users} blocked until stopped without reporting a request, one for at least {longest_s:.1f} s in {place}"


class Measured(Protocol):
    """The judge's `Case`, a report's `Contents`, or the records of a load that is still running."""

    @property
    def latency(self) -> LatencyStore | None: ...

    @property
    def info(self) -> RunInfo: ...


def tolerated_wait_s(case: Measured, samples: Samples, period_s: float) -> float:
    """Return how much of their users' time these samples' percentile leaves out, in a period of this length."""
    return _tolerated_s(case, samples.limit, period_s, samples.user_class, samples.request)


def why_unended_waits_may_miss(case: Measured, limit: Limit, selection: Selection | None = None) -> str:
    """Return why the waits that had not ended with the load leave a limit on a time unknown; "" if they do not.

    With a `selection`, the limit is that of its samples, which names at most a request.
    """
    store = case.latency
    limit = replace(limit, operation=str(selection.selector) or None) if selection else limit
    if store is None or not limit.bounds_waits or limit.phase == BEFORE or is_only_of_listeners(store, limit.operation):
        return ""
    info, selection = find_metric(store, limit.operation), selection_for(store, limit)
    own, request = (selection.store, selection.request) if selection else (store, find_request(store, limit.operation))
    waits = _UnendedWaits(case, limit, store.measured().span(), own, selection, request)
    return waits.of_metric(info) if info else waits.of_requests()


@dataclass(frozen=True)
class _UnendedWaits:
    """The waits behind a limit that were open when their users stopped. Each method describes those that matter."""

    case: Measured
    limit: Limit
    span: Span
    store: LatencyStore
    selection: Selection | None
    request: str | None
    #: Whether they may take the share of the users' time that the percentile leaves out.
    tolerates_some: bool = True

    @property
    def _long_s(self) -> float:
        return max(self.limit.value, BLOCKED_AFTER_S)

    def of_metric(self, info: MetricInfo) -> str:
        if info.kind == GROUP:
            blocks = info.totals[UNFINISHED].distribution().above(self._long_s)
            return self._too_long("block", [(blocks.count, self._counted_s(blocks.mean))], 0) if blocks.count else ""
        if not info.is_time:
            return ""
        unended = self.store.evidence.streams.unended.get(info.name, {}).items()
        streams = [(count, self._counted_s(lower_bound_s(length), at_s)) for (at_s, length), count in unended]
        # A request that hangs adds no value at all. Which requests a script's metric depends on is not known.
        request = info.name.removeprefix(info.kind).strip() if info.kind in BUILT_IN else None
        behind = replace(self, request=request, tolerates_some=not self.limit.statistic.is_greatest)
        return self._too_long("stream", streams, self._long_s) or behind.of_requests()

    def of_requests(self) -> str:
        store, request = self.store, self.request
        # The request of a blocked user has no name yet, and its wait is known only to BLOCKED_AFTER_S.
        blocked_s = self._counted_s(store.evidence.longest_blocked_s) if self._may_be_blocked() else 0
        if blocked_s and blocked_s + BLOCKED_AFTER_S > self.limit.value:
            return blocked_text(store.evidence)
        if self.limit.stage:
            cut = store.abandoned(self.span.end_s, [request] if request else None)
            waits = [(one.count, self._counted_s(one.waited_s, one.begin_s + one.waited_s)) for one in cut]
        else:
            unanswered = unanswered_of(store, request)
            waits = [(count, longest_us / 1e6) for count, longest_us in unanswered]
        return self._too_long("task" if self.selection and self.selection.is_task else "request", waits, self._long_s)

    def _may_be_blocked(self) -> bool:
        heard = self.store.evidence.heard
        if self.selection:  # the time of a task includes its blocked calls
            return not self.selection.is_task and not heard.isdisjoint(self.store.operations())
        return not self.request or self.request in heard

    def _counted_s(self, waited_s: float, until_s: float | None = None) -> float:
        """Return the part of a wait that lies in the limit's stage. By default it lasted to the end of the load."""
        stage = self.limit.stage
        return stage.part_of_wait_s(waited_s, self.span.end_s if until_s is None else until_s) if stage else waited_s

    def _too_long(self, thing: str, waits: list[tuple[int, float]], over_s: float) -> str:
        waits = [(count, waited_s) for count, waited_s in waits if waited_s > over_s]
        period_s = self.limit.stage.step.length_s if self.limit.stage else self.span.length_s
        tolerated_s = 0.0
        if waits and self.tolerates_some:
            tolerated_s = _tolerated_s(self.case, self.limit, period_s, self.store.user_class, self.request)
        if sum(count * waited_s for count, waited_s in waits) <= tolerated_s:
            return ""
        things, least_s = plural(sum(count for count, _ in waits), thing), max(waited_s for _, waited_s in waits)
        return f"{things} had not ended, one after at least {least_s:.1f} s, and waiting users add no further samples"


def unanswered_of(store: LatencyStore, request: str | None) -> list[tuple[int, int]]:
    """Return the entries of `store.unanswered()` for one request, or for all."""
    found = _unanswered(store)
    return [found[name] for name in ([request] if request else found) if name in found]


@lookup
def _unanswered(store: LatencyStore) -> dict[str, tuple[int, int]]:
    return store.unanswered()


def _tolerated_s(case: Measured, limit: Limit, period_s: float, user_class: str, request: str | None = None) -> float:
    """The share of the users' time that the percentile leaves out. Only classes that the limit concerns count.

    A waiting user sends nothing more, so a hang adds one sample per user. It is weighed by its length instead.
    """
    load = case.info.load
    users = load.users or 1
    accounts = case.latency.evidence.load.classes if case.latency else {}
    senders = [name for name, account in accounts.items() if request in account.requests]
    classes = [user_class] if user_class else senders or list(accounts)
    if limit.stage and accounts:
        seconds = range(*limit.stage.seconds)
        user_s = sum(accounts[name].running[at_s] for name in accounts.keys() & classes for at_s in seconds)
        users = max(user_s / len(seconds), 1)
    elif (load.profile.class_groups or user_class or len(classes) < len(accounts)) and case.latency:
        user_s = sum(account.running.total() for name, account in accounts.items() if name in classes)
        users = max(user_s / max(case.latency.span().length_s, 1), 1)
    return limit.statistic.unsampled_share * users * period_s


def why_hanging_blocks_may_miss(samples: Samples) -> str:
    """Return why a group's `fail_ratio` is unknown; "" if it holds even if all its hanging blocks fail."""
    limit, info = samples.limit, samples.info
    if not (info and limit.statistic.counts_failures):
        return ""
    # Hanging blocks are recorded when the load ends, so only the last window has them.
    from_s = int(samples.store.span().end_s) - limit.window_s if limit.window_s else 0
    last = samples.within(*((max(start, from_s), end) for start, end in samples.stretches))
    return hanging_blocks_text(info, last.values, limit.holds)


def why_missing_values_may_miss(samples: Samples) -> str:
    """Return why a limit is unknown; "" if it holds even if every missing value of a stream or group is bad."""
    limit, info = samples.limit, samples.info
    # The time of a failed block can raise a level, but it is no bound for any other figure.
    if info and limit.statistic.is_unordered and (failed := samples.values.failed):
        return f"it leaves out {plural(failed, 'block')} that failed"
    if info and limit.bounds_waits and (missing := missing_values(samples.store, info.name, limit.value)):
        allowed = limit.statistic.ignored_share
        for window in samples.windows():
            count, values = window.total_of(missing), window.values.complete
            if count and values.above(limit.value).count + count > allowed * (values.count + count):
                return f"{plural(count, 'value')} could not be measured, {WHY_MISSING}"
    return ""


def missing_values(store: LatencyStore, name: str, at_least_s: float) -> Counter[int]:
    """Count, by second, the values of a metric that were never measured, and may be this long."""
    found = Counter[int]()
    for (second, length), count in store.evidence.streams.missing.get(name, {}).items():
        if lower_bound_s(length) >= at_least_s:
            found[second] += count
    return found


def counts_waits(load: LoadInfo, limit: Limit, user_class: str) -> bool:
    """Whether each request that was due is a sample. A late task delays only its first, which may have another name."""
    if load.profile.class_groups:
        groups = (group for group in load.profile.groups if not user_class or user_class in group.classes)
        return not limit.operation and all(group.rate and not group.unscheduled for group in groups)
    return load.is_open and not load.unscheduled_classes and not (load.rate_counts == TASKS and limit.operation)


def outnumbered_waits(case: Case, samples: Samples) -> str:
    """For `not_checked`: long waits that ended, but left too few samples to miss the limit; "" without any."""
    load, limit, info = case.info.load, samples.limit, samples.info
    if not limit.bounds_waits or limit.statistic.is_greatest or (info and info.kind == METRIC):
        return ""
    long_s = max(limit.value, BLOCKED_AFTER_S)
    if info:
        every = Distribution.merged([samples.values.complete.pack(), samples.values.incomplete.pack()])
        slow = every.above(long_s)
        total, count, sum_s, longest_s = every.count, slow.count, slow.sum, slow.maximum
    else:
        waits = samples.times.above(long_s * 1e6)
        total, count, sum_s, longest_s = samples.times.total, waits.total, waits.sum_us / 1e6, waits.max_us / 1e6
    if not count or counts_waits(load, limit, samples.user_class):
        return ""
    if sum_s <= _tolerated_s(case, limit, min(samples.length_s, limit.window_s or math.inf), samples.user_class):
        return ""
    remedies = "max or recovery" if limit.phase != BEFORE and case.fault_periods else "max"
    return (
        f"threshold {limit.left} does not reflect waits of up to {longest_s:.1f} s: waiting users send "
        f"nothing, so these are only {count} of {plural(total, 'sample')}; "
        f"set a threshold on {remedies}{'' if load.is_open or load.profile.class_groups else ', or use --rate'}"
    )


def why_weak(samples: Samples, whole: LatencyStore) -> str:
    """Return `Result.weakness`, or "" if passing means what the limit says. `whole` includes the warm-up."""
    limit, info, store = samples.limit, samples.info, samples.store
    if why := misfit(limit):  # only in runs of earlier releases
        return f"has a wrong unit: {why}"
    if info and info.kind == METRIC and limit.statistic.can_be_time:
        return ""  # a script may add any value
    if limit.holds(0) and limit.holds(1 if limit.statistic.is_ratio else math.inf):
        return "could not have been missed: every possible value passes"
    if limit.statistic.is_ratio and limit.is_upper and limit.value == 1 and limit.unit is None:
        return "is missed only by a share of 100%; for one per cent write 1%"
    if limit.is_of_distribution:
        if samples.request in names_of_load(whole.listeners) and limit.unit is not None:
            return ""  # a listener can wait for longer than the load lasts
        longest_s = info.values().complete.maximum if info else whole.histogram(samples.request).max_us / 1e6
        why = why_beyond_the_run(limit, whole, longest_s)
        return why and f"could not have been missed: {why}"
    if not info and store.untimed(samples.request) and _needs_untimed_events(samples):
        return "passed only by counting events without a response time, which do not show that the server answered"
    return ""


def why_beyond_the_run(limit: Limit, whole: LatencyStore, longest_s: float = 0) -> str:
    """Say that a limit allows more time than the load took, unless the script has reported such a time."""
    length_s = whole.span().length_s
    if not (limit.is_upper and longest_s <= length_s + 1 < limit.value):  # the last requests end after the load
        return ""
    return f"it allows {limit.value:g} s, and the load lasted {length_s:.0f} s{UNIT_HINTS.get(limit.unit, '')}"


def _needs_untimed_events(samples: Samples) -> bool:
    limit, has_timed = samples.limit, samples.store.timed(samples.request).total > 0
    if limit.statistic.is_ratio:
        return limit.is_upper and not has_timed
    rates = ((sum(part.outcomes) - part.untimed) / part.length_s for part in samples.windows() if part.length_s)
    is_overall_rate = limit.statistic.is_rate and limit.operation is None
    return is_overall_rate and has_timed and not all(map(limit.holds, rates))
