"""Requests that hang without having worked steadily before, so that no timeline shows an outage for them."""

import math
from collections.abc import Iterator

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.kinds import OPEN_OUTAGE, UNANSWERED_REQUESTS
from swarmproof.judge.outages.detection import RELAPSE_S
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.latency import Abandoned, LatencyStore
from swarmproof.records.run.load_kinds import UNFINISHED_BODY
from swarmproof.records.run.observations import Observation


def unanswered(case: Case, latency: LatencyStore) -> Iterator[Observation]:
    """Report requests that had waited for seconds when a ramp-down or the end of the load stopped their users."""
    waits = [one for one in latency.abandoned(latency.span().end_s) if one.waited_s >= RELAPSE_S]
    for is_final in (False, True):
        if alike := [one for one in waits if one.is_final == is_final]:
            yield _longest_wait(case, latency, alike)


def _longest_wait(case: Case, latency: LatencyStore, waits: list[Abandoned]) -> Observation:
    """If nothing succeeded from then until the end, it is an outage."""
    longest = max(waits, key=lambda one: one.waited_s)
    name, names = longest.name, {one.name for one in waits}
    others = f" and {plural(len(names) - 1, 'other name')}" if len(names) > 1 else ""
    what = "an unfinished body" if (UNFINISHED_BODY, name) in latency.evidence.observed else "no response"
    when = "the load ended" if longest.is_final else "users were stopped during the load"
    text = f"{name}{others} had {what} when {when}, after up to {longest.waited_s:.1f} s"
    bound_s = case.recovery_bound_s
    since_s = max((one.end_s for one in waits if one.waited_s > bound_s), default=math.inf) - bound_s
    is_flowing = max(latency.evidence.streams.flowing_seconds(), default=0) >= since_s
    is_total = since_s < math.inf and not latency.outcomes(None, int(since_s))[0] and not is_flowing
    # The check `liveness` reports the names that had worked before a fault.
    kind = OPEN_OUTAGE if is_total and not any(impact.unrecovered for impact in case.impacts) else UNANSWERED_REQUESTS
    return Observation(kind, name, text, int(longest.begin_s * NS_PER_S), int(longest.end_s * NS_PER_S))
