"""Simulated sessions that connect, log in and receive pushes."""

from collections import Counter
from unittest import mock

from swarmproof.judge.case import Protocol
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.latency import FAILED, OK
from swarmproof.records.measurements.roles import Role
from tests.judge.outages.cases.curves import Load

CALL, DIAL, LOGIN, TICK = "rpc call", "rpc connect", "rpc login", "rpc push tick"


class Session(Load):
    def __init__(self, *, faults=((5, 8),)):
        super().__init__(1, times=faults)
        self.evidence = Evidence()
        for name, role in {DIAL: Role.CONNECT, LOGIN: Role.SETUP, TICK: Role.PUSH}.items():
            self.evidence.note_role(name, role)
        self.evidence.intervals.add(TICK)
        self.facts["targets"] = [{"name": "db", "kind": "command", "address": "tcp://127.0.0.1:7000"}]

    def at(self, name, times, outcome=OK, count=10):
        for at_s in [*times] * count:
            self.recorder.record(name, self.ns(at_s), self.ns(at_s), self.ns(at_s + 0.001), outcome)
        return self

    def note_status(self, status, times, count=1, name=CALL):
        for at_s in times:
            with mock.patch("time.monotonic_ns", return_value=self.ns(at_s)):
                for _ in range(count):
                    self.evidence.note_failed_status(name, status)
        return self

    def redial(self, accepted_s=8):
        self.at(DIAL, [0]).at(DIAL, range(5, accepted_s), FAILED)
        return self.at(DIAL, [accepted_s]) if accepted_s < self.end_s else self

    def seconds(self, times):
        return Counter(self.ns(at_s) // 10**9 for at_s in times)

    def observe(self, kind, times, subject=CALL):
        self.evidence.observed[kind, subject] = "", self.seconds(times)
        return self

    def case(self, **limits):
        self.facts["thresholds"] = limits
        case = super().case()
        case.latency.evidence.add(self.evidence.take())
        case.protocol = Protocol()
        return case
