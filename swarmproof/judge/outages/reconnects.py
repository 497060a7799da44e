"""Outages that the script may have caused itself: it did not connect, log in or call again, or sent too much."""

import math
import sys
from collections import Counter
from collections.abc import Sequence
from enum import Enum
from itertools import accumulate
from statistics import median
from typing import NamedTuple

from swarmproof.core.message import LOWER_LOAD, Message
from swarmproof.judge.outages.periods import Period
from swarmproof.judge.outages.request_timeline import Timeline
from swarmproof.judge.stall_discount import REPEAT_WITHOUT_STALLS
from swarmproof.records.measurements.evidence import CONNECTS, DATAGRAM_CONNECTS
from swarmproof.records.measurements.latency import FAILED, OK, UNKNOWN, LatencyStore
from swarmproof.records.measurements.refused_calls import UNNAMED
from swarmproof.records.measurements.roles import Role, is_http
from swarmproof.records.run.load_kinds import NOT_RECONNECTED, SETUP_NOT_REPEATED, SETUP_REMEDY


class Omission(Enum):
    """What a script did not do during an outage. The values are clauses with the remedy."""

    SETUP = SETUP_REMEDY
    DIAL = Message("the script did not replace its lost connection (catch the error and connect again)")
    TIMEOUT = Message("its users went on waiting for pods that were gone (give the requests a timeout)")
    CALLS = Message(
        "the circuit breaker kept the users from trying again", "lower --breaker-reset, or run without --breaker"
    )
    PACE = Message("the load exceeded the server's rate limit or capacity", LOWER_LOAD)
    READ = Message(
        "the load generator stalled, and may have missed the reply to the request before it", REPEAT_WITHOUT_STALLS
    )


class ScriptCause(NamedTuple):
    """The part of an outage after `since_s`, on the monotonic clock, may be due to the script."""

    omission: Omission
    since_s: float


class _Dials:
    """The attempts to connect for the requests of one row, or of all, before second `stop`."""

    def __init__(self, latency: LatencyStore, row: str | None, stop: int) -> None:
        self._latency, self._stop = latency, stop
        prefix = f"{row.partition(' ')[0]} " if row else ""
        self.rows = [dial for dial in latency.rows_in(Role.CONNECT) if dial.startswith(prefix)]

    def seconds_with(self, outcome: int, since_s: float) -> list[int]:
        counted = (one for dial in self.rows for one in self._latency.counts_by_second(dial, int(since_s), self._stop))
        return [at_s for at_s, _, outcomes in counted if outcomes[outcome]]

    def have_ceased(self, since_s: float) -> bool:
        """Whether no user is known to have connected from then on."""
        if self.rows:
            return not self.seconds_with(OK, since_s)
        # Only Python's sockets are seen, and a datagram socket outlives its server.
        connects, of_datagrams = (+self._latency.evidence.activity[key] for key in (CONNECTS, DATAGRAM_CONNECTS))
        has_connected = any(int(since_s) <= at_s < self._stop for at_s in connects)
        return connects.total() > of_datagrams.total() and not has_connected


def script_cause(
    latency: LatencyStore, name: str, seconds: tuple[float, int], grace: Period, restarts_s: Sequence[float] = ()
) -> ScriptCause | None:
    """Return how the script may have prolonged an outage in these `seconds`. An unknown name stands for all.

    `grace` lasts from the heal to the deadline. At `restarts_s`, a server of the users was started again after a kill.
    """
    (begin_s, stop), (healed_s, deadline_s) = seconds, grace
    evidence, row = latency.evidence, name if name in latency.operations() else None
    if cause := _open_breaker(latency, row, seconds, grace):
        return cause
    dials = _Dials(latency, row, stop)
    if row and (is_http(row) or row in dials.rows):  # neither needs an earlier connection
        return None
    refused_s = max(dials.seconds_with(FAILED, begin_s), default=-math.inf)
    has_reused = any(healed_s <= at_s < stop for at_s in evidence.seconds_observed(NOT_RECONNECTED, row))
    if refused_s < healed_s and (has_reused or any(map(dials.have_ceased, restarts_s))):
        return ScriptCause(Omission.DIAL, max(begin_s, refused_s, *restarts_s))
    is_accepting = refused_s == -math.inf or (refused_s < deadline_s and dials.seconds_with(OK, refused_s))
    # A row that the script reports itself may be about any of its connections.
    needs_setup = not row or row in evidence.after_on_start or row in evidence.heard
    lacks_setup = any(refused_s <= at_s < stop for at_s in evidence.seconds_observed(SETUP_NOT_REPEATED))
    if is_accepting and needs_setup and lacks_setup:
        return ScriptCause(Omission.SETUP, max(begin_s, refused_s))
    return None


