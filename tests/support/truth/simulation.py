"""Clients of the store on a simulated clock, and the run directory that they would leave.

Histories are written in their released file formats, not by the product's writers. A run takes milliseconds.
"""

import itertools
import json
import random
from collections.abc import Callable, Generator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

import msgpack

from swarmproof.records.measurements.latency import FAILED, OK, UNKNOWN, LatencyRecorder
from tests.support.truth import store
from tests.support.truth.entries import CLUSTER, TARGET_KINDS
from tests.support.truth.truth import Truth

S = 1_000_000_000
START_NS = 1000 * S
FAULT_NS, HEAL_NS, END_NS = START_NS + 3 * S, START_NS + 5 * S, START_NS + 11 * S
RECOVERY_WITHIN_S = 3
TICK_NS = S // 50
#: The last client only reads, at node 2.
CLIENTS = 4
ACCOUNTS = ("a", "b", "c", "d")
OPENING_BALANCE = 100_000
_STATUS = {store.OK: "ok", store.REFUSED: "fail", store.HUNG: "info"}


class Ask(NamedTuple):
    """An operation as the history has it, its steps for the store, and how their results become its answer."""

    what: str
    key: str | None
    value: Any
    steps: list[list[Any]]
    answer: Callable[[list[Any]], Any] = lambda _: None


class Done(NamedTuple):
    workload: str
    name: str
    client: int
    node: int
    ask: Ask
    status: str
    answer: Any
    call_ns: int
    return_ns: int
    final: bool
    outcome: str = store.OK


def _last(values: list[Any]) -> Any:
    return values[-1] if values else None


