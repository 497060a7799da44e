"""Simulated loads whose service follows a curve."""

import random
from collections.abc import Callable, Sequence
from typing import Any

from swarmproof.judge.case import Case
from swarmproof.judge.history import read_history
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder, LatencyStore
from swarmproof.records.run.faults import FaultRecord

SEEDS = range(6)
Curve = Callable[[float], float]


def between(begin_s: float, end_s: float, inside: float = 1.0, outside: float = 0.0) -> Curve:
    return lambda at_s: inside if begin_s <= at_s < end_s else outside


NEVER, AT_ONCE = between(0, 0), between(0, 0, outside=0.005)


class Load:
    """By default a fault from 5 s to 8 s, so the deadline is at 18 s. The seed also shifts the clock's seconds."""

    def __init__(self, seed: int, end_s: float = 25, times: Sequence[tuple[float, float]] = ((5, 8),)) -> None:
        self.rng, self.end_s, self.recorder, self.failed = random.Random(seed), end_s, LatencyRecorder(), 0
        self.start_s = 1000 + self.rng.random()
        self.faults = [
            FaultRecord(n, "kill", "db", "db", requested_ns=self.ns(at), took_effect=True, healed_ns=self.ns(healed))
            for n, (at, healed) in enumerate(times, 1)
        ]
        self.facts: dict[str, Any] = {"load": {"start_ns": self.ns(0), "end_ns": self.ns(end_s), "users": 10}}

    def ns(self, at_s: float) -> int:
        return int((self.start_s + at_s) * 1e9)

    def send(self, name: str, rate: float, fails: Curve = NEVER, takes: Curve = AT_ONCE, until_s: float = 0) -> Load:
        for number in range(int((until_s or self.end_s) * rate)):
            at_s = (number + self.rng.random()) / rate
            call_ns, ended_s = self.ns(at_s), at_s + takes(at_s)
            if ended_s > self.end_s:
                self.recorder.cancelled(name, call_ns, call_ns, self.ns(self.end_s))
                continue
            failed = self.rng.random() < fails(at_s)
            self.failed += failed
            self.recorder.record(name, call_ns, call_ns, self.ns(ended_s), FAILED if failed else OK)
        return self

    def case(self) -> Case:
        store = LatencyStore(None, self.ns(0), self.ns(self.end_s))
        store.add(self.recorder.take())
        return Case(read_history(()), faults=self.faults, latency=store, facts=self.facts)
