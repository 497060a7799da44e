"""Faults during which no request succeeded.

Symptoms are found in whole seconds and by their frequency, so they understate an outage of a few slow users. The time
for which a fault was in effect is known exactly, however, and a history shows whether anything succeeded in it.
"""

import math
from typing import Final

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages.detection import Outage
from swarmproof.judge.outages.history import UserHistory, within
from swarmproof.judge.outages.periods import GAP_NS, Period
from swarmproof.judge.outages.request_timeline import Timeline
from swarmproof.records.run.faults import FaultRecord

#: A fault that is over sooner can fall between the requests of any load.
_SHORTEST_S: Final = GAP_NS / NS_PER_S


def down_period(fault: FaultRecord, limit_s: float) -> Period | None:
    """Return when a healed fault was certainly in effect, up to `limit_s`; None if that was only a moment."""
    if fault.healed_ns is None:
        return None
    injected_s = fault.requested_ns / NS_PER_S + (fault.figures.get("exit_s") or fault.figures.get("cut_s") or 0)
    begin_s, end_s = max(injected_s, (fault.effect_ns or 0) / NS_PER_S), min(fault.healed_ns / NS_PER_S, limit_s)
    # A restarted node can answer before it is seen to be ready.
    restarted_s = min(end_s, injected_s + (fault.figures.get("away_s") or math.inf))
    return next(((begin_s, at_s) for at_s in (restarted_s, end_s) if at_s - begin_s >= _SHORTEST_S), None)


def may_have_succeeded(line: Timeline, down: Period) -> bool:
    """Whether a request succeeded in this period, or the timeline is too coarse to show that none did."""
    if line.history is not None:
        inside = within(line.history.successes, int(down[0] * NS_PER_S) + GAP_NS, int(down[1] * NS_PER_S))
        return len(inside) > 0 or _first_success(line.history, down[0])[1] < down[1]  # the first saves a full scan
    first, stop = math.ceil(down[0]), int(down[1])
    return first >= stop or line.counts(first, stop).ok > 0


def extend(outage: Outage, line: Timeline, down: Period, fault: Period) -> None:
    """Make the outage of a name that failed or waited in `down`, when nothing succeeded, cover that whole period.

    `fault` lasts from the request for the fault to its heal.
    """
    if line.history is None or not outage.has_ended:
        return
    sent_s, ended_s = _first_success(line.history, down[0])
    has_waited = sent_s < down[1] and any(stall.ended <= ended_s < stall.ended + 1 for stall in line.stalls)
    # The history has no names, and the seconds have no exact times, so both must show the failure.
    failures = within(line.history.failures, int(fault[0] * NS_PER_S) - GAP_NS, int(down[1] * NS_PER_S))
    has_failed = len(failures) > 0 and line.counts(int(fault[0]), math.ceil(down[1])).failed > 0
    found = [period for period in outage.downtime if period[0] < down[1]]
    if not (has_waited or has_failed or found) or any(end_s >= down[1] for _, end_s in found):
        return
    # If the first success was sent after the heal, the time in between is the users' own pause.
    period = fault[0], ended_s if sent_s < fault[1] else fault[1]
    outage.periods, outage.downtime = joined([*outage.periods, period]), joined([*outage.downtime, period])
    outage.is_exact = True


def _first_success(history: UserHistory, after_s: float) -> Period:
    """Return when the first success after a moment was sent and ended, ignoring replies that were on their way."""
    rows, after_ns = history.rows, int(after_s * NS_PER_S)
    is_later = rows["ok"] & ((rows["call"] >= after_ns) | (rows["end"] >= after_ns + GAP_NS))
    if not len(indices := is_later.nonzero()[0]):
        return math.inf, math.inf
    first = rows[indices[rows["end"][indices].argmin()]]
    return int(first["call"]) / NS_PER_S, int(first["end"]) / NS_PER_S