@dataclass
class Simulation:
    """One workload against one store. `keys` and `names` rename its keys and its requests."""

    workload: str
    behaviour: str
    seed: int = 0
    keys: Callable[[str], str] = str
    names: Callable[[str], str] = str
    tick_ns: int = TICK_NS
    end_ns: int = END_NS
    final_reads_after_ns: int | None = 2 * store.LAG_NS
    from_the_start: bool = False
    #: When the store ends its misbehaviour, and the share of its replies that never arrive.
    repair_ns: int = 0
    lost_replies: float = 0.0
    done: list[Done] = field(default_factory=list, repr=False)

    def __post_init__(self) -> None:
        log: list[dict[str, Any]] = []
        self._store = store.Store(self.behaviour, log.append)
        self._random = random.Random(self.seed)
        self._numbers = itertools.count(1)
        self._now_ns = START_NS
        self.used: dict[str, bool] = {}  # key -> whether it is a register
        self._load()
        if self.final_reads_after_ns is not None:
            self._now_ns = self.end_ns + self.final_reads_after_ns
            self._final_reads()
        self.truth = Truth(log, self.end_ns)

    def _load(self) -> None:
        clients = [self._client(number) for number in range(CLIENTS)]
        answers = [None] * CLIENTS
        if self.from_the_start:
            self._store.resume(START_NS)
        elif self.workload == "bank":  # as each real user does first
            self._now_ns += self.tick_ns // 2
            self._do(0, 1, self._read(""), 1000)
        for turn, now_ns in enumerate(range(START_NS + 2 * self.tick_ns, self.end_ns - self.tick_ns, self.tick_ns)):
            if self._now_ns <= FAULT_NS < now_ns and not self.from_the_start:
                self._store.interrupt(FAULT_NS)
            if self._now_ns <= HEAL_NS < now_ns:
                self._store.resume(HEAL_NS)
            if self._now_ns <= self.repair_ns < now_ns:
                self._store.repair(self.repair_ns)
            self._now_ns, number = now_ns, turn % CLIENTS
            ask = clients[number].send(answers[number])
            # Neighbours overlap, except where that would leave it open whether a register lost a write.
            may_overlap = now_ns > HEAL_NS or all(verb != "w" for verb, _, _ in ask.steps)
            reach_ns = self.tick_ns if may_overlap else self.tick_ns // 3
            answers[number] = self._do(number, 2 if number == CLIENTS - 1 else 1, ask, reach_ns)

    def _final_reads(self) -> None:
        for node, key in itertools.product((1, 2), {"bank": [""], "lock": []}.get(self.workload, list(self.used))):
            while True:
                self._now_ns += 100_000
                if self._do(100 + node, node, self._read(key), 10_000, final=True) is None or self.workload != "queue":
                    break

    def _do(self, client: int, node: int, ask: Ask, reach_ns: int, *, final: bool = False) -> Any:
        name = self.names(f"{'kv' if self.workload == 'keys' else self.workload} {ask.what}")
        outcome, results = self._store.handle(self._now_ns, client, node, name, ask.steps)
        if self.lost_replies and self.done and self._now_ns < HEAL_NS + S and self._random.random() < self.lost_replies:
            outcome = store.HUNG
        status = _STATUS[outcome]
        if outcome == store.OK and ask.steps[0][0] in ("acquire", "fence") and not results[0]:
            status = "fail"
        answer = ask.answer(results) if status == "ok" else None
        times = self._now_ns - self._random.randrange(1, reach_ns), self._now_ns + self._random.randrange(1, reach_ns)
        self.done.append(Done(self.workload, name, client, node, ask, status, answer, *times, final, outcome))
        return answer

    def _key(self, *, register: bool = False, number: int | None = None) -> str:
        """Half of the keys are abandoned at the heal, so that later writes do not hide every loss."""
        number = self._random.randrange(4) if number is None else number
        key = self.keys(f"{'r' if register else 'k'}{number + 4 * (number % 2 and self._now_ns > HEAL_NS)}")
        self.used[key] = register
        return key

    def _client(self, number: int) -> Generator[Ask, Any]:
        counts = itertools.count(1)
        while True:
            register = self.workload in ("rw-register", "long-fork")
            register |= self.workload == "keys" and self._random.random() < 0.5
            fixed = {"queue": 0, "lock": 0, "long-fork": number}.get(self.workload)
            key = self._key(register=register, number=fixed)
            if self.workload == "lock":
                if grant := (yield Ask("acquire", key, None, [["acquire", key, None]], self._grant)):
                    yield Ask("write", key, grant["token"], [["fence", key, grant["token"]]])
                    yield Ask("release", key, grant["token"], [["release", key, grant["token"]]])
                continue
            if number < CLIENTS - 1:
                yield self._write(key, next(counts if self.workload == "long-fork" else self._numbers))
                if self.workload == "queue" or self._random.random() < 0.4:
                    continue
            if self.workload == "long-fork":
                yield self._transaction([["r", self._key(register=True, number=one), None] for one in range(3)])
            else:
                yield self._read(key)

    @staticmethod
    def _grant(results: list[Any]) -> dict[str, Any]:
        return {"token": results[0], "lease_s": store.LEASE_NS / S}

    def _write(self, key: str, number: int) -> Ask:
        match self.workload:
            case "keys" if self.used[key]:
                return Ask("put", key, f"v{number}", [["w", key, f"v{number}"]])
            case "keys":
                return Ask("append", key, f"{number},", [["append", key, f"{number},"]])
            case "list-append":
                return self._transaction([["r", self._key(), None], ["append", key, number]])
            case "rw-register" | "long-fork":
                return self._transaction([["r", key, None], ["w", key, number]])
            case "queue":
                return Ask("send", key, str(number), [["append", key, str(number)]])
            case "set" | "requests":
                return Ask("add", key, number, [["append", key, number]])
            case "counter":
                return Ask("add", key, 1, [["append", key, 1]])
            case "bank":
                source, target = map(self.keys, self._random.sample(ACCOUNTS, 2))
                amount = self._random.randint(1, 5)
                value = {"from": source, "to": target, "amount": amount}
                return Ask("transfer", None, value, [["append", source, -amount], ["append", target, amount]])
        raise ValueError(f"no simulated client for the workload {self.workload}")

    def _read(self, key: str) -> Ask:
        steps = [["r", key, None]]
        match self.workload:
            case "keys":
                return Ask("get", key, None, steps, lambda got: (_last if self.used[key] else "".join)(got[0]) or None)
            case "queue":
                return Ask("receive", key, None, [["take", key, None]], lambda got: got[0])
            case "set" | "requests":
                return Ask("read", key, None, steps, lambda got: got[0])
            case "counter":
                return Ask("read", key, None, steps, lambda got: sum(got[0]))
            case "bank":
                return Ask("read", None, None, [["r", self.keys(one), None] for one in ACCOUNTS], self._balances)
        return self._transaction(steps)

    def _balances(self, results: list[Any]) -> dict[str, int]:
        return {self.keys(one): OPENING_BALANCE + sum(moved) for one, moved in zip(ACCOUNTS, results, strict=True)}

    def _transaction(self, steps: list[list[Any]]) -> Ask:
        def answer(results: list[Any]) -> list[list[Any]]:
            return [
                [verb, key, value if verb != "r" else _last(found) if self.used[key] else found]
                for (verb, key, value), found in zip(steps, results, strict=True)
            ]

        return Ask("txn", None, steps, steps, answer)


