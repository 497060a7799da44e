"""Transactions on registers: what is known of the order of their versions, and what only trying out can tell."""

import random
import tracemalloc
from typing import Any

import pytest

from swarmproof.judge.foreign.events import Event
from swarmproof.judge.transactions import anomalies, isolation, levels, order_search, version_orders
from swarmproof.judge.transactions.check import assess
from swarmproof.judge.transactions.isolation import judge_registers
from swarmproof.judge.transactions.registers import read_registers
from swarmproof.judge.transactions.schedule import Schedule
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID
from tests.judge.transactions.agreement import REGISTERS, as_registers, run
from tests.judge.transactions.databases import KEEPS, history
from tests.judge.transactions.registers import txn

A = anomalies
PLANTED: dict[str, tuple[list[Event], str]] = {
    A.UNWRITTEN: ([txn("x:7")], levels.READ_UNCOMMITTED),
    A.ABORTED_READ: ([txn("x=1", status="fail"), txn("x:1")], levels.READ_COMMITTED),
    A.INTERMEDIATE_READ: ([txn("x=1 x=2"), txn("x:1")], levels.READ_COMMITTED),
    A.FUTURE_READ: ([txn("x:1 x=1")], levels.READ_COMMITTED),
    A.OWN_WRITE_MISSED: ([txn("x=1 x:")], levels.SNAPSHOT),
    A.UNREPEATABLE_READ: ([txn("x: x:1"), txn("x=1")], levels.SNAPSHOT),
    A.LOST_UPDATE: ([txn("x: x=1"), txn("x: x=2")], levels.SNAPSHOT),
    A.CIRCULAR_FLOW: ([txn("x=1 y:1"), txn("y=1 x:1")], levels.READ_COMMITTED),
    A.READ_SKEW: ([txn("x=1 y=1"), txn("x:1 y:")], levels.SNAPSHOT),
    A.LONG_FORK: ([txn("x=1"), txn("y=1"), txn("x:1 y:"), txn("x: y:1")], levels.SNAPSHOT),
    A.WRITE_SKEW: ([txn("x: y=1"), txn("y: x=1")], levels.SERIALIZABLE),
    "read skew (G-single-realtime)": (
        [txn("x=1", 0, 10), txn("x=2", 20, 30), txn("x:1", 40, 50)],
        levels.STRONG_SNAPSHOT,
    ),
    # Whichever of x=1 and x=2 came first, one of the readers saw it the other way round.
    A.NO_ORDER: ([txn("x=1 y=1"), txn("x=2 y=2"), txn("x:1 y:2"), txn("x:3"), txn("x=3")], levels.SNAPSHOT),
}


@pytest.mark.parametrize("name", PLANTED)
def test_an_anomaly_is_found_by_its_name(name: str) -> None:
    transactions, level = PLANTED[name]
    found = judge_registers(transactions)
    anomaly = next((anomaly for anomaly in found.anomalies if anomaly.name == name), None)
    assert anomaly is not None, found.anomalies
    assert anomaly.refutes == level
    assert all(f"T{number}" in anomaly.sentence for number in anomaly.transactions)
    assert len(anomaly.transactions) <= 4


def test_what_was_there_at_first_can_be_stated() -> None:
    assert judge_registers([txn("x:7"), txn("x=8")], initial=7).anomalies == []
    assert judge_registers([txn("x=8", 0, 10), txn("x:7", 20, 30)], initial=7).refuted
    assert levels.weakest(judge_registers([txn("x:7")], initial=8).refuted) == [levels.READ_UNCOMMITTED]


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("kind", KEEPS)
def test_an_honest_database_is_never_accused(kind: str) -> None:
    for seed in range(6):
        found = judge_registers([as_registers(event) for event in history(kind, 120, seed=seed)])
        assert KEEPS[kind] not in found.refuted, (seed, found.anomalies)


@pytest.mark.further
@pytest.mark.parametrize("kind", KEEPS)
def test_a_large_honest_history_is_decided_in_full(kind: str) -> None:
    found = judge_registers([as_registers(event) for event in history(kind, 5000, seed=3)])
    assert (assess(found, KEEPS[kind]).verdict, found.unsettled) == (VALID, set())


def give_up(*_: Any) -> bool:
    raise version_orders.TooManyStepsError


@pytest.mark.further
@pytest.mark.parametrize("schedules", [True, False])
@pytest.mark.parametrize("key", ["x", "unrelated"])
def test_thousands_of_further_writes_do_not_acquit(monkeypatch: pytest.MonkeyPatch, key: str, schedules: bool) -> None:
    if not schedules:
        monkeypatch.setattr(Schedule, "exists", give_up)
    further = [txn(f"{key}={number}", 10 * number, 10 * number + 5) for number in range(100, 3300)]
    answer = assess(judge_registers([*PLANTED[A.NO_ORDER][0], *further]))
    assert answer.verdict == INVALID
    assert answer.counterexample
    assert [one["name"] for one in answer.counterexample["operations"]] == ["T0", "T1", "T2"]


