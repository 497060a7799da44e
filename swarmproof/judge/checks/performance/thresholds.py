"""The plan's limits: ``"p99{kv append}" = "< 50ms"``, ``"fail_ratio over 10s" = "< 0.1%"``, ``"recovery" = "< 2s"``.

A limit that is missed does not make a run invalid: the server told no lie, it was only too slow. A limit about
something that was not measured counts as missed, so that a typing mistake cannot pass for success. How limits are
written stands in `swarmproof.judge.checks.performance.limits`.

A locustfile may have limits of its own: Locust's way to tell is `environment.process_exit_code`.
"""

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from swarmproof.judge.checks.performance.hidden_waits import hidden_wait, why_undecided
from swarmproof.judge.checks.performance.limit_names import (
    bare_name,
    find_metric,
    find_request,
    is_last_word,
    name_note,
    why_hangs_may_fail,
    why_merged,
)
from swarmproof.judge.checks.performance.limits import (
    AFTER,
    BEFORE,
    DURING,
    MEMORY,
    NOT_TIMES,
    PERCENTILES,
    RATIOS,
    RECOVERY,
    Limit,
    Stretch,
    find_operation,
    left_out_of_ratios,
    measure,
    measure_during,
    parse,
    refusals_in,
    stored_limits,
    why_inapplicable,
)
from swarmproof.judge.checks.performance.memory_limits import evaluate_memory
from swarmproof.judge.checks.performance.stream_limits import why_streams_are_missing
from swarmproof.judge.checks.performance.weak_limits import allows_any_share, why_weak
from swarmproof.judge.observations.rules import WEAK_THRESHOLD
from swarmproof.judge.verdict import MISSED, NOT_APPLICABLE, UNKNOWN, VALID, Check, Examined, plural
from swarmproof.records.measurements.during import joined, periods_of, touched_seconds
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.run_info import RunInfo

if TYPE_CHECKING:  # a load that has thresholds needs no histories
    from swarmproof.judge.case import Case

NAME = "thresholds"
_OWN = "the locustfile's own"


def check(case: "Case") -> Check:
    table = case.info.all_thresholds
    # Not a table: limits on different names can read the same after redaction.
    limits = list(zip((f"{left.strip()} {right}" for left, right in table.items()), stored_limits(table), strict=True))
    chosen = case.info.load.chosen_exit_code
    skipped: tuple[str, ...] = ()
    if case.info.interrupted and not any(fault.chosen for fault in case.faults):
        unreached = [one for _, one in limits if isinstance(one, Limit) and one.needs_a_fault]
        unreached = [one for one in unreached if one.metric != RECOVERY or case.faults or case.info.planned_faults]
        skipped = tuple(f"threshold {one.left}: the run was stopped before any fault" for one in unreached)
        limits = [(written, one) for written, one in limits if one not in unreached]
    if not limits and not chosen:
        return Check(NAME, NOT_APPLICABLE, "; ".join(skipped) or "the plan has no thresholds", not_checked=skipped)
    missed: list[str] = []
    undecided: list[str] = []
    results: list[dict[str, Any]] = []
    weak: list[Observation] = []
    for written, limit in limits:
        if isinstance(limit, Limit) and limit.metric == MEMORY:
            memory = evaluate_memory(case, limit)
            results.append(
                {"limit": written, "measured": memory.peak_bytes, "holds": memory.holds, "text": memory.text}
            )
            if not memory.holds:
                (undecided if memory.holds is None else missed).append(memory.text)
            continue
        measured, holds, text = _evaluate(case, limit) if isinstance(limit, Limit) else (None, False, str(limit))
        results.append({"limit": written, "measured": measured, "holds": holds, "text": text})
        if isinstance(limit, Limit) and (why := _why_unknown(case, limit, holds=holds)):
            undecided.append(f"{limit.left} is unknown: {why}")
            results[-1] |= {"holds": None, "text": undecided[-1]}
        elif not holds or not isinstance(limit, Limit):
            missed.append(text)
        elif case.latency and (samples := _samples(case, limit)):
            if why := why_weak(limit, case.latency, *samples):
                weak.append(Observation(WEAK_THRESHOLD, limit.operation or "", f"the threshold {limit} {why}"))
            if note := hidden_wait(case, limit, *samples):
                skipped += (note,)
    if chosen:
        missed.append(f"the locustfile failed the test: it set exit code {chosen}")
        results.append({"limit": _OWN, "measured": chosen, "holds": False, "text": missed[-1]})
    evidence = {"limits": len(results), "missed": len(missed), "results": results}
    if aborted := case.info.load.aborted:
        evidence["aborted"] = aborted
        missed.append(f"the run was aborted because {aborted}")
    notes = dict.fromkeys(_name_note(case, limit) for _, limit in limits if isinstance(limit, Limit))
    verdict, reason = VALID, f"{len(limits)} of {len(limits)} thresholds passed{''.join(notes)}"
    if missed:
        number = sum(result["holds"] is False for result in results) or 1
        verdict, reason = MISSED, f"{number} of {len(results)} thresholds failed: {'; '.join(missed)}"
    elif undecided:
        verdict, reason = UNKNOWN, "; ".join(undecided)
    examined = Examined(sum(case.latency.measured().outcomes()[:3]) if case.latency else 0, "requests")
    return Check(NAME, verdict, reason, evidence, examined=examined, not_checked=skipped, observations=tuple(weak))


