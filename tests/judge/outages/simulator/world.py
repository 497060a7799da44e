"""The virtual clock, and the records of a run. Times are seconds since the start of the load."""

import heapq
import itertools
from collections.abc import Callable, Iterator
from random import Random
from typing import Any, Self

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability import liveness
from swarmproof.judge.history import read_history
from swarmproof.judge.weighing import apply_rulings
from swarmproof.load.tracking.class_service import ProcessService
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.generator_stalls import Stall
from swarmproof.records.measurements.latency import LatencyRecorder, LatencyStore
from swarmproof.records.run.faults import FaultRecord
from tests.judge.outages.simulator.user import User

#: It yields how long it waits.
Process = Iterator[float]
CLEAN, NOTED = "clean", "noted"


class World:
    """One run on two workers. The seed also shifts the clock's seconds."""

    def __init__(self, seed: int, end_s: float = 30) -> None:
        self.rng, self.now_s, self.end_s = Random(seed), 0.0, end_s
        self.start_s = 1000 + self.rng.random()
        self.recorder, self.evidence, self.tasks = LatencyRecorder(), Evidence(), []
        self.workers = [ProcessService(), ProcessService()]
        self.everyone: list[User] = []
        self.faults: list[FaultRecord] = []
        #: The periods in which the generator's process does not run, in order.
        self.stalls: list[tuple[float, float]] = []
        self.load: dict[str, Any] = {"start_ns": self.ns(0), "end_ns": self.ns(end_s), "users": 0}
        self.facts: dict[str, Any] = {"load": self.load}
        #: False for the records of release 0.2.0.
        self.has_bursts = True
        #: Adds what the product has only summed up so far to the evidence.
        self.gather: Callable[[], object] = lambda: None
        #: Whether the load has ended, so that only running tasks go on.
        self.is_stopping = False
        self._store = LatencyStore(None, self.ns(0))
        self._due: list[tuple[float, int, Process]] = []
        self._order, self._recorded_stalls = itertools.count(), 0

    def ns(self, at_s: float) -> int:
        return int((self.start_s + at_s) * 1e9)

    @property
    def second(self) -> int:
        return int(self.start_s + self.now_s)

    def fault(self, kind: str, at_s: float, healed_s: float | None) -> Self:
        times = {"requested_ns": self.ns(at_s), "healed_ns": healed_s and self.ns(healed_s)}
        self.faults.append(FaultRecord(len(self.faults) + 1, kind, "db", "db", took_effect=True, **times))
        return self

    def kill(self, at_s: float, healed_s: float) -> Self:
        return self.fault("kill", at_s, healed_s)

    def awake_s(self, at_s: float) -> float:
        """Return when the generator does something that is due at this time."""
        for begin_s, end_s in self.stalls:
            at_s = end_s + self.rng.uniform(0, 0.01) if begin_s <= at_s < end_s else at_s
        return at_s

    def start(self, process: Process, after_s: float = 0) -> None:
        heapq.heappush(self._due, (self.awake_s(self.now_s + after_s), next(self._order), process))

    def run_until(self, until_s: float) -> None:
        due = self._due
        while due and due[0][0] < until_s:
            self.now_s, _, process = heapq.heappop(due)
            if (wait_s := next(process, None)) is not None:
                self.start(process, wait_s)
        self.now_s = self.end_s = until_s

    def stop_at(self, end_s: float, stop_timeout_s: float = 0) -> None:
        self.run_until(end_s)
        self.load["end_ns"] = self.ns(end_s)
        for worker in self.workers:
            worker.stop(self.ns(end_s))
        if stop_timeout_s:
            self._finish_tasks(end_s + stop_timeout_s)
        for user in self.everyone:
            user.stop()
        self._report()
        self.end_s = end_s

    def _finish_tasks(self, until_s: float) -> None:
        self.is_stopping, self.recorder.stopped_ns = True, self.ns(until_s)
        for user in self.everyone:
            if user.is_asleep:
                user.finish()
        self.run_until(until_s)

    def reports(self) -> Process:
        """Count the users once a second, and report their interruptions."""
        next_second = int(self.start_s)
        while not self.is_stopping:
            for second in range(next_second, next_second := self.second + 1):
                for user in self.everyone:
                    user.count(second)
            self._report()
            yield 1

    def _report(self) -> None:
        for number, worker in enumerate(self.workers):
            list(worker.report(self.evidence, f"worker-{number}", self.ns(self.now_s)))

    def latencies(self) -> LatencyStore:
        """Return the store, with all that has been recorded until now."""
        self.gather()
        store, delta = self._store, self.recorder.take()
        if not self.has_bursts:
            del delta["bursts"]
        store.add(delta | {"evidence": self.evidence.take(), "tasks": self.tasks})
        store.end_ns, self.tasks = self.ns(self.end_s), []
        for begin_s, end_s in self.stalls[self._recorded_stalls :]:
            if begin_s < self.end_s:
                probed_s = begin_s - self.rng.uniform(0, 0.05)  # the last turn of the probe that notices stalls
                store.evidence.stalls.record(Stall(self.start_s + probed_s, self.start_s + end_s, end_s - probed_s))
                self._recorded_stalls += 1
        return store

    def case(self) -> Case:
        return Case(read_history(()), faults=self.faults, latency=self.latencies(), facts=self.facts)


def checked(case: Case) -> Assessment:
    """Return the liveness check, with the rulings on its observations."""
    check = liveness.assess(case)
    return apply_rulings(check, Accounting(case).rule_on(check.observations))


def result_of(check: Assessment) -> str:
    """Return "invalid", "unknown", NOTED or CLEAN."""
    if check.verdict in ("invalid", "unknown"):
        return check.verdict
    return NOTED if any(ruling.effect == NOTED for ruling in check.rulings) else CLEAN