def _open_breaker(
    latency: LatencyStore, row: str | None, seconds: tuple[float, int], grace: Period
) -> ScriptCause | None:
    """The breaker is no excuse if a call that it let through after the deadline failed too."""
    (begin_s, stop), (healed_s, deadline_s) = seconds, grace
    if not any(latency.refused.count(name, int(healed_s), stop) for name in (row, UNNAMED)):
        return None
    names = latency.operations() if latency.refused.count(UNNAMED) else latency.refused.operations()
    failed_s = max(_failures_by_second(latency, names, int(begin_s), stop), default=begin_s)
    return ScriptCause(Omission.CALLS, max(begin_s, failed_s)) if failed_s < deadline_s else None


def earlier_overload(
    latency: LatencyStore, names: Sequence[str], begin_s: float, late: tuple[float, int]
) -> ScriptCause | None:
    """Return the load as the cause if most `late` failures are refusals at a limit that it may exceed anyway.

    A server that admitted more before the first fault, at `begin_s`, has not recovered.
    """
    since_s, stop = late
    if not is_overloaded(latency, names, int(since_s), stop):
        return None
    return None if _has_lower_limit(latency, int(begin_s), late) else ScriptCause(Omission.PACE, begin_s)


def _has_lower_limit(latency: LatencyStore, fault_s: int, late: tuple[float, int]) -> bool:
    """Whether the limit that the `late` refusals show would have refused requests that succeeded before the fault.

    A limit allows a rate, and a burst beyond it. A short baseline fits into the burst, and a light one into the rate.
    """
    limited = list(latency.evidence.overloads)
    refusals = latency.evidence.overloads_of(limited)
    if min(refusals) < fault_s:  # the load had already exceeded it
        return False
    admitted = Timeline(latency, limited)
    refusing = [at_s for at_s in refusals if int(late[0]) <= at_s < late[1]]
    per_s = median(admitted.at(at_s).ok for at_s in refusing)

    def largest_burst(first: int, stop: int) -> float:
        excess = (admitted.at(at_s).ok - per_s for at_s in range(first, stop))
        return max(accumulate(excess, lambda burst, more: max(burst + more, 0), initial=0.0))

    return largest_burst(int(admitted.begin_s), fault_s) > largest_burst(fault_s, max(refusing))


def is_overloaded(latency: LatencyStore, names: Sequence[str], start_s: int = 0, stop: int = sys.maxsize) -> bool:
    """Whether the server put more of these failures down to its rate limit or capacity than it left unexplained.

    Not all of them need to be: a server that closes a connection as overloaded can reset it before that is read.
    """
    overloads = sum(count for at_s, count in latency.evidence.overloads_of(names).items() if start_s <= at_s < stop)
    return overloads > 0 and overloads > _failures_by_second(latency, names, start_s, stop).total() - overloads


def _failures_by_second(latency: LatencyStore, names: Sequence[str], start_s: int, stop: int) -> Counter[int]:
    found = Counter[int]()
    for name in names:
        for at_s, _, outcomes in latency.counts_by_second(name, start_s, stop):
            found[at_s] += outcomes[FAILED] + outcomes[UNKNOWN]
    return +found