def _why_unknown(case: "Case", limit: Limit, *, holds: bool) -> str:
    """Return why a limit is neither passed nor missed, whatever its measured value says; "" if it is decided."""
    if limit.metric == RECOVERY:
        return _why_recovery_is_unknown(case, limit, holds=holds)
    if holds and (why := why_merged(limit.operation)):
        return why
    samples = _samples(case, limit)
    info = find_metric(samples[0], limit.operation) if samples else None
    if holds and info and samples and limit.metric == "fail_ratio":
        store, stretches = samples
        if limit.window_s:  # hanging blocks are recorded when the load ends
            stretches = [(max(start, int(store.span().end_s) - limit.window_s), end) for start, end in stretches]
        return why_hangs_may_fail(info, store.metrics.values(info.name, stretches), limit.holds)
    if holds:
        return why_undecided(case, limit) or (why_streams_are_missing(samples[0], limit, samples[1]) if samples else "")
    return why_inapplicable(samples[0], limit) if samples else ""


def limited_failures(case: "Case") -> set[str | None]:
    """Return the request names whose failures a threshold limits after the warm-up; None stands for all names."""
    store = case.latency or LatencyStore()
    return {
        None if one.operation is None else find_request(store, one.operation) or one.operation
        for one in stored_limits(case.info.all_thresholds)
        if isinstance(one, Limit) and one.metric == "fail_ratio" and one.phase is None and not allows_any_share(one)
    }


def limits_of(facts: dict[str, Any]) -> dict[str, str]:
    """The thresholds in run.json: its own table, or the plan's."""
    return dict(RunInfo.from_json(facts).all_thresholds)


def evaluate(case: "Case", left: str, right: str) -> tuple[float | None, bool, str]:
    """The measured value, whether it keeps the limit, and one line of text. Errors: ThresholdError."""
    limit = parse(left, right)
    if limit.metric == MEMORY:
        memory = evaluate_memory(case, limit)
        return memory.peak_bytes, bool(memory.holds), memory.text
    measured, holds, text = _evaluate(case, limit)
    why = (
        _why_recovery_is_unknown(case, limit, holds=True)
        if holds and limit.metric == RECOVERY
        else why_merged(limit.operation)
    )
    if holds and why:
        return None, False, f"{limit.left} is unknown: {why}"
    return measured, holds, text


