"""Requests at exact times, for a case on each side of one condition.

    Trace().ok(1, 10).fail(10, 12).ok(12)

Nothing is random, and the times are those of the monotonic clock, so a test can compare them with the judge's. The load
begins at 1 s, because the judge takes 0 for "never".
"""

import math
from dataclasses import replace
from typing import Self

from swarmproof.judge.outages import periods
from swarmproof.judge.outages.doubts import Doubt, DoubtKind
from swarmproof.judge.outages.impact import Outages, windows_of
from swarmproof.judge.outages.subjects import Requests
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve
from swarmproof.records.measurements.latency import CANCELLED, FAILED, OK
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.stream_waits import ANSWERED
from swarmproof.records.run.run_info import RunInfo
from tests.judge.outages.simulator.scenario import READ
from tests.judge.outages.simulator.user import DIAL, LISTEN, TICK
from tests.judge.outages.simulator.world import World

BEGIN_S, TAKES_S = 1, 0.01


class Trace(World):
    """By default a kill from 10 s to 12 s, so the deadline is at 22 s. `fields` are those of each fault's record."""

    def __init__(self, end_s: float = 30, faults=((10, 12),), *, tolerate=(), stalls=(), **fields) -> None:
        super().__init__(0, end_s)
        self.start_s, self.stalls, self.facts["tolerate"] = 0, list(stalls), list(tolerate)
        self.load |= {"start_ns": self.ns(BEGIN_S), "end_ns": self.ns(end_s), "users": 1}
        self._store.start_ns = self.ns(BEGIN_S)
        for period in faults:
            self.kill(*period)
        self.faults = [replace(fault, **fields) for fault in self.faults]

    def send(self, at_s: float, takes_s: float = TAKES_S, outcome: int = OK, name: str = READ) -> Self:
        if role := {DIAL: Role.CONNECT, LISTEN: Role.PUSH, TICK: Role.PUSH}.get(name):
            self.evidence.note_role(name, role)
        if name == TICK:
            self.evidence.intervals.add(name)
        times_ns = self.ns(at_s), self.ns(at_s), self.ns(at_s + takes_s)
        if outcome == CANCELLED:
            self.recorder.cancelled(name, *times_ns)
        else:
            self.recorder.record(name, *times_ns, outcome)
        return self

    def ok(self, begin_s: float, end_s: float = 0, name: str = READ, *, per_s: float = 2, outcome: int = OK) -> Self:
        """Send requests from `begin_s` to before `end_s`, by default the end of the load."""
        for number in range(math.ceil(((end_s or self.end_s) - begin_s) * per_s - 1e-9)):
            self.send(begin_s + number / per_s, TAKES_S, outcome, name)
        return self

    def fail(self, begin_s: float, end_s: float = 0, name: str = READ, *, per_s: float = 2) -> Self:
        return self.ok(begin_s, end_s, name, per_s=per_s, outcome=FAILED)

    def fail_at(self, *times_s: float, name: str = READ) -> Self:
        for at_s in times_s:
            self.send(at_s, TAKES_S, FAILED, name)
        return self

    def down(self, begin_s: float, end_s: float, name: str = READ, *, per_s: float = 2) -> Self:
        """Send requests throughout the load, which fail in this period."""
        self.ok(BEGIN_S, begin_s, name, per_s=per_s).fail(begin_s, end_s, name, per_s=per_s)
        return self.ok(end_s, name=name, per_s=per_s)

    def hang(self, at_s: float, name: str = READ) -> Self:
        return self.send(at_s, self.end_s - at_s, CANCELLED, name)

    def stream(self, gaps_s: list[float], name: str = READ, *, at_s: float = BEGIN_S, last: str = ANSWERED) -> Self:
        """Open a stream that gets data after each gap."""
        self.send(at_s, name=name)
        for number, gap_s in enumerate([TAKES_S, *gaps_s]):
            at_s, outcome = at_s + gap_s, last if number == len(gaps_s) else ANSWERED
            self.evidence.streams.add_wait(name, self.ns(gap_s), self.ns(at_s), outcome, is_first=not number)
        return self

    def schedule(self, rates: dict[str, str]) -> Self:
        """Give each name a class with such a `Load`, whose stages count from `BEGIN_S`."""
        classes = [DeclaredClass(name=f"Sender{n}", load={"rate": rate}) for n, rate in enumerate(rates.values())]
        self.load["profile"] = resolve(classes, LoadOptions()).to_json()
        for declared, name in zip(classes, rates, strict=True):
            self.evidence.load.classes[declared.name].count_request(name, OK)
        return self

    def requests(self) -> Requests:
        return Requests(self.latencies(), RunInfo.from_json(self.facts))

    def windows(self):
        """Return the requests, and an impact without outages for each fault."""
        requests = self.requests()
        return requests, windows_of(self.faults, requests)

    def outages(self) -> Outages:
        return Outages(self.requests(), self.faults)


def incident(first_s: float, last_s: float, name: str = READ, symptom: str = periods.FAILED, **fields):
    """Return one with exact bounds, which by default has ended."""
    return replace(periods.Incident(name, symptom, first_s, last_s, first_s, last_s, True, first_s), **fields)


def silence(first_s: float, last_s: float, name: str = READ, **fields):
    return incident(first_s, last_s, name, periods.SILENT, doubt=Doubt(DoubtKind.UNRECORDED), **fields)
