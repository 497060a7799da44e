"""Lost writes of every workload, against a simulated store that knows what it rolled back."""

import random
from copy import deepcopy
from typing import Any

import pytest

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.checker import Asked, checker_of
from swarmproof.judge.claims import NO_LOST_WRITES
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.transactions.columns import read_transactions
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Check
from swarmproof.records.workloads import installed
from swarmproof.workloads.bank import losses as lost_transfers
from swarmproof.workloads.list_append.checker import assess_appends
from tests.judge.transactions.agreement import as_registers
from tests.judge.transactions.databases import KEEPS, history
from tests.judge.transactions.registers import txn

KEYS = "abcd"
AT_FIRST: dict[str, Any] = {
    "list-append": [],
    "set": [],
    "rw-register": None,
    "long-fork": None,
    "counter": 0,
    "bank": 9999,
}
each_model = pytest.mark.parametrize("model", AT_FIRST)


def judged(model: str, events: list[Event], claims: str = "no lost writes", **more: Any) -> list[Assessment]:
    asked = Asked(claims, **more)
    if model == "list-append":
        return assess_appends(read_transactions(events), asked)
    return checker_of(model).check_events(events, asked)


def losses(model: str, events: list[Event], **more: Any) -> Check:
    (name,) = installed()[model].claims[NO_LOST_WRITES]
    return next(check for check in judged(model, events, **more) if check.name == name)


def read(model: str, state: dict[str, Any], key: str, at: int, **more: Any) -> Event:
    if model == "bank":
        return Event(0, "read", state, at, at + 1, "ok", **more)
    if model in ("set", "counter"):
        return Event(0, "read", state[key], at, at + 1, "ok", key=key, **more)
    return Event(0, "txn", [["r", key, state[key]]], at, at + 1, "ok", **more)


def write(model: str, state: dict[str, Any], number: int, rng: random.Random) -> tuple[str, Any, Any]:
    key, other = rng.sample(KEYS, 2)
    if model == "bank":
        amount = rng.randint(1, 5)
        state[key] -= amount
        state[other] += amount
        return "transfer", {"from": key, "to": other, "amount": amount}, None
    if model == "counter":
        state[key] += 1
        return "add", 1, key
    if model in ("set", "list-append"):
        state[key].append(number)
        return ("add", number, key) if model == "set" else ("txn", [["append", key, number]], None)
    before, state[key] = state[key], number
    return "txn", [["r", key, before], ["w", key, number]], None


def simulated(
    model: str, seed: int = 0, *, rolled_back: int = 0, doubt: float = 0, overlap: int = 1, lag: int = 0
) -> tuple[list[Event], int]:
    """Eighty writes with a rollback in the middle, and how many acknowledged ones it lost. Node 2 is a late replica."""
    rng = random.Random(seed)
    states = [{key: deepcopy(AT_FIRST[model]) for key in KEYS}]
    events, lost = [read(model, states[0], "a", 0, node=1)], 0
    for number in range(1, 81):
        at = 100 + 10 * number
        state = deepcopy(states[-1 - rolled_back * (number == 41)])
        applied = deepcopy(state)
        what, value, key = write(model, applied, number, rng)
        event = Event(
            number, what, value, at - rng.randint(1, overlap), at + rng.randint(1, overlap), "ok", key=key, node=1
        )
        is_answered = rng.random() >= doubt
        events.append(event if is_answered else event._replace(status="info", return_ns=None, told=False))
        states.append(applied if is_answered or rng.random() < 0.5 else state)
        lost += is_answered and 40 - rolled_back < number <= 40
        events.append(read(model, rng.choice(states[-9:]), rng.choice(KEYS), at + 2, node=2))
    for node, state in ((1, states[-1]), (2, states[-1 - lag])):
        events += [read(model, state, key, 2000 * node, node=node, final=True) for key in KEYS]
    return events, lost


@pytest.mark.further(keep=2)
@each_model
def test_a_rollback_is_counted_although_later_writes_cover_it(model: str) -> None:
    for seed in range(8):
        found = losses(model, simulated(model, seed, rolled_back=17)[0])
        assert (found.verdict, found.evidence["acknowledged_writes"]) == (INVALID, 80)
        assert found.evidence["lost_at_least"] == (model == "bank")
        assert found.evidence["lost_writes"] in (range(1, 18) if model == "bank" else [17])


@pytest.mark.further(keep=1)
@each_model
@pytest.mark.parametrize("seeds", [15, pytest.param(50, marks=pytest.mark.extended)])
def test_unanswered_and_concurrent_writes_never_raise_the_count(model: str, seeds: int) -> None:
    for seed in range(seeds):
        assert losses(model, simulated(model, seed, doubt=0.2, overlap=50)[0]).verdict == VALID, seed
        events, lost = simulated(model, seed, rolled_back=20, doubt=0.05, overlap=50)
        found = losses(model, events)
        assert found.evidence["lost_writes"] <= lost, seed
        assert found.evidence["lost_writes"] == lost or found.evidence["lost_at_least"] or found.not_checked, seed


@each_model
def test_missing_evidence_is_unknown(model: str) -> None:
    events, _ = simulated(model)
    users = [event for event in events if not event.final]
    refused = [event._replace(status="fail", told=False) for event in events if event.final]
    early = [read(model, dict.fromkeys(KEYS, AT_FIRST[model]), key, 5, final=True) for key in KEYS]
    for incomplete in (users, users + early, events + [event._replace(node=3) for event in refused]):
        found = losses(model, incomplete)
        assert (found.verdict, "lost_writes" in found.evidence) == (UNKNOWN, False)
    assert losses(model, refused + events).verdict == VALID
    assert {check.verdict for check in judged(model, early, "linearizable")} == {UNKNOWN}


