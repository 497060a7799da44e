"""Periods in which circuit breakers refused the calls. Five failures open one, which are too few to show an outage."""

import math
from collections.abc import Iterator

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.kinds import OPEN_OUTAGE
from swarmproof.judge.outages.reconnects import Omission
from swarmproof.records.measurements.latency import OK, LatencyStore
from swarmproof.records.measurements.refused_calls import UNNAMED
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.observations import Observation


def refusing_periods(latency: LatencyStore) -> Iterator[tuple[int, float]]:
    """Yield the monotonic seconds from one with only refused calls to the next with a success, or to infinity."""
    refused = latency.refused
    names = latency.rows_in(Role.REQUEST) if refused.count(UNNAMED) else refused.operations()
    working = {at_s for name in names for at_s, _, outcomes in latency.counts_by_second(name) if outcomes[OK] > 0}
    begin_s = None
    for at_s in sorted(working.union(refused.by_second())):
        if begin_s is None and at_s not in working:
            begin_s = at_s
        elif begin_s is not None and at_s in working:
            yield begin_s, at_s
            begin_s = None
    if begin_s is not None:
        yield begin_s, math.inf


def open_at_the_end(case: Case, latency: LatencyStore) -> Iterator[Observation]:
    """Report calls that were refused until the load ended, unless an outage or the lack of any success says so."""
    for begin_s, end_s in refusing_periods(latency):
        if end_s < math.inf or not latency.outcomes()[OK] or any(impact.unrecovered for impact in case.impacts):
            continue
        if all(incident.has_ended for incident in case.unplanned_outages):
            message = Omission.CALLS.value.with_prefix("calls failed, and then ")
            end_ns = round(max(begin_s, latency.span().end_s) * NS_PER_S)
            yield Observation.from_message(OPEN_OUTAGE, "", message, begin_s * NS_PER_S, end_ns)