def _evaluate(case: "Case", limit: Limit) -> tuple[float | None, bool, str]:
    if limit.metric == RECOVERY:
        return _recovery(case, limit)
    measured, remark = None, ""
    if samples := _samples(case, limit):
        measured = _measure(case, limit, *samples)
        remark = _left_out(limit, *samples) + _incomplete(case, limit, *samples) + _refusals(limit, *samples)
    if samples is None or measured is None:
        remark += _who_measures(case, limit)
        return None, False, f"{limit.left} was not measured{_name_note(case, limit)}{remark}"
    holds = limit.holds(measured)
    return measured, holds, limit.show(measured, case.latency) + remark + (_cut_short(limit, *samples) if holds else "")


def _name_note(case: "Case", limit: Limit) -> str:
    return name_note(case.latency, limit.operation) if case.latency and limit.metric != MEMORY else ""


def _cut_short(limit: Limit, store: LatencyStore, stretches: Sequence[Stretch]) -> str:
    """Say that a time may be too low, if enough requests failed to affect it. The records lack the cause."""
    if not limit.is_upper or limit.metric in (*NOT_TIMES, "min") or find_metric(store, limit.operation):
        return ""
    name = find_operation(store.operations(), limit.operation) if limit.operation else None
    rows = [store.outcomes(name, start, end) for start, end in stretches]
    ok, failed = sum(row[0] for row in rows), sum(row[1] + row[2] for row in rows)
    excluded = 0 if limit.metric == "max" else 1 - PERCENTILES.get(limit.metric, 99.0) / 100
    if failed <= excluded * (ok + failed):
        return ""
    return f" (only a lower bound if a timeout ended any of {plural(failed, 'failed request')})"


def _who_measures(case: "Case", limit: Limit) -> str:
    """Say that Locust's clients lack the built-in metric that the limit names, if they sent requests."""
    name = bare_name(limit.operation or "")
    is_of_our_client = name in ("connect", "tls") or name.startswith("first byte ")
    if not (is_of_our_client and case.latency and case.latency.evidence.heard):
        return ""
    return " (Locust's own clients do not record it; use swarmproof's FastHttpUser)"


def _incomplete(case: "Case", limit: Limit, store: LatencyStore, stretches: Sequence[Stretch]) -> str:
    """Say how many blocks of a group failed, and whether unfinished ones have missed the limit."""
    info = find_metric(case.latency, limit.operation) if case.latency and limit.metric not in RATIOS else None
    if info is None:
        return ""
    values = store.metrics.values(info.name, stretches)
    is_late = limit.is_upper and limit.metric not in NOT_TIMES and values.incomplete.maximum > limit.value
    if not values.failed and not (values.unfinished and (is_late or not values.complete.count)):
        return ""
    return f" ({values.complete.count} blocks completed, {values.failed} failed, {values.unfinished} unfinished)"


def _refusals(limit: Limit, store: LatencyStore, stretches: Sequence[Stretch]) -> str:
    """Say that `fail_ratio` includes connection attempts, if it does."""
    if limit.metric != "fail_ratio" or limit.operation:
        return ""
    count = refusals_in(store.final_refusals(), stretches)
    return f" (including {plural(count, 'failed connection attempt')} after which none succeeded)" if count else ""


def _left_out(limit: Limit, store: LatencyStore, stretches: Sequence[Stretch]) -> str:
    """Say how many successes a time or a ratio leaves out because they have no response time."""
    if limit.metric in ("rate", "count"):
        return ""
    name = limit.operation and find_operation(store.operations(), limit.operation)
    if limit.operation and (not name or find_metric(store, limit.operation)):
        return ""
    if limit.metric in RATIOS:
        count = left_out_of_ratios(store, name, stretches)
    else:
        count = sum(store.untimed(name, start, end) for start, end in stretches)
    return f" (leaving out {plural(count, 'event')} without a response time)" if count else ""