def write_run(
    path: Path, *simulations: Simulation, claim: str | None = None, kind: str = "command", target: str = "db"
) -> Path:
    """Each simulation is one process of the run. The workload "requests" leaves no history, like an HTTP user."""
    for folder in ("operations", "latency", "violations"):
        (path / folder).mkdir(parents=True)
    recorder = LatencyRecorder()
    for number, simulation in enumerate(simulations):
        of_users = [one for one in simulation.done if not one.final]
        _write_history(path, f"worker-{number}", of_users)
        for one in of_users:
            outcome = {store.OK: OK, store.REFUSED: FAILED, store.HUNG: UNKNOWN}[one.outcome]
            recorder.record(one.name, one.call_ns, one.call_ns, one.return_ns, outcome)
    _write_history(path, "final-reads", [one for simulation in simulations for one in simulation.done if one.final])
    delta = recorder.take()
    (path / "latency" / "worker-0.msgpack").write_bytes(msgpack.packb(delta))

    first, is_cluster = simulations[0], TARGET_KINDS[kind] == CLUSTER
    members = ["n1", "n2"] if is_cluster else [target]
    if is_cluster:
        _write_history(path, "supervisor", _probes(first.end_ns))
    if not first.from_the_start:
        fault = {"id": 1, "kind": "pause", "target": members[0], "chosen": members[0], "took_effect": True}
        fault |= {"requested_ns": FAULT_NS, "effect_ns": FAULT_NS, "healed_ns": HEAL_NS}
        fault |= {"elapsed_s": (FAULT_NS - START_NS) / S, "before": {"term": 1} if is_cluster else {}}
        (path / "faults.jsonl").write_text(json.dumps(fault) + "\n")
    address = "tcp://127.0.0.1:7001"
    facts = {
        "start_ns": START_NS,
        "end_ns": first.end_ns + 10 * S,
        "targets": [{"name": target, "kind": kind, "address": address, "members": [{"name": one} for one in members]}],
        "evidence": {"recovery_within_s": RECOVERY_WITHIN_S},
        "load": {"start_ns": START_NS, "end_ns": first.end_ns, "clock": delta["clock"], "host": address},
        "claims": claim or "linearizable",
        "claims_stated": claim is not None,
    }
    (path / "run.json").write_text(json.dumps(facts))
    return path


def _probes(end_ns: int) -> list[Done]:
    """The supervisor's probes always succeed: they must prove nothing about the users."""
    put, get = Ask("put", "swarmproof-probe", "1", []), Ask("get", "swarmproof-probe", None, [])
    return [
        Done("keys", "", 10**9, 1, put, "ok", None, HEAL_NS + 1000, HEAL_NS + 2000, False),
        *(Done("keys", "", 10**9 + node, node, get, "ok", "1", end_ns + S, end_ns + 2 * S, True) for node in (1, 2)),
    ]


def _write_history(path: Path, process: str, done: list[Done]) -> None:
    files: dict[str, list[list[Any]]] = {"operations": [], "events": []}
    for number, one in enumerate(done, 1):
        what, key, value = one.ask[:3]
        if one.workload == "keys":
            files["operations"] += [
                [0, number, one.client, what, key, value, None, 2 * one.final, one.node, one.call_ns],
                [1, number, one.status, one.return_ns, one.answer, None, None, one.node, 1, ""],
            ]
        elif one.workload != "requests":
            files["events"] += [
                [0, number, one.client, one.workload, what, key, value, one.node, one.final, one.call_ns],
                [1, number, one.status, one.return_ns, one.answer, one.node, 1, ""],
            ]
    for folder, records in files.items():
        if records:
            (path / folder).mkdir(exist_ok=True)
            header = [f"swarmproof-{folder}", 1, process, START_NS, 0]
            (path / folder / f"{process}.msgpack").write_bytes(b"".join(map(msgpack.packb, [header, *records])))