@each_model
def test_what_only_an_outdated_node_lacks_is_not_lost(model: str) -> None:
    late, _ = simulated(model, lag=5)
    assert losses(model, late).verdict == INVALID
    assert losses(model, late, outdated=[2]).verdict == UNKNOWN
    assert losses(model, simulated(model, lag=5, rolled_back=9)[0], outdated=[2]).verdict == INVALID


@each_model
def test_times_count_from_the_start_of_the_load(model: str) -> None:
    example = losses(model, simulated(model, rolled_back=9)[0], start_ns=-(10**9)).counterexample
    assert example
    assert all(1 <= one["call_s"] < 1.001 for one in example["operations"])


@each_model
def test_lost_writes_are_marked_when_they_were_acknowledged(model: str) -> None:
    events, _ = simulated(model, rolled_back=9)
    in_ms = [event._replace(call_ns=event.call_ns * 10**6, return_ns=event.return_ns * 10**6) for event in events]
    marks = losses(model, in_ms, start_ns=0).evidence.get("marks", [])
    rolled_back = [event.return_ns / 1000 for event in events if 31 < event.client <= 40]
    # A sum does not show which writes it lacks.
    assert [mark["acknowledged_s"] for mark in marks] == ([] if model in ("bank", "counter") else rolled_back)


@pytest.mark.parametrize("kind", KEEPS)
def test_no_isolation_level_is_accused_of_losing_register_writes(kind: str) -> None:
    events = [as_registers(event) for event in history(kind, 1000, keys=3, clients=12)]
    assert losses("rw-register", events).verdict != INVALID


def test_of_two_diverged_primaries_only_the_discarded_one_lost_writes() -> None:
    steps = ["x: x=1", "x:1 x=2", "x:1 x=13", "x:2 x=4", "x:13 x=15", "x:4 x=6", "x:15 x=17"]
    events = [txn(text, 10 * at, 10 * at + 1) for at, text in enumerate(steps)]
    for survivor in (6, 17):
        found = losses("rw-register", [*events, txn(f"x:{survivor}", 90, 91)._replace(final=True)])
        assert (found.verdict, found.evidence["lost_writes"]) == (INVALID, 3)


def test_a_missed_write_that_was_blindly_overwritten_is_undecided() -> None:
    events = [txn("x=1", 0, 1), txn("x=2", 4, 5), txn("x:2", 6, 7)._replace(final=True)]
    found = losses("rw-register", events)
    assert (found.verdict, len(found.not_checked)) == (VALID, 1)
    assert losses("rw-register", [*events, txn("x:", 2, 3)]).verdict == UNKNOWN


def test_a_late_read_of_a_skipped_write_does_not_acquit() -> None:
    events = [txn("x: x=1", 0, 1), txn("x: x=2", 2, 3), txn("x=3", 6, 7), txn("x:3", 8, 9)._replace(final=True)]
    assert losses("rw-register", events).verdict == INVALID
    assert losses("rw-register", [*events, txn("x:1", 4, 5)]).verdict == UNKNOWN


def test_a_bank_whose_search_is_given_up_is_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lost_transfers, "MAX_STEPS", 2)
    assert losses("bank", simulated("bank", doubt=0.2)[0]).verdict == UNKNOWN


@pytest.mark.parametrize("model", ["set", "list-append"])
def test_duplicates_are_counted_once_however_many_nodes_show_them(model: str) -> None:
    events, _ = simulated(model)
    elements = events[-1].value if model == "set" else events[-1].value[0][2]
    elements += elements[:3]
    found = losses(model, events)
    assert (found.verdict, found.evidence["lost_writes"], found.evidence["duplicated_writes"]) == (INVALID, 0, 3)


def test_lost_messages_are_summed_over_queues_without_those_that_a_receive_may_have_taken() -> None:
    events = [Event(0, "send", number, number, number, "ok", key=key) for key in "pq" for number in range(4)]
    events += [Event(1, "drain", [0, 0], 8, 9, "ok", key=key) for key in "pq"]
    evidence = losses("queue", [*events, Event(2, "receive", None, 5, None, "info", False, "p")]).evidence
    assert [evidence[f"{name}_writes"] for name in ("acknowledged", "lost", "duplicated")] == [8, 5, 2]
    assert evidence["lost_at_least"]


def test_a_later_decrement_does_not_excuse_a_counter_that_fell() -> None:
    events = [Event(0, "add", 1, 0, 9, "ok"), Event(1, "read", 1, 1, 2, "ok"), Event(1, "read", 0, 3, 4, "ok")]
    assert judged("counter", [*events, Event(0, "add", -1, 10, 11, "ok")], "linearizable")[0].verdict == INVALID
    assert judged("counter", [*events, Event(2, "add", -1, 3, 11, "ok")], "linearizable")[0].verdict == VALID


def test_diverged_reads_are_shown_and_establish_no_level() -> None:
    steps = [["append", "x", 1], ["r", "x", [1]], ["append", "x", 2], ["r", "x", [2]]]
    events = [Event(0, "txn", [step], at, at, "ok") for at, step in enumerate(steps)]
    example = judged("list-append", events, "serializable")[0].counterexample
    assert example
    assert [one["steps"] for one in example["operations"]] == [[steps[3]], [steps[1]]]
    assert judged("list-append", events, "read uncommitted")[0].verdict == UNKNOWN