def _recovery(case: "Case", limit: Limit) -> tuple[float | None, bool, str]:
    """Evaluate a limit on the longest recovery time, after a fault or from an unplanned outage."""
    from swarmproof.judge.checks.availability.outages import recovery_of  # a load that has thresholds does not need it

    seconds, remark, _ = recovery_of(case)
    if seconds is None:
        return None, False, limit.left + remark
    return seconds, limit.holds(seconds), limit.show(seconds) + remark


def _why_recovery_is_unknown(case: "Case", limit: Limit, *, holds: bool) -> str:
    """A limit is decided only if both bounds of the recovery time agree, and no unmeasured outage could miss it."""
    from swarmproof.judge.checks.availability.outages import doubts_of, recovery_of, why_script_may_miss
    from swarmproof.judge.observations.accounting import Accounting

    if not holds and limit.is_upper and (omission := why_script_may_miss(case, limit.holds)):
        return omission
    at_most_s, _, at_least_s = recovery_of(case)
    if at_least_s is not None and limit.holds(at_least_s) != holds:
        if at_most_s is None:
            return f"it took at least {at_least_s:.2f} s, and no later request shows when it was complete"
        return f"it took between {at_least_s:.2f} and {at_most_s:.2f} s, and no request in between shows more"
    if not holds:
        return ""
    named = {one.subject for one in Accounting(case).tolerances if one.subject}
    doubt = max(doubts_of(case, named | limited_failures(case)), default=None)
    return doubt.text if doubt and limit.sign in ("<", "<=") and not limit.holds(doubt.seconds) else ""


def _measure(case: "Case", limit: Limit, store: LatencyStore, stretches: Sequence[Stretch]) -> float | None:
    if (
        is_last_word(store, limit.operation)
        and case.latency
        and find_request(store, limit.operation) != find_request(case.latency, limit.operation)
    ):
        return None  # it may mean something that occurred only in the warm-up
    if limit.phase == DURING:
        whole = _whole(store)
        return measure_during(store, limit, periods_of(case.faults, whole[1]), whole)
    measured = measure(store, limit, stretches, store.span())
    if limit.phase != AFTER or measured is None:
        return measured
    # The time between faults must neither dilute what followed the last one, nor stand in for it.
    last_s = stretches_of(case.faults, DURING, _whole(store))[-1][1]
    final = measure(store, limit, [one for one in stretches if one[0] >= last_s], store.span())
    return None if final is None else limit.worst([measured, final])


def _samples(case: "Case", limit: Limit) -> tuple[LatencyStore, list[Stretch]] | None:
    """The latencies and the seconds that a limit applies to."""
    if case.latency is None:
        return None
    # A fault may fall into the warm-up of --reset-stats; a limit on its effect must still see it.
    store = case.latency.measured() if limit.phase in (None, BEFORE) else case.latency
    has_samples = store.seconds() or find_metric(store, limit.operation)
    return (store, stretches_of(case.faults, limit.phase, _whole(store))) if has_samples else None


def _whole(store: LatencyStore) -> Stretch:
    seconds, load = store.seconds(), store.span()
    extents = [(math.floor(load.begin_s), math.ceil(load.end_s))]
    extents += [(seconds[0], seconds[-1] + 1)] if seconds else []
    extents += [store.metrics.extent] if store.metrics.extent else []
    return min(first for first, _ in extents), max(end for _, end in extents)


def stretches_of(faults: Sequence[FaultRecord], phase: str | None, whole: Stretch) -> list[Stretch]:
    """Return the whole seconds of a phase. In a run with faults, each second is in exactly one.

    A second in which a fault was injected or healed is `during` it; the time between faults is `after`.
    """
    if phase is None:
        return [whole]
    first, last = whole
    disturbed = touched_seconds(periods_of(faults, last), first, last)
    if not disturbed:
        return []
    if phase == BEFORE:
        chosen = set(range(first, min(disturbed)))
    elif phase == AFTER:
        chosen = set(range(min(disturbed), last)) - disturbed
    else:
        chosen = disturbed
    return joined(chosen)
