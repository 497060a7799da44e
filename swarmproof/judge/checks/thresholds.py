"""The plan's limits: ``"p99{kv append}" = "< 50ms"``, ``"fail_ratio over 10s" = "< 0.1%"``, ``"recovery" = "< 2s"``.

A limit that is missed does not make a run invalid: the server told no lie, it was only too slow. A limit about
something that was not measured counts as missed, so that a typing mistake cannot pass for success. How limits are
written stands in `swarmproof.judge.checks.limits`.

A locustfile may have limits of its own: Locust's way to tell is `environment.process_exit_code`.
"""

import contextlib
import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from swarmproof.judge.checks.hidden_waits import hidden_wait, why_undecided
from swarmproof.judge.checks.limits import AFTER, BEFORE, RECOVERY, Limit, Stretch, ThresholdError, measure, read_limit
from swarmproof.judge.verdict import MISSED, NOT_APPLICABLE, UNKNOWN, VALID, Check, Examined
from swarmproof.records._run_info import RunInfo
from swarmproof.records.faults import FaultRecord
from swarmproof.records.latency import LatencyStore

if TYPE_CHECKING:  # a load that has thresholds needs no histories
    from swarmproof.judge.case import Case

NAME = "thresholds"
_NS_PER_S = 1_000_000_000
_OWN = "the locustfile's own"


def check(case: "Case") -> Check:
    limits = limits_of(case.facts)
    chosen = case.info.load.chosen_exit_code
    skipped: tuple[str, ...] = ()
    if case.info.interrupted and not any(fault.chosen for fault in case.faults):
        unreached = [left for left, right in limits.items() if _needs_a_fault(left, right)]
        skipped = tuple(f"threshold {left}: the run was stopped before any fault" for left in unreached)
        limits = {left: right for left, right in limits.items() if left not in unreached}
    if not limits and not chosen:
        return Check(NAME, NOT_APPLICABLE, "; ".join(skipped) or "the plan has no thresholds", not_checked=skipped)
    missed: list[str] = []
    undecided: list[str] = []
    results: list[dict[str, Any]] = []
    for left, right in limits.items():
        try:
            measured, holds, text = evaluate(case, left, right)
        except ThresholdError as error:
            measured, holds, text = None, False, str(error)
        results.append({"limit": f"{left} {right}", "measured": measured, "holds": holds, "text": text})
        if not holds:
            missed.append(text)
            continue
        limit = read_limit(left, right)
        if why := why_undecided(case, limit):
            undecided.append(f"{left} is unknown: {why}")
            results[-1] |= {"holds": None, "text": undecided[-1]}
        elif (samples := _samples(case, limit)) and (note := hidden_wait(case, limit, *samples)):
            skipped += (note,)
    if chosen:
        missed.append(f"the locustfile failed the test: it set exit code {chosen}")
        results.append({"limit": _OWN, "measured": chosen, "holds": False, "text": missed[-1]})
    evidence = {"limits": len(results), "missed": len(missed), "results": results}
    if aborted := case.info.load.aborted:
        evidence["aborted"] = aborted
        missed.append(f"the run was aborted because {aborted}")
    verdict, reason = VALID, f"{len(limits)} of {len(limits)} thresholds passed"
    if missed:
        number = sum(result["holds"] is False for result in results) or 1
        verdict, reason = MISSED, f"{number} of {len(results)} thresholds failed: {'; '.join(missed)}"
    elif undecided:
        verdict, reason = UNKNOWN, "; ".join(undecided)
    examined = Examined(sum(case.latency.measured().outcomes()[:3]) if case.latency else 0, "requests")
    return Check(NAME, verdict, reason, evidence, examined=examined, not_checked=skipped)


def limited_failures(case: "Case") -> set[str | None]:
    """Return the request names whose failures a threshold limits for the whole run; None stands for all names."""
    names: set[str | None] = set()
    for left, right in case.info.all_thresholds.items():
        with contextlib.suppress(ThresholdError):
            limit = read_limit(left, right)
            if limit.metric == "fail_ratio" and limit.phase is None:
                names.add(limit.operation or None)
    return names


def _needs_a_fault(left: str, right: str) -> bool:
    try:
        return read_limit(left, right).needs_a_fault
    except ThresholdError:
        return False


def limits_of(facts: dict[str, Any]) -> dict[str, str]:
    """The thresholds in run.json: its own table, or the plan's."""
    return dict(RunInfo.from_json(facts).all_thresholds)


def evaluate(case: "Case", left: str, right: str) -> tuple[float | None, bool, str]:
    """The measured value, whether it keeps the limit, and one line of text. Errors: ThresholdError."""
    limit = read_limit(left, right)
    if limit.metric == RECOVERY:
        return _recovery(case, limit)
    measured = _measure(case, limit)
    if measured is None:
        return None, False, f"{limit.left} was not measured"
    return measured, limit.holds(measured), limit.show(measured)


def _recovery(case: "Case", limit: Limit) -> tuple[float | None, bool, str]:
    """Evaluate a limit on the longest recovery time of any request name after any fault."""
    impacts = case.impacts
    if unrecovered := [name for impact in impacts for name in impact.unrecovered]:
        return None, False, f"{limit.left}: {unrecovered[0]} had not recovered when the load ended"
    times = [seconds for impact in impacts if (seconds := impact.recovery_s) is not None]
    if not times or len(times) < len(impacts):
        return None, False, f"{limit.left} was not measured"
    rounded = "" if all(impact.is_exact for impact in impacts) else " (overestimated by up to a second)"
    return max(times), limit.holds(max(times)), limit.show(max(times)) + rounded


def _measure(case: "Case", limit: Limit) -> float | None:
    if (samples := _samples(case, limit)) is None:
        return None
    store, stretches = samples
    return measure(store, limit, stretches, store.span())


def _samples(case: "Case", limit: Limit) -> tuple[LatencyStore, list[Stretch]] | None:
    """The latencies and the seconds that a limit applies to."""
    if case.latency is None:
        return None
    # A fault may fall into the warm-up of --reset-stats; a limit on its effect must still see it.
    store = case.latency.measured() if limit.phase in (None, BEFORE) else case.latency
    seconds = store.seconds()
    if not seconds:
        return None
    load = store.span()
    whole = (min(seconds[0], math.floor(load.begin_s)), max(seconds[-1] + 1, math.ceil(load.end_s)))
    return store, stretches_of(case.faults, limit.phase, whole)


def stretches_of(faults: Sequence[FaultRecord], phase: str | None, whole: Stretch) -> list[Stretch]:
    """The whole seconds of a phase. A second in which a fault struck or was healed is a second of the fault."""
    if phase is None:
        return [whole]
    first, last = whole
    disturbed: set[int] = set()
    for fault in faults:
        if fault.effect_ns is not None:
            end_s = fault.healed_ns // _NS_PER_S if fault.healed_ns is not None else last
            disturbed.update(range(max(first, fault.effect_ns // _NS_PER_S), min(last, end_s + 1)))
    if not disturbed:
        return []
    if phase == BEFORE:
        chosen = set(range(first, min(disturbed)))
    elif phase == AFTER:
        chosen = set(range(max(disturbed) + 1, last))
    else:
        chosen = disturbed
    return _joined(sorted(chosen))


def _joined(seconds: list[int]) -> list[Stretch]:
    stretches: list[Stretch] = []
    for second in seconds:
        if stretches and stretches[-1][1] == second:
            stretches[-1] = (stretches[-1][0], second + 1)
        else:
            stretches.append((second, second + 1))
    return stretches
