"""What really happened, by the server's settings and its log. Nothing here imports the product."""

from collections.abc import Callable, Sequence
from enum import StrEnum
from typing import NamedTuple

from tests.judge.outages.simulator.scenario import ROLLING, SPIKE, Effect, Scenario
from tests.judge.outages.simulator.server import SERVED, Entry

#: A delay is plain if it reaches the scenario's `plain_delay_s`, and this many times the service time.
PLAIN_FACTOR = 10
#: A shorter wait for a worker is no trouble.
ORDINARY_QUEUE_S = 0.25
#: Harm that ends so soon after a deadline allows either verdict.
MARGIN_S = 1.0

Period = tuple[float, float]


class Health(StrEnum):
    #: All trouble was over by its deadline.
    HEALTHY = "healthy"
    #: Requests were plainly harmed after the deadline, by trouble that then ended.
    LATE = "late"
    #: The same, by trouble that outlasted the load.
    BROKEN = "broken"
    #: There was trouble after the deadline, but no request plainly met it.
    UNCLEAR = "unclear"


class Truth(NamedTuple):
    health: Health
    #: The longest time from a fault until a request was plainly harmed, and until all trouble was over. For
    #: a rolling fault or a spike, these count from the begin of each trouble.
    harmed_for_s: float
    troubled_for_s: float
    #: The requests that were plainly harmed after their deadline.
    late_requests: int


def truth_of(scenario: Scenario, log: Sequence[Entry], end_s: float) -> Truth:
    queued = [entry for entry in log if entry.queued_s > ORDINARY_QUEUE_S]
    troubles = [(harm.begin_s, harm.end_s + harm.delay_s) for harm in scenario.harms if harm.begin_s < end_s]
    troubles += [(entry.sent_s, entry.ended_s) for entry in queued]
    watched_until_s = end_s + scenario.stop_timeout_s
    harmed = [period for entry in log if (period := _harmed_period(scenario, entry, watched_until_s))]
    first_s = min(troubles, default=(0, 0))[0]

    def cause(at_s: float) -> tuple[float, float]:
        """Return when the latest fault began, and its deadline. Without a fault, the first trouble takes its place."""
        for fault in reversed(scenario.faults):
            if fault.at_s <= at_s:
                return fault.at_s, (fault.healed_s or fault.at_s) + scenario.within_s
        return first_s, first_s + scenario.within_s

    def longest_s(periods: Sequence[Period]) -> float:
        return max((until_s - cause(at_s)[0] for at_s, until_s in periods), default=0)

    late = [until_s for at_s, until_s in harmed if until_s > cause(at_s)[1] + MARGIN_S]
    if all(until_s <= cause(at_s)[1] for at_s, until_s in troubles):
        health = Health.HEALTHY
    elif not late:
        health = Health.UNCLEAR
    else:
        is_lasting = any(until_s > end_s for _, until_s in troubles)
        health = Health.BROKEN if is_lasting else Health.LATE
    if any(fault.kind in (ROLLING, SPIKE) for fault in scenario.faults):
        return Truth(health, *_longest_in_turn_s(troubles, harmed, log), len(late))
    # Without a fault, the clock starts with the first request that the trouble caught in flight.
    caught_s = max((first_s - entry.sent_s for entry in log if entry.harm and not scenario.is_announced), default=0)
    return Truth(health, longest_s(harmed), longest_s(troubles) + max(caught_s, 0), len(late))


def _longest_in_turn_s(troubles: Sequence[Period], harmed: Sequence[Period], log: Sequence[Entry]) -> Period:
    """Return the longest plain harm within one trouble, and the longest trouble with no good reply in between."""
    served_s = [entry.ended_s for entry in log if entry.status == SERVED and not entry.harm]
    harmed_for_s = 0.0
    for begin_s, end_s in _joined(troubles, lambda *_: True):
        if within := [period for period in harmed if begin_s <= period[0] <= end_s]:
            harmed_for_s = max(harmed_for_s, max(until_s for _, until_s in within) - min(within)[0])
    unbroken = _joined(troubles, lambda begin_s, end_s: any(begin_s < at_s < end_s for at_s in served_s))
    return harmed_for_s, max((end_s - begin_s for begin_s, end_s in unbroken), default=0)


def _joined(periods: Sequence[Period], separates: Callable[[float, float], bool]) -> list[Period]:
    """Join the periods that overlap, or whose gap does not separate them."""
    joined: list[Period] = []
    for begin_s, end_s in sorted(periods):
        if not joined or (joined[-1][1] < begin_s and separates(joined[-1][1], begin_s)):
            joined.append((begin_s, end_s))
        else:
            joined[-1] = joined[-1][0], max(joined[-1][1], end_s)
    return joined


def _harmed_period(scenario: Scenario, entry: Entry, end_s: float) -> Period | None:
    """Return when the request met trouble, and until when its client could see that; None if it plainly met none."""
    harm = entry.harm
    if not (harm or entry.queued_s):
        return None
    due_s = entry.sent_s + entry.usual_s
    met_s = max(due_s, harm.begin_s) if harm else due_s
    expired_s = entry.sent_s + min(load.timeout_s for load in scenario.loads)
    seen_s = min(entry.ended_s, expired_s, end_s)
    if seen_s == expired_s or seen_s - met_s >= max(scenario.plain_delay_s, PLAIN_FACTOR * scenario.server.takes_s):
        is_answered_late = harm and harm.effect is Effect.HOLD and seen_s in (entry.ended_s, end_s)
        return met_s, min(seen_s, harm.end_s) if is_answered_late else met_s
    is_shed = entry.queued_s > scenario.server.sheds_after_s
    is_wrong = harm and harm.effect is not Effect.SLOW and (entry.status != SERVED or harm.effect is Effect.REDIRECT)
    return (met_s, met_s) if (is_shed or is_wrong) and entry.ended_s < end_s else None
