"""Finds the dropped arrivals that a fault's outage accounts for.

An outage occupies any number of users, so one that outlasts `--max-lateness` drops arrivals that were due in it. An
overload also drops those that were due before or after it, or has not reached them when the load ends.
"""

from collections.abc import Iterator
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.kinds import DROPPED_IN_OUTAGE, GENERATOR_TROUBLE
from swarmproof.judge.limit_language.limits import Limit, stored_limits
from swarmproof.judge.outages.detection import IN_FLIGHT_S, only_slows
from swarmproof.records.loads.demand import arrivals_until
from swarmproof.records.loads.profile import LoadGroup
from swarmproof.records.measurements.evidence import DROPPED_ARRIVALS
from swarmproof.records.run.observations import Observation

_TEXT: Final = "arrivals were dropped while the users waited for an outage to end"


def drops_in_outages(case: Case) -> list[Observation]:
    """Return an observation for each outage with drops; none unless these account for all dropped arrivals."""
    if case.latency is None:
        return []
    remaining, found = case.latency.evidence.activity[DROPPED_ARRIVALS].copy(), []
    blur_s = case.latency.span().blur_s
    for begin_s, end_s in _cleared_outages(case):
        seconds = range(int(begin_s - IN_FLIGHT_S - blur_s), int(end_s + blur_s) + 1)
        if count := sum(remaining.pop(second, 0) for second in seconds):
            period_ns = round(begin_s * NS_PER_S), round(end_s * NS_PER_S)
            found.append(Observation(DROPPED_IN_OUTAGE, "", _TEXT, *period_ns, count))
    if remaining or sum(drops.count for drops in found) < case.info.load.all_dropped:
        return []
    if _limits_requests(case):
        text = f"{case.info.load.all_dropped} {_TEXT}, and the thresholds do not include them"
        return [Observation(GENERATOR_TROUBLE, "", text, next_step="raise --max-lateness above the outage's length")]
    return found


def arrivals_in_outages(case: Case, group: LoadGroup) -> float:
    """Return how many of a group's arrivals were due during the outages of faults."""
    due = 0.0
    for impact in (impact for impact in case.impacts if not only_slows(impact.fault)):
        if impact.fault.is_scheduled_load:  # the held-back tasks are the very load that was to be tested
            continue
        at_s = case.seconds(impact.fault.requested_ns)
        for begin_s, end_s in impact.downtime:
            due += arrivals_until(group, at_s + end_s) - arrivals_until(group, at_s + begin_s)
    return due


def _cleared_outages(case: Case) -> Iterator[tuple[float, float]]:
    """Yield the outages of faults that ended, and whose arrivals were no longer waiting when the load did."""
    load = case.info.load
    handled, start_ns = (load.issued or 0) + (load.dropped or 0), load.start_ns or 0
    handled_share = handled / (handled + load.unissued) if load.unissued else 1.0
    backlog_from_s = (start_ns + handled_share * ((load.end_ns or 0) - start_ns)) / NS_PER_S
    for impact in case.impacts:
        if not (only_slows(impact.fault) or impact.fault.is_scheduled_load or impact.unrecovered):
            for begin_s, end_s in impact.downtime:
                if impact.begin_s + end_s + 1 < backlog_from_s:  # drops are known only by their second
                    yield impact.begin_s + begin_s, impact.begin_s + end_s


def _limits_requests(case: Case) -> bool:
    """Whether a threshold might have been missed if the dropped arrivals had been sent."""
    limits = (limit for limit in stored_limits(case.info.all_thresholds) if isinstance(limit, Limit))
    # A fault causes these drops, so a limit on the classes without one is not about them.
    return any(limit.statistic.is_of_samples and not limit.is_without_faults for limit in limits)
