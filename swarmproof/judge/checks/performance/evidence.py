"""What the samples leave open about a limit that they keep.

It is unknown if what had not ended, or left no value, could have missed it. It passes with a reservation if long waits
left too few samples, or if the run could not have missed it.
"""

import math
from collections import Counter
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol

from swarmproof.core.message import Message
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.checks.performance.open_waits import why_open_waits_may_miss
from swarmproof.judge.checks.performance.stage_limits import why_later_ends_may_miss
from swarmproof.judge.checks.performance.unrecorded_calls import why_raised_calls_may_miss, why_refused_calls_may_miss
from swarmproof.judge.limit_language.limit_names import (
    find_metric,
    find_request,
    is_only_of_listeners,
    why_hangs_may_fail,
)
from swarmproof.judge.limit_language.limits import BEFORE, Limit, misfit
from swarmproof.judge.limit_language.selectors import selection_for
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.distribution import Distribution
from swarmproof.records.measurements.evidence import BLOCKED_AFTER_S, Evidence
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.metrics import BUILT_IN, GROUP, METRIC, UNFINISHED
from swarmproof.records.measurements.offered import TASKS
from swarmproof.records.measurements.stream_waits import lower_bound_s
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import RunInfo
lazy from swarmproof.judge.checks.load.starved_stages import why_stage_lacked_rows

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
    """The judge's `Case`, or a report's `Contents`."""

    @property
    def latency(self) -> LatencyStore | None: ...

    @property
    def load(self) -> dict[str, Any]: ...

    @property
    def info(self) -> RunInfo: ...


def why_unproven(case: Measured, samples: Samples) -> Message | None:
    """Return why a limit is unknown although these samples keep it; None if it passes."""
    return why_waits_may_miss(case, samples) or why_values_are_missing(samples) or why_refused_calls_may_miss(samples)


def why_waits_may_miss(case: Measured, samples: Samples) -> Message | None:
    """Return which waits for a reply or a push had not ended, and could have missed the limit, if any.

    Waits for rows count too, if they spared the server a part of the limit's stage.
    """
    limit, selection = samples.limit, samples.selection
    if limit.stage and case.latency and (why := why_stage_lacked_rows(case.latency, case.info, limit.stage)):
        return why
    if unended := why_undecided(
        case, replace(limit, operation=str(selection.selector) or None) if selection else limit
    ):
        return Message(unended)
    tolerated_s = partial(_tolerated_s, case, samples.limit, user_class=samples.user_class, request=samples.request)
    if limit.stage and (why := why_later_ends_may_miss(samples, tolerated_s(limit.stage.step.length_s))):
        return why
    return why_open_waits_may_miss(samples, case.info, tolerated_s)


