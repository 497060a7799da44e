"""Outages that the script may have caused itself: it did not connect again, or did so without its login."""

import math
from collections.abc import Sequence
from enum import Enum
from typing import NamedTuple

from swarmproof.core.message import Message
from swarmproof.judge.outages.periods import Period
from swarmproof.records.measurements.evidence import CONNECTS, DATAGRAM_CONNECTS
from swarmproof.records.measurements.latency import FAILED, OK, LatencyStore
from swarmproof.records.measurements.roles import Role, is_http
from swarmproof.records.run.load_kinds import NOT_RECONNECTED, SETUP_NOT_REPEATED, SETUP_REMEDY


class Omission(Enum):
    """What a script did not do after it had lost a connection. The values are clauses with the remedy."""

    SETUP = SETUP_REMEDY
    DIAL = Message("the script did not replace its lost connection (catch the error and connect again)")
    TIMEOUT = Message("its users went on waiting for pods that were gone (give the requests a timeout)")


class ScriptCause(NamedTuple):
    """The part of an outage after `since_s`, on the monotonic clock, may be due to the script."""

    omission: Omission
    since_s: float


def script_cause(
    latency: LatencyStore, name: str, seconds: tuple[float, int], grace: Period, restarts_s: Sequence[float] = ()
) -> ScriptCause | None:
    """Return how the script may have prolonged an outage in these `seconds`. An unknown name stands for all.

    `grace` lasts from the heal to the deadline. At `restarts_s`, a server of the users was started again after a kill.
    """
    (begin_s, stop), (healed_s, deadline_s) = seconds, grace
    evidence, row = latency.evidence, name if name in latency.operations() else None
    dials = [dial for dial in latency.rows_in(Role.CONNECT) if not row or dial.startswith(f"{row.partition(' ')[0]} ")]
    if row and (is_http(row) or row in dials):
        return None

    def attempts(outcome: int, since_s: float) -> list[int]:
        counted = (second for dial in dials for second in latency.counts_by_second(dial, int(since_s), stop))
        return [at_s for at_s, _, outcomes in counted if outcomes[outcome]]

    def never_dialled(since_s: float) -> bool:
        if dials:
            return not attempts(OK, since_s)
        # Only Python's sockets are seen, and a datagram socket outlives its server.
        connects, of_datagrams = (+evidence.activity[key] for key in (CONNECTS, DATAGRAM_CONNECTS))
        return connects.total() > of_datagrams.total() and not any(int(since_s) <= at_s < stop for at_s in connects)

    refused_s = max(attempts(FAILED, begin_s), default=-math.inf)
    has_reused = any(healed_s <= at_s < stop for at_s in evidence.seconds_observed(NOT_RECONNECTED, row))
    if refused_s < healed_s and (has_reused or any(map(never_dialled, restarts_s))):
        return ScriptCause(Omission.DIAL, max(begin_s, refused_s, *restarts_s))
    is_accepting = refused_s == -math.inf or (refused_s < deadline_s and attempts(OK, refused_s))
    # A row that the script reports itself may be about any of its connections.
    needs_setup = not row or row in evidence.after_on_start or row in evidence.heard
    lacks_setup = any(refused_s <= at_s < stop for at_s in evidence.seconds_observed(SETUP_NOT_REPEATED))
    if is_accepting and needs_setup and lacks_setup:
        return ScriptCause(Omission.SETUP, max(begin_s, refused_s))
    return None
