"""A recovery must be shown: failures after the last deadline leave it in doubt, even if they are too few for an outage.

Without a fault, the first seconds are the baseline, and a first failure after them takes the place of the heal.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from swarmproof.judge.outages.availability import HANGS_S, Availability, count_of
from swarmproof.judge.outages.baseline import Counts, shows_recovery
from swarmproof.judge.outages.deadline import RECOVERY_BOUND_S
from swarmproof.judge.outages.detection import Impact
from swarmproof.judge.outages.periods import FAILED, LUCK, MIN_FAILURES, TOO_RARE, Incident, successes_needed
from swarmproof.judge.outages.subjects import ALL_NAMES, RARE_NAMES, Requests
from swarmproof.judge.outages.symptoms import MIN_UNPLANNED_SHARE

#: So many successes in a row are no luck for a server that fails every second request.
_IN_A_ROW: Final = math.ceil(math.log(LUCK, 0.5))


def unproven_recoveries(requests: Requests, faults: Sequence[Impact], known: Sequence[Incident]) -> Iterator[Incident]:
    """Yield the names whose failures neither the baseline nor a `known` outage explains, or else all together."""
    latency, end_s = requests.latency, requests.end_s
    usual_until = faults[0].first if faults else int(latency.span().begin_s + RECOVERY_BOUND_S)
    names = requests.working(usual_until)
    over_s = 0.0  # from when the requests could work again
    if faults:
        over_s = faults[-1].healed_s if faults[-1].healed_s < end_s else faults[-1].injected_s + HANGS_S
    failed = (latency.without_response[name] + sum(latency.outcomes(name, int(over_s) or None)[1:3]) for name in names)
    if not any(failed):
        return
    timeline = partial(requests.timeline, usual_until=usual_until)
    whole = timeline(names)
    if not whole.failures or not whole.usual.ok or (whole.usual.failed and not faults):
        return
    deadline_s = faults[-1].deadline_s if faults else max(whole.failures[0].first_s, usual_until) + requests.bound_s
    outages = [outage for outage in known if not outage.is_suspicion and not outage.is_doubtful]
    down = {outage.name for outage in outages if not outage.has_ended}
    for outage in outages if faults else ():
        # Several names together convict none of them, but they may show that the recovery came too late.
        if outage.name in {ALL_NAMES, RARE_NAMES} - down and outage.series_s <= deadline_s < outage.last_s:
            yield replace(outage, symptom=FAILED, has_ended=False, doubt="had an outage that passed the deadline")
    examine = partial(_unexplained, outages=outages, is_planned=bool(faults), is_flaky=whole.usual.failed > 0)
    for name, members in requests.subjects.items() if whole.failures_in(deadline_s, end_s) else ():
        if name not in down and members[0] in names and (found := examine(name, timeline(members), deadline_s)):
            yield found
            if found.symptom != TOO_RARE:
                down.add(name)
    if faults and not whole.usual.failed:
        # A load that ends early has few requests after the deadline, so the window reaches back for more.
        resumed_s = whole.successes.after(over_s) + whole.in_flight_s
        deadline_s = min(deadline_s, max(resumed_s, whole.successes.before(end_s, _IN_A_ROW)))
    if not down and (found := examine(ALL_NAMES if len(names) > 1 else names[0], whole, deadline_s)):
        yield found


def _unexplained(
    name: str, line: Availability, since_s: float, *, outages: Sequence[Incident], is_planned: bool, is_flaky: bool
) -> Incident | None:
    """Judge the requests since then, without the failures of `outages`. `is_flaky`: any name failed in the baseline."""
    explained = {burst for outage in outages for burst in line.failures_in(max(since_s, outage.begin_s), outage.end_s)}
    failures = [burst for burst in line.failures_in(since_s, line.end_s) if burst not in explained]
    failures = [burst for burst in failures if burst.ended_s < line.end_s]  # the others were cut off, or of `on_stop`
    closing = Counts(round(line.successes.between(since_s, math.inf)), count_of(failures))
    if not failures or shows_recovery(line.usual, closing):
        return None
    if line.successes.between(failures[-1].last_s, math.inf) >= max(_IN_A_ROW, successes_needed(line, failures, LUCK)):
        return None
    if not is_planned and (closing.share < MIN_UNPLANNED_SHARE or not line.failures_in(0, since_s)):
        return None
    symptom = TOO_RARE if is_flaky and closing.failed < MIN_FAILURES else FAILED
    bounds = failures[0].first_s, line.end_s, failures[0].first_s, failures[-1].last_s
    doubt = f"failed in {closing.failed} of its last {sum(closing)} requests"
    return Incident(name, symptom, *bounds, has_ended=False, doubt=doubt)