def why_undecided(case: Measured, limit: Limit) -> str:
    """Return why the waits that had not ended with the load leave a limit on a time unknown; "" if they do not."""
    store = case.latency
    if store is None or not limit.bounds_waits or limit.phase == BEFORE or is_only_of_listeners(store, limit.operation):
        return ""
    info, request = find_metric(store, limit.operation), find_request(store, limit.operation)
    span, stage = store.measured().span(), limit.stage
    long_s, period_s = max(limit.value, BLOCKED_AFTER_S), stage.step.length_s if stage else span.length_s
    if selection := selection_for(store, limit):
        store, request = selection.store, selection.request
    user_class, tolerates_some = store.user_class, True

    def counted_s(waited_s: float, until_s: float = span.end_s) -> float:
        return stage.part_of_wait_s(waited_s, until_s) if stage else waited_s

    def too_long(thing: str, waits: list[tuple[int, float]], over_s: float = long_s) -> str:
        waits = [(count, waited_s) for count, waited_s in waits if waited_s > over_s]
        tolerated_s = _tolerated_s(case, limit, period_s, user_class, request) if waits and tolerates_some else 0.0
        if sum(count * waited_s for count, waited_s in waits) <= tolerated_s:
            return ""
        things, least_s = plural(sum(count for count, _ in waits), thing), max(waited_s for _, waited_s in waits)
        return f"{things} had not ended, one after at least {least_s:.1f} s, and waiting users add no further samples"

    if info:
        if info.kind == GROUP:
            blocks = info.totals[UNFINISHED].distribution().above(long_s)
            return too_long("block", [(blocks.count, counted_s(blocks.mean))], 0) if blocks.count else ""
        if not info.is_time:
            return ""
        unended = store.evidence.streams.unended.get(info.name, {}).items()
        streams = [(count, counted_s(lower_bound_s(length), at_s)) for (at_s, length), count in unended]
        if why := too_long("stream", streams):
            return why
        # A request that hangs adds no value at all. Which requests a script's metric depends on is not known.
        tolerates_some = not limit.statistic.is_greatest
        request = info.name.removeprefix(info.kind).strip() if info.kind in BUILT_IN else None
    # The request of a blocked user has no name yet, and its wait is known only to BLOCKED_AFTER_S.
    may_be_blocked = not request or request in store.evidence.heard
    if selection:  # the time of a task includes its blocked calls
        may_be_blocked = not selection.is_task and not store.evidence.heard.isdisjoint(store.operations())
    blocked_s = counted_s(store.evidence.longest_blocked_s) if may_be_blocked else 0
    if blocked_s and blocked_s + BLOCKED_AFTER_S > limit.value:
        return blocked_text(store.evidence)
    thing = "task" if selection and selection.is_task else "request"
    if stage:
        cut = store.abandoned(span.end_s, [request] if request else None)
        return too_long(thing, [(one.count, counted_s(one.waited_s, one.begin_s + one.waited_s)) for one in cut])
    unanswered = (wait for name, wait in store.unanswered().items() if not request or name == request)
    return too_long(thing, [(count, longest_us / 1e6) for count, longest_us in unanswered])


def _tolerated_s(case: Measured, limit: Limit, period_s: float, user_class: str, request: str | None = None) -> float:
    """The share of the users' time that the percentile leaves out. Only classes that the limit concerns count.

    A waiting user sends nothing more, so a hang adds one sample per user. It is weighed by its length instead.
    """
    load = LoadInfo.from_json(case.load)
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


def why_values_are_missing(samples: Samples) -> Message | None:
    """Return why a limit is unknown; None if it holds even if every missing value of a stream, group or call is bad."""
    limit, info = samples.limit, samples.info
    if info and limit.statistic.counts_failures:
        # Hanging blocks are recorded when the load ends, so only the last window has them.
        from_s = int(samples.store.span().end_s) - limit.window_s if limit.window_s else 0
        last = samples.within(*((max(start, from_s), end) for start, end in samples.stretches))
        why = why_hangs_may_fail(info, last.values, limit.holds)
        return Message(why) if why else None
    # The time of a failed block can raise a level, but it is no bound for any other figure.
    if info and limit.statistic.is_unordered and (failed := samples.values.failed):
        return Message(f"it leaves out {plural(failed, 'block')} that failed")
    if info and limit.bounds_waits and (missing := missing_values(samples.store, info.name, limit.value)):
        allowed = limit.statistic.ignored_share
        for window in samples.windows():
            count, values = window.total_of(missing), window.values.complete
            if count and values.above(limit.value).count + count > allowed * (values.count + count):
                return Message(f"{plural(count, 'value')} could not be measured, {WHY_MISSING}")
    return why_raised_calls_may_miss(samples)


def missing_values(store: LatencyStore, name: str, at_least_s: float) -> Counter[int]:
    """Count, by second, the values of a metric that were never measured, and may be this long."""
    found = Counter[int]()
    for (second, length), count in store.evidence.streams.missing.get(name, {}).items():
        if lower_bound_s(length) >= at_least_s:
            found[second] += count
    return found


def _counts_waits(load: LoadInfo, limit: Limit, user_class: str) -> bool:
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
    if not count or _counts_waits(load, limit, samples.user_class):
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
        if samples.request in whole.listeners.operations() and limit.unit is not None:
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
