"""Requests that hang or fail without having worked steadily before, so that no timeline shows an outage for them."""

from collections.abc import Iterator

from swarmproof.judge._rules import FAILED_REQUESTS, OPEN_OUTAGE, UNANSWERED_REQUESTS
from swarmproof.judge.case import NS_PER_S, Case
from swarmproof.judge.verdict import grouped, plural
from swarmproof.outages._detection import RELAPSE_S
from swarmproof.outages._incidents import LEAST_FAILURES
from swarmproof.outages.affected import is_connection_attempt
from swarmproof.records._load_kinds import UNFINISHED_BODY
from swarmproof.records._observations import Observation
from swarmproof.records.latency import LatencyStore


def unanswered(case: Case, latency: LatencyStore) -> Iterator[Observation]:
    """Report requests that had waited for seconds when the load ended. If nothing else succeeded, it is an outage."""
    waits = {name: wait for name, wait in latency.unanswered().items() if wait[1] >= RELAPSE_S * 1e6}
    if not waits:
        return
    name = max(waits, key=lambda one: waits[one][1])
    waited_s, end_s = waits[name][1] / 1e6, latency.span().end_s
    others = f" and {plural(len(waits) - 1, 'other name')}" if len(waits) > 1 else ""
    what = "an unfinished body" if (UNFINISHED_BODY, name) in latency.evidence.observed else "no response"
    text = f"{name}{others} had {what} when the load ended, after up to {waited_s:.1f} s"
    bound_s = case._recovery_bound_s
    is_flowing = max(latency.evidence.streams.flowing_seconds(), default=0) >= end_s - bound_s
    is_total = waited_s > bound_s and not latency.outcomes(None, int(end_s - bound_s))[0] and not is_flowing
    # After a fault, the check `liveness` decides.
    kind = OPEN_OUTAGE if is_total and not case.fault_periods else UNANSWERED_REQUESTS
    yield Observation(kind, name, text, int((end_s - waited_s) * NS_PER_S), int(end_s * NS_PER_S))


def never_worked(case: Case, latency: LatencyStore, names: list[str]) -> Iterator[Observation]:
    """Report those of `names` that only failed, also at the end and after the last heal, which no fault explains."""
    healed = [fault.healed_ns for fault in case.fault_periods]
    if not healed or None in healed:
        return  # without a fault, they are among the failed requests
    since_s = max(int(latency.span().end_s) - 2, *((at_ns or 0) // NS_PER_S + RELAPSE_S for at_ns in healed))
    for name in names:
        ok, failed, *_ = latency.outcomes(name)
        if (
            not ok
            and failed >= LEAST_FAILURES
            and latency.outcomes(name, since_s)[1]
            and not is_connection_attempt(name)
        ):
            yield Observation(FAILED_REQUESTS, name, f"all {grouped(failed)} requests of {name} failed")