def test_windows_without_an_anomaly_do_not_establish_a_level(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Schedule, "exists", give_up)
    monkeypatch.setattr(order_search, "MAX_TRANSACTIONS", 50)
    events = [as_registers(event) for event in history("serial", 200, keys=3, per_key=10**6)]
    assert assess(judge_registers(events)).verdict == UNKNOWN


@pytest.mark.extended
@pytest.mark.parametrize("histories", [150, pytest.param(2000, marks=pytest.mark.extended)])
def test_scheduling_agrees_with_the_search_over_all_pairs(histories: int) -> None:
    answers = []
    for seed in range(histories):
        rng = random.Random(seed)
        written: dict[str, list[Any]] = {key: [""] for key in "uvwxyz"[: rng.randint(2, 6)]}
        events, stale, blind = [], rng.choice([0.05, 0.2, 0.5]), rng.random() < 0.8
        for number in range(rng.randint(4, 35)):
            read, write = (rng.sample(list(written), rng.randint(0, 2)) for _ in range(2))
            read = read if blind else sorted({*read, *write})
            steps = [f"{key}:{rng.choice(written[key][-3 if rng.random() < stale else -1 :])}" for key in read]
            for key in write:
                steps.append(f"{key}={number}")
                written[key].append(number)
            back = None if rng.random() < 0.05 else 50 + number + rng.randrange(12)
            events.append(txn(" ".join(steps), 50 + number - rng.randrange(12), back, client=number % 23))
        transactions = version_orders.taken(read_registers(events))
        refuted = judge_registers(events).refuted
        for level in levels.with_stronger([levels.SNAPSHOT]):
            answers.append(version_orders.explains(transactions, level, version_orders.Budget()))
            shuffled = rng.sample(transactions, len(transactions))
            assert Schedule(shuffled, level, version_orders.Budget()).exists() == answers[-1], (seed, level)
            assert (level not in refuted) == answers[-1], (seed, level)
    assert 0.2 < sum(answers) / len(answers) < 0.8


@pytest.mark.further
def test_tiny_histories_agree_with_the_exhaustive_reference() -> None:
    tally = run(300, seed=5, model=REGISTERS)
    assert sum(count for name, count in tally.items() if name.endswith("missed")) == 0
    assert tally[f"{levels.STRICT_SERIALIZABLE}, refuted"] > 20


def test_a_search_that_takes_too_long_is_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    events = [as_registers(event) for event in history("serial", 40, seed=1)]
    assert assess(judge_registers(events)).verdict == VALID
    monkeypatch.setattr(version_orders.Budget, "take", give_up)
    monkeypatch.setattr(Schedule, "exists", give_up)
    assert assess(judge_registers(events)).verdict == UNKNOWN


@pytest.mark.extended
def test_the_search_for_an_order_takes_back_its_choices_instead_of_copying_the_graph() -> None:
    """Twenty clients on four keys leave many choices; a copy for each took a hundred megabytes."""
    events = [as_registers(event) for event in history("serial", 300, keys=4, clients=20, per_key=10**6)]
    tracemalloc.start()
    try:
        transactions = version_orders.taken(read_registers(events))
        holds = version_orders.explains(transactions, levels.STRICT_SERIALIZABLE, version_orders.Budget())
        peak_bytes = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert holds
    assert peak_bytes < 20 << 20


def test_a_level_whose_search_was_given_up_is_not_said_to_stand(monkeypatch: pytest.MonkeyPatch) -> None:
    events = [as_registers(event) for event in history("serial", 40, seed=1)]
    assert "also satisfies strict serializable" in assess(judge_registers(events)).reason

    def decide(transactions: Any, level: str) -> order_search.OrderDecision:
        is_strict = level == levels.STRICT_SERIALIZABLE
        return order_search.OrderDecision(None) if is_strict else order_search.decide(transactions, level)

    monkeypatch.setattr(isolation, "decide", decide)
    answer = assess(judge_registers(events))
    assert answer.verdict == VALID
    assert levels.STRICT_SERIALIZABLE not in answer.evidence["strongest_standing"]
    assert "strict" not in answer.reason
    assert [phrase.partition(" (")[0] for phrase in answer.not_checked] == [levels.STRICT_SERIALIZABLE]


def test_a_value_that_was_written_twice_decides_nothing() -> None:
    answer = assess(judge_registers([txn("x=1"), txn("x=1"), txn("x:1")]))
    assert (answer.verdict, answer.reason[:26]) == (UNKNOWN, "1 was written to x twice: ")


def test_lies_in_honest_histories_are_found() -> None:
    """Of reads that show what had been replaced before they began."""
    for seed in range(12):
        rng = random.Random(seed)
        events = [as_registers(event) for event in history("serial", 60, seed=seed, keys=3, unknown=0.02)]
        writes = [(e, key, value) for e in events if e.status == "ok" for what, key, value in e.value if what == "w"]
        old = [(w, later) for w in writes for later in writes if w[1] == later[1] and w[0].return_ns < later[0].call_ns]
        write, later = rng.choice(old)
        stale = Event("stale", "txn", [["r", write[1], write[2]]], later[0].return_ns + 1, later[0].return_ns + 2, "ok")
        assert levels.STRICT_SERIALIZABLE in judge_registers([*events, stale]).refuted, seed
