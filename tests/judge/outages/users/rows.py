"""Handwritten interruptions, for the cases on either side of one condition.

By default 20 users run for 40 s, and the server is down from 10 s to 12 s, so the deadline is at 22 s. A row is that of
one user, who was last served at 9 s, and it is still open at the end.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

import pytest

from swarmproof.judge.outages.decision.facts import Facts
from swarmproof.judge.outages.detection import Outage
from swarmproof.judge.outages.impact import windows_of
from swarmproof.judge.outages.periods import FAILED as FAILURES
from swarmproof.judge.outages.periods import Incident
from swarmproof.judge.outages.subjects import Requests
from swarmproof.judge.outages.users.totals import add_users
from swarmproof.records.measurements.generator_stalls import Stall
from swarmproof.records.measurements.latency import OK, LatencyRecorder, LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.service.interruptions import Activity, Interruption, InterruptionEnd, InterruptionKind
from tests.load.tracking.process import ns

#: Only `ORDER` has succeeded before the fault.
ORDER, NEW, TICK, STREAM = "POST /order", "GET /new", "rpc push tick", "GET /events"
STOPPED, EXCUSED = InterruptionEnd.STOPPED, InterruptionEnd.EXCUSED


def _row(kind, name, first_s, noticed_s, last_s, *, fields):
    row = Interruption("Shopper", kind, name, InterruptionEnd.OPEN, first_s, noticed_s, last_s, 999, is_primary=True)
    return replace(row, **{"served_s": min(9, first_s), "activity": Activity.WAITING} | fields)


def failures(first_s, last_s=None, count=1, **fields):
    fields = {"failures": count, "activity": Activity.ASLEEP} | fields
    return _row(InterruptionKind.FAILURE, ORDER, first_s, first_s, last_s or first_s, fields=fields)


def redirects(*attempts, to="/login", **fields):
    return failures(*attempts, kind=InterruptionKind.REDIRECT, destination=to, **fields)


def refusals(*attempts, **fields):
    return failures(*attempts, kind=InterruptionKind.CONNECTION, **fields)


def wait(first_s, last_s, **fields):
    return _row(InterruptionKind.WAIT, ORDER, first_s, first_s + 1, last_s, fields=fields)


def silence(first_s, last_s, activity=Activity.BUSY, **fields):
    return wait(first_s, last_s, kind=InterruptionKind.SILENCE, activity=activity, served_s=first_s, **fields)


def no_pushes(first_s, last_s, usual_s=1, **fields):
    fields = {"usual_s": usual_s, "served_s": first_s - usual_s} | fields
    return _row(InterruptionKind.PUSH, TICK, first_s, first_s + 2 * usual_s, last_s, fields=fields)


def gap(pushed_s, usual_s, end_s=40, **fields):
    fields = {"usual_s": usual_s, "end_s": end_s, "last_noticed_s": end_s, "ending": EXCUSED} | fields
    return _row(InterruptionKind.GAP, TICK, pushed_s, pushed_s, end_s, fields=fields)


def served(row, at_s=None, **fields):
    at_s = at_s or row.last_s + (row.kind is not InterruptionKind.WAIT)
    ended = {"ending": InterruptionEnd.SERVED, "end_s": at_s, "resumed_s": at_s}
    return replace(row, is_primary=False, activity=Activity.BUSY, **ended | fields)


def outage(until_s, *, has_ended=True, **facts):
    found = Outage(Facts(is_late=not has_ended, was_seen_to_end=has_ended, **facts), failed=10)
    found.set_incidents([Incident(ORDER, FAILURES, 10, until_s, 10, until_s, has_ended)], 10)
    return found


@dataclass
class Run:
    rows: Sequence[Interruption]
    faults: Sequence[tuple[float, float | None]] = ((10, 12),)
    kind: str = "kill"
    only_slows: bool = False
    end_s: float = 40
    #: What the timelines of names show of the first fault.
    outages: dict[str, Outage] = field(default_factory=dict)
    #: Further requests: the name, when each was sent and when it ended, and its outcome.
    sent: Sequence[tuple[str, float, float, int]] = ()
    stall: tuple[float, float] | None = None
    #: How many of the 80 orders before the fault led to the login page.
    usual_logins: int = 0
    tolerate: Sequence[str] = ()
    thresholds: dict[str, str] = field(default_factory=dict)

    def requests(self):
        recorder, latency = LatencyRecorder(), LatencyStore(None, ns(1))
        orders = ((ORDER, tenth / 10, tenth / 10 + 0.01, OK) for tenth in range(10, 90))
        for name, sent_s, ended_s, outcome in sorted((*orders, *self.sent), key=lambda request: request[2]):
            recorder.record(name, ns(sent_s), ns(sent_s), ns(ended_s), outcome)
        latency.add(recorder.take())
        latency.end_ns, evidence = ns(self.end_s), latency.evidence
        evidence.note_role(TICK, Role.PUSH)
        evidence.intervals.add(TICK)
        evidence.streams.by_name[STREAM] = {}
        evidence.redirects.count(ORDER, "/login", 5, self.usual_logins)
        for name in ("Shopper", "Admin"):
            evidence.load.classes[name].has_service = True
            evidence.load.classes[name].running.update(dict.fromkeys(range(1, int(self.end_s)), 10))
        for row in self.rows:
            evidence.interruptions.add_ended(replace(row, end_s=min(row.end_s, max(row.last_s, self.end_s))))
        if self.stall:
            evidence.stalls.record(Stall(*self.stall, self.stall[1] - self.stall[0]))
        facts = {"load": {"start_ns": ns(1), "end_ns": ns(self.end_s)}, "tolerate": list(self.tolerate)}
        return Requests(latency, RunInfo.from_json(facts | {"thresholds": self.thresholds}), self.end_s)

    def impacts(self, requests=None):
        requests = requests or self.requests()
        fault = FaultRecord(0, self.kind, "db", took_effect=True, only_slows=self.only_slows)
        faults = [replace(fault, requested_ns=ns(at_s), healed_ns=end_s and ns(end_s)) for at_s, end_s in self.faults]
        requests.note_heals(fault.healed_ns or 0 for fault in faults)
        impacts = windows_of(faults, requests)
        impacts[0].outages = {name: replace(found) for name, found in self.outages.items()}
        add_users(impacts, requests)
        return impacts


def run(*rows, **settings):
    return Run(rows, **settings)


def outcomes(impact):
    """Return a word for each user that the fault affected or left waiting, worst first."""
    users = impact.users
    counts = {
        "unserved": users.unserved,
        "waiting": sum(found.users for found in impact.waiting),
        "reconnected": users.reconnected,
        "untried": users.affected - users.unserved - users.waiting - users.reconnected - users.served_again,
        "served": users.served_again,
    }
    return " ".join(word for word, count in counts.items() for _ in range(count))


def denied_s(impact):
    """Return for how long after the fault some user was certainly denied, or None."""
    return max((least_s for least_s, _ in impact.user_bounds_s.values()), default=None)


def cases(table):
    """Parametrize a test with a dict of named pairs."""
    return pytest.mark.parametrize(("case", "expected"), list(table.values()), ids=list(table))
