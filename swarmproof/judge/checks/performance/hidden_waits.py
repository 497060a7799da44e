"""Whether the samples can show that a latency limit was kept, although waiting users sent no further requests."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Protocol

from swarmproof.judge.checks.performance.limit_names import find_metric, find_request
from swarmproof.judge.checks.performance.limits import BEFORE, PERCENTILES, Limit, Stretch, times_in
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.distribution import Distribution
from swarmproof.records.measurements.evidence import BLOCKED_AFTER_S, Evidence
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.metrics import BUILT_IN, GROUP, METRIC, UNFINISHED
from swarmproof.records.measurements.offered import TASKS
from swarmproof.records.measurements.stream_waits import lower_bound_s
from swarmproof.records.run.load_info import LoadInfo

if TYPE_CHECKING:
    from swarmproof.judge.case import Case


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


def why_undecided(case: Measured, limit: Limit) -> str:
    """Why a limit that the samples keep is unknown nevertheless; "" when it is kept."""
    store = case.latency
    is_upper_limit = limit.metric in (*PERCENTILES, "mean", "max") and limit.is_upper
    if store is None or not is_upper_limit or limit.phase == BEFORE:
        return ""
    # A waiting user sends nothing more, so a hang adds one sample per user, however long it lasts. It is weighed by
    # its share of the users' time instead.
    span, long_s = store.measured().span(), max(limit.value, BLOCKED_AFTER_S)
    tolerated_s = _tolerated_s(case, limit, span.end_s - span.begin_s)
    wanted = find_request(store, limit.operation)
    if info := find_metric(store, limit.operation):
        if info.kind == GROUP:
            blocks = info.totals[UNFINISHED].distribution().above(long_s)
            if blocks.sum <= tolerated_s:
                return ""
            return (
                f"{plural(blocks.count, 'block')} had not ended after up to {blocks.maximum:.1f} s, "
                "and the waiting users began no further ones"
            )
        if not info.is_time:
            return ""
        unended = store.evidence.streams.unended.get(info.name, {}).items()
        streams = [(count, lower_bound_s(length_class)) for (_, length_class), count in unended]
        if waited := _long_waits(streams, long_s, tolerated_s, "stream", "had waited for"):
            return f"{waited} when the load ended, and added no further values meanwhile"
        tolerated_s = 0.0 if limit.metric == "max" else tolerated_s
        # A request that hangs adds no value at all. Which requests a script's metric depends on is not known.
        wanted = info.name.removeprefix(info.kind).strip() if info.kind in BUILT_IN else None
    # The request that such a user waits for has no name yet; it is not one of our own clients'.
    if store.evidence.longest_blocked_s and (not wanted or wanted in store.evidence.heard):
        # The waits are lower bounds, but one that is far below the limit is an ordinary slow request.
        longest_s = store.evidence.longest_blocked_s
        if longest_s + BLOCKED_AFTER_S > limit.value:
            return blocked_text(store.evidence)
    requests = [(count, us / 1e6) for name, (count, us) in store.unanswered().items() if not wanted or name == wanted]
    waited = _long_waits(requests, long_s, tolerated_s, "request", "had no response after")
    return f"{waited}, and the waiting users sent no further requests" if waited else ""


def _long_waits(waits: list[tuple[int, float]], long_s: float, tolerated_s: float, thing: str, verb: str) -> str:
    """Describe the waits over `long_s`, if together they exceed `tolerated_s`. Each is a count and a length."""
    waits = [(count, waited_s) for count, waited_s in waits if waited_s > long_s]
    if not waits or sum(count * waited_s for count, waited_s in waits) <= tolerated_s:
        return ""
    longest_s = max(waited_s for _, waited_s in waits)
    return f"{plural(sum(count for count, _ in waits), thing)} {verb} up to {longest_s:.1f} s"


def hidden_wait(case: "Case", limit: Limit, store: LatencyStore, stretches: Sequence[Stretch]) -> str:
    """For `not_checked`: long waits that ended, but left too few samples to miss this kept limit; "" without any."""
    load = case.info.load
    # Each request that was due is a sample. A late task delays only its first one, which may have another name.
    counts_waits = load.is_open and not load.unscheduled_classes and not (load.rate_counts == TASKS and limit.operation)
    if counts_waits or limit.metric not in (*PERCENTILES, "mean") or not limit.is_upper:
        return ""
    long_s = max(limit.value, BLOCKED_AFTER_S)
    if info := find_metric(store, limit.operation):
        if info.kind == METRIC:  # its values need not be times that a user waited
            return ""
        values = store.metrics.values(info.name, stretches)
        every = Distribution.merged([values.complete.pack(), values.incomplete.pack()])
        slow = every.above(long_s)
        total, count, sum_s, longest_s = every.count, slow.count, slow.sum, slow.maximum
    else:
        name = find_request(store, limit.operation)
        samples = times_in(store, name, stretches)
        waits = samples.above(long_s * 1e6)
        total, count, sum_s, longest_s = samples.total, waits.total, waits.sum_us / 1e6, waits.max_us / 1e6
    period_s = sum(store.span().overlap_s(start, end) for start, end in stretches)
    if sum_s <= _tolerated_s(case, limit, min(period_s, limit.window_s or period_s)):
        return ""
    operation = f"{{{limit.operation}}}" if limit.operation else ""
    remedies = [f"'max{operation}'"]
    if limit.phase != BEFORE and any(fault.took_effect for fault in case.faults):
        remedies.append("'recovery'")
        if limit.phase is None:
            remedies.append(f"'p99{operation} during faults'")
    return (
        f"threshold {limit.left} does not reflect waits of up to {longest_s:.1f} s: waiting users send "
        f"nothing, so these are only {count} of {plural(total, 'sample')}; "
        f"set a threshold on {' or '.join(remedies)}{'' if load.is_open else ', or use --rate'}"
    )


def _tolerated_s(case: Measured, limit: Limit, period_s: float) -> float:
    """The share of all users' time that the percentile leaves out."""
    users = LoadInfo.from_json(case.load).users or 1
    return (1 - PERCENTILES.get(limit.metric, 99.0) / 100) * users * period_s
