"""What the records leave open about a limit on the recovery time."""

from swarmproof.core.message import Message
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability.backlogs import unmeasured_delay
from swarmproof.judge.checks.availability.recovery_time import doubts_of, stall_in_recovery
from swarmproof.judge.checks.availability.slowdowns import slowdown_findings
from swarmproof.judge.checks.availability.unserved_users import never_served
from swarmproof.judge.checks.availability.write_recovery import doubts_of_writes
from swarmproof.judge.checks.delivery.account import classes_of
from swarmproof.judge.checks.delivery.nodes import Nodes
from swarmproof.judge.checks.performance.doubts.readings import OfRecovery, Outcome


def why_bounds_may_decide(reading: OfRecovery) -> Message | None:
    """Return why the recovery time is too inexact; None if both its bounds are on the same side of the limit."""
    case, at_least_s, at_most_s = reading.case, reading.at_least_s, reading.measured
    if at_least_s is None or reading.limit.holds(at_least_s) == (reading.outcome is Outcome.MET):
        return None
    took = f"at least {at_least_s:.2f}" if at_most_s is None else f"between {at_least_s:.2f} and {at_most_s:.2f}"
    unserved = next(map(Message, filter(None, map(never_served, case.outages.disruptions))), None)
    slow = next((Message(found.sentence, found.next_step) for found in slowdown_findings(case)), None)
    why = unserved or slow or unmeasured_delay(case) or stall_in_recovery(case) or Message("no request shows more")
    return why.with_prefix(f"it took {took} s, and ")


def why_unmeasured_outages_may_miss(reading: OfRecovery) -> Message | None:
    """Return the longest outage that the recovery time may lack, if that would miss the limit."""
    case, limit = reading.case, reading.limit
    named = {tolerance.subject for tolerance in Accounting(case).tolerances if tolerance.subject}
    nodes = Nodes(case, classes_of(case.latency) if case.latency else [])
    doubts = [*doubts_of(case, named | reading.limited_failures), *doubts_of_writes(case), *nodes.recovery_doubts()]
    doubt_s, doubt = max(doubts, key=lambda entry: (entry[0], entry[1].text)) if doubts else (0.0, None)
    return doubt if limit.is_upper and not limit.holds(doubt_s) else None
