"""Outages that the script may have caused itself: it did not connect again, or did so without its login."""

import math
from collections.abc import Sequence
from enum import Enum
from typing import NamedTuple

from swarmproof.records.measurements.evidence import CONNECTS, DATAGRAM_CONNECTS
from swarmproof.records.measurements.latency import FAILED, OK, LatencyStore
from swarmproof.records.measurements.roles import Role, is_http
from swarmproof.records.run.load_kinds import NOT_RECONNECTED, SETUP_NOT_REPEATED, SETUP_REMEDY


class Omission(Enum):
    """What a script did not do after it had lost a connection. The values are clauses with the remedy."""

    SETUP = SETUP_REMEDY
    DIAL = "the script did not replace its lost connection (catch the error and connect again)"


class ScriptCause(NamedTuple):
    """The part of an outage after `since_s`, on the monotonic clock, may be due to the script."""

    omission: Omission
    since_s: float


class Reconnects:
    """How the users behind a request name connected before the second `stop`. Any other name stands for all."""

    def __init__(self, latency: LatencyStore, name: str, stop: int) -> None:
        self._latency, self._evidence, self._stop = latency, latency.evidence, stop
        self._name = name if name in latency.operations() else None
        request_type = f"{name.partition(' ')[0]} " if self._name else ""
        self._rows = [row for row in latency.rows_in(Role.CONNECT) if row.startswith(request_type)]

    def cause(
        self, begin_s: float, healed_s: float, deadline_s: float, restarts_s: Sequence[float] = ()
    ) -> ScriptCause | None:
        """Return how the script may have prolonged an outage; None if it cannot have.

        At `restarts_s`, a server that the users had connected to was started again after a kill.
        """
        if self._name and (is_http(self._name) or self._name in self._rows):
            return None
        refused_s = self.last_refusal_s(begin_s)
        if refused_s < healed_s:
            used = self._evidence.seconds_observed(NOT_RECONNECTED, self._name)
            if any(healed_s <= at_s < self._stop for at_s in used) or any(map(self._never_dialled, restarts_s)):
                return ScriptCause(Omission.DIAL, max(begin_s, refused_s, *restarts_s))
        is_accepting = refused_s == -math.inf or (refused_s < deadline_s and self._attempts(OK, refused_s))
        if is_accepting and self._lacked_setup(refused_s):
            return ScriptCause(Omission.SETUP, max(begin_s, refused_s))
        return None

    def last_refusal_s(self, since_s: float) -> float:
        """Return the last second since then in which a connection attempt failed; minus infinity if none did."""
        return max(self._attempts(FAILED, since_s), default=-math.inf)

    def _attempts(self, outcome: int, since_s: float) -> list[int]:
        """Return the seconds in which a connection attempt had this outcome."""
        return [
            at_s
            for row in self._rows
            for at_s, _, outcomes in self._latency.counts_by_second(row, int(since_s), self._stop)
            if outcomes[outcome]
        ]

    def _never_dialled(self, since_s: float) -> bool:
        if self._rows:
            return not self._attempts(OK, since_s)
        # Only Python's sockets are seen, and a datagram socket outlives its server.
        dials, of_datagrams = (+self._evidence.activity[key] for key in (CONNECTS, DATAGRAM_CONNECTS))
        return dials.total() > of_datagrams.total() and not any(int(since_s) <= at_s < self._stop for at_s in dials)

    def _lacked_setup(self, since_s: float) -> bool:
        evidence = self._evidence
        # A row that the script reports itself may be about any of its connections.
        if self._name and self._name not in evidence.after_on_start and self._name not in evidence.heard:
            return False
        return any(since_s <= at_s < self._stop for at_s in evidence.seconds_observed(SETUP_NOT_REPEATED))
