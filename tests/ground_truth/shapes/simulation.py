"""Runs a case in virtual time. The users' requests go through the product's recorder, and its judge reads them.

`python -m tests.ground_truth.shapes.simulation SEEDS [WORD...]` prints the mismatches of the cases with those words.
"""

import heapq
import itertools
import math
import random
import sys
from collections import Counter
from collections.abc import Iterator
from typing import Any

from swarmproof.judge.case import Case as Records
from swarmproof.judge.case import Protocol
from swarmproof.judge.checks.performance.limits import limit_table
from swarmproof.judge.history import read_history
from swarmproof.judge.judging import verdict_of
from swarmproof.records.measurements.evidence import USERS_STARTED
from swarmproof.records.measurements.latency import FAILED, NO_RESPONSE, OK, LatencyRecorder, LatencyStore
from swarmproof.records.run.faults import FaultRecord
from tests.ground_truth.shapes import cases
from tests.ground_truth.shapes.cases import Case, Schedule, Shape
from tests.ground_truth.shapes.expected import Answer, Log, Request, limits_s, mismatches
from tests.ground_truth.shapes.server import SERVICE_S, Treatment, Trouble, treatment

REFUSAL_S = 0.01


class Simulation:
    """One case. Times are seconds since the start of the load."""

    def __init__(self, case: Case) -> None:
        self._case, self._random = case, random.Random(str(case))
        self._start_s = 1000 + self._random.random()
        at_s, run_s = (5, 25) if case.pace.is_dense else (15, 60)
        self.schedule = Schedule(at_s + self._random.random(), round(self._random.uniform(2.5, 5), 1), 10, run_s)
        self._healed_s = self.schedule.at_s + self.schedule.for_s
        end_s = math.inf if case.trouble in cases.LASTING else self._healed_s
        self.log = Log([], self.schedule.at_s, self.schedule.at_s if case.trouble is Trouble.HEALTHY else end_s, run_s)
        self._run_users()
        self.verdict = verdict_of(self._records()).to_json()
        self.answer = Answer.of(self.verdict, self.schedule)

    def mismatches(self) -> list[str]:
        return mismatches(self._case, self.schedule, self.log, self.answer)

    def _paths(self) -> Iterator[str]:
        shape = self._case.shape
        if shape is Shape.SEQUENCE:
            yield from itertools.cycle(cases.STEPS)
        if shape is Shape.LOGIN:
            yield cases.LOGIN_PATH
        weights = cases.WITH_RARE_TASKS if shape is Shape.RARE_TASKS else cases.WEIGHTS
        while True:
            yield from self._random.choices(list(weights), list(weights.values()), k=50)

    def _run_users(self) -> None:
        pace = self._case.pace
        due = [(user / 100, user, self._paths()) for user in range(pace.users)]
        while due[0][0] < self.schedule.run_s:
            sent_s, user, paths = due[0]
            request = self._serve(next(paths), sent_s)
            self.log.requests.append(request)
            think_s = 0 if request.path == cases.LOGIN_PATH else self._random.uniform(*pace.think_s)
            heapq.heapreplace(due, (request.ended_s + think_s, user, paths))

    def _serve(self, path: str, sent_s: float) -> Request:
        case, log = self._case, self.log
        took_s = SERVICE_S * self._random.lognormvariate(0, 0.3)
        if case.trouble is Trouble.HEALTHY or sent_s + took_s < log.begin_s or sent_s >= log.end_s:
            return Request(path, sent_s, sent_s + took_s, 200)
        is_restarting = case.is_planned and case.fault_kind == "kill" and sent_s < self._healed_s
        if is_restarting or case.trouble in (Trouble.KILLED, Trouble.STAYS_DEAD):
            return Request(path, sent_s, max(sent_s + REFUSAL_S, log.begin_s), 0)
        how = Treatment.HOLD if case.trouble is Trouble.PAUSED else treatment(case.trouble, path, len(log.requests))
        ended_s = (log.end_s if how is Treatment.HOLD else sent_s) + took_s
        return Request(path, sent_s, ended_s, 503 if how is Treatment.FAIL else 200)

    def _ns(self, at_s: float) -> int:
        return round((self._start_s + at_s) * 1e9)

    def _latencies(self) -> LatencyStore:
        """Record the requests as they end, and hand them on once a second, as a worker does."""
        run_s, recorder = self.schedule.run_s, LatencyRecorder()
        store = LatencyStore(None, self._ns(0), self._ns(run_s))
        outcomes = {200: OK, 503: FAILED, 0: NO_RESPONSE if self._case.shape is Shape.LENIENT else FAILED}
        in_order = sorted(self.log.requests, key=lambda request: request.ended_s)
        for _, requests in itertools.groupby(in_order, lambda request: int(min(request.ended_s, run_s))):
            for path, sent_s, ended_s, status in requests:
                sent_ns = self._ns(sent_s)
                if ended_s > run_s:
                    recorder.cancelled(f"GET {path}", sent_ns, sent_ns, self._ns(run_s))
                else:
                    recorder.record(f"GET {path}", sent_ns, sent_ns, self._ns(ended_s), outcomes[status])
            store.add(recorder.take())
        activity = {USERS_STARTED: {int(self._start_s) + 1: self._case.pace.users}}
        store.add(recorder.take() | {"evidence": {"activity": activity, "heard": store.operations()}})
        return store

    def _records(self) -> Records:
        case, schedule, at_ns = self._case, self.schedule, self._ns(self.schedule.at_s)
        times: dict[str, Any] = {"requested_ns": at_ns, "effect_ns": at_ns, "healed_ns": self._ns(self._healed_s)}
        faults = [FaultRecord(1, case.fault_kind, "app", "app", took_effect=True, **times)] if case.is_planned else []
        facts = {
            "load": {"start_ns": self._ns(0), "end_ns": self._ns(schedule.run_s), "users": case.pace.users},
            "evidence": {"recovery_within_s": schedule.deadline_s},
            "thresholds": limit_table(("recovery", f"< {limit_s:g}s") for limit_s in limits_s(schedule)),
        }
        return Records(read_history(()), faults=faults, latency=self._latencies(), protocol=Protocol(), facts=facts)


def main(seeds: int, words: list[str]) -> None:
    counts: Counter[str] = Counter()
    for case in itertools.chain.from_iterable(map(cases.cross, range(seeds))):
        if all(word in str(case) for word in words):
            run = Simulation(case)
            log, broken = run.log, run.mismatches()
            counts.update(["cases", *broken])
            if broken:
                print(case, broken, f"truth {log.end_s - log.begin_s:.1f} s, {len(log.harmed)} harmed:", *run.answer)
    for what, count in sorted(counts.items()):
        print(f"{count:6} {what}")


if __name__ == "__main__":
    main(int(sys.argv[1]), sys.argv[2:])
