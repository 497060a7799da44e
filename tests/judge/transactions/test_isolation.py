"""Isolation levels: each anomaly in a history of its own, honest databases, and lies planted in what they answered."""

import random
from collections.abc import Callable
from typing import Any

import pytest

from swarmproof.judge.foreign.events import Event
from swarmproof.judge.transactions import anomalies, levels
from swarmproof.judge.transactions.check import assess
from swarmproof.judge.transactions.isolation import Isolation, judge_registers
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID
from tests.judge.transactions.agreement import judge_appends, run
from tests.judge.transactions.databases import KEEPS, history


def txn(text: str, call: int = 0, back: int | None = 100, *, client: int | None = None, status: str = "") -> Event:
    """``txn("x+1 y[1,2] z[]")`` appends 1 to x, reads [1, 2] from y and nothing from z. All overlap unless told."""
    steps: list[list[Any]] = []
    for word in text.split():
        if "+" in word:
            key, element = word.split("+")
            steps.append(["append", key, int(element)])
        else:
            key, elements = word.rstrip("]").split("[")
            steps.append(["r", key, [int(one) for one in elements.split(",") if one]])
    status = status or ("info" if back is None else "ok")
    return Event(object() if client is None else client, "txn", steps, call, back, status)


A = anomalies
#: Name -> transactions, and the weakest level that they refute.
PLANTED: dict[str, tuple[list[Event], str]] = {
    A.UNWRITTEN: ([txn("x[7]")], levels.READ_UNCOMMITTED),
    A.DUPLICATE: ([txn("x+1"), txn("x[1,1]")], levels.READ_UNCOMMITTED),
    A.MISSING: ([txn("x+1", 0, 10), txn("x[]", 20, 30)], levels.STRONG_SNAPSHOT),
    A.INCOMPATIBLE: ([txn("x+1"), txn("x+2"), txn("x[1,2]"), txn("x[2,1]")], levels.READ_COMMITTED),
    A.ABORTED_READ: ([txn("x+1", status="fail"), txn("x[1]")], levels.READ_COMMITTED),
    A.INTERMEDIATE_READ: ([txn("x+1 x+2"), txn("x[1]"), txn("x[1,2]")], levels.READ_COMMITTED),
    A.FUTURE_READ: ([txn("x[1] x+1")], levels.READ_COMMITTED),
    A.OWN_WRITE_MISSED: ([txn("x+1 x[]"), txn("x[1]")], levels.SNAPSHOT),
    A.OWN_APPENDS_TORN: ([txn("x+1 x+2"), txn("x[2,1]")], levels.SNAPSHOT),
    A.UNREPEATABLE_READ: ([txn("x[] x[1]"), txn("x+1")], levels.SNAPSHOT),
    A.LOST_UPDATE: ([txn("x[] x+1"), txn("x[] x+2"), txn("x[1,2]")], levels.SNAPSHOT),
    A.DIRTY_WRITE: ([txn("x+1 y+2"), txn("x+2 y+1"), txn("x[1,2] y[1,2]")], levels.READ_UNCOMMITTED),
    A.CIRCULAR_FLOW: ([txn("x+1 y[1]"), txn("y+1 x[1]")], levels.READ_COMMITTED),
    A.READ_SKEW: ([txn("x+1 y+1"), txn("x[1] y[]"), txn("y[1]")], levels.SNAPSHOT),
    A.LONG_FORK: ([txn("x+1"), txn("y+1"), txn("x[1] y[]"), txn("x[] y[1]")], levels.SNAPSHOT),
    A.WRITE_SKEW: ([txn("x[] y+1"), txn("y[] x+1"), txn("x[1] y[1]")], levels.SERIALIZABLE),
    "read skew (G-single-realtime)": ([txn("x+1", 0, 10), txn("x[]", 20, 30), txn("x[1]")], levels.STRONG_SNAPSHOT),
    "read skew (G-single-session)": (
        [txn("x+1", 0, 10, client=1), txn("x[]", 10, 30, client=1), txn("x[1]")],
        levels.SESSION_SNAPSHOT,
    ),
}


@pytest.mark.parametrize("name", PLANTED)
def test_an_anomaly_is_found_by_its_name(name: str) -> None:
    transactions, level = PLANTED[name]
    found = judge_appends(transactions)
    assert name in [anomaly.name for anomaly in found.anomalies]
    anomaly = next(anomaly for anomaly in found.anomalies if anomaly.name == name)
    assert all(f"T{number}" in anomaly.sentence for number in anomaly.transactions)
    assert anomaly.refutes == level
    if anomaly.edges:
        assert levels.weakest(found.refuted) == [level], found.anomalies


@pytest.mark.parametrize("name", [*A.REFUTES])
def test_every_direct_anomaly_has_a_history_above(name: str) -> None:
    assert name in PLANTED


GOOD = {
    "one after another": [txn("x+1", 0, 10), txn("x[1] x+2", 20, 30), txn("x[1,2]", 40, 50)],
    "an unknown one took place late": [txn("x+1", 0, None), txn("x[]", 10, 20), txn("x[1]", 30, 40)],
    "an unknown one never did": [txn("x+1", 0, None), txn("x[]", 10, 20)],
    "an aborted one is not there": [txn("x+1", 0, 5, status="fail"), txn("x[]", 10, 20)],
    "its own appends are seen": [txn("x+1 x[1] x+2 x[1,2]", 0, 5), txn("x[1,2]", 10, 20)],
    "equal times are no order": [txn("x+1", 0, 10), txn("x[]", 10, 20)],
    "one reads to the end and appends what nobody reads": [txn("x[] x+1"), txn("x[]")],
    "nothing at all": [],
}


@pytest.mark.parametrize("name", GOOD)
def test_good_histories_refute_nothing(name: str) -> None:
    found = judge_appends(GOOD[name])
    assert (found.anomalies, levels.strongest(found.refuted)) == ([], [levels.STRICT_SERIALIZABLE])


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("kind", KEEPS)
def test_an_honest_database_is_never_accused(kind: str) -> None:
    """And of some histories it is seen that it keeps no more than that."""
    stronger = [level for level in levels.LEVELS if KEEPS[kind] in levels.weaker_than(level)]
    refuted: set[str] = set()
    for seed in range(15):
        found = judge_appends(history(kind, 300, seed=seed))
        assert KEEPS[kind] not in found.refuted, (seed, found.anomalies)
        refuted |= found.refuted
    assert set(stronger) <= refuted


def lie(rng: random.Random, events: list[Event]) -> list[Event]:
    """The history with one read altered, of elements that had been there for sure, one after another."""
    writer = {(step[1], step[2]): event for event in events for step in event.value if step[0] == "append"}

    def is_sure(event: Event, key: object, seen: list[int]) -> bool:
        if len(seen) < 2 or (key, seen[-1]) in {(step[1], step[2]) for step in event.value if step[0] == "append"}:
            return False
        one, other = (writer[key, element] for element in seen[:2])
        return (one.return_ns or 1 << 60) < other.call_ns and (other.return_ns or 1 << 60) < event.call_ns

    sure = [
        (number, place)
        for number, event in enumerate(events)
        for place, (what, key, seen) in enumerate(event.value)
        if event.status == "ok" and what == "r" and is_sure(event, key, seen)
    ]
    number, place = rng.choice(sure)
    steps = [list(step) for step in events[number].value]
    seen = steps[place][2]
    steps[place][2] = rng.choice([seen[:1], [seen[1], seen[0], *seen[2:]], [*seen, 10**6], [seen[0], *seen]])
    return [*events[:number], events[number]._replace(value=steps), *events[number + 1 :]]


@pytest.mark.further
def test_every_planted_lie_is_found() -> None:
    for seed in range(40):
        events = history("serial", 200, seed=seed, unknown=0.05, aborted=0.05)
        assert judge_appends(events).anomalies == []
        assert judge_appends(lie(random.Random(seed), events)).anomalies != [], seed


@pytest.mark.further
def test_tiny_histories_agree_with_the_exhaustive_reference() -> None:
    tally = run(400, seed=7)
    for level in (levels.SNAPSHOT, levels.STRICT_SERIALIZABLE):
        assert tally[f"{level}, refuted"] > 20
        assert tally[f"{level}, holds"] > 200
        assert tally[f"{level}, missed"] == 0


def test_an_element_that_was_appended_twice_decides_nothing() -> None:
    answer = assess(judge_appends([txn("x+1"), txn("x+1"), txn("x[1,1]")]))
    assert (answer.verdict, answer.reason[:28]) == (UNKNOWN, "1 was appended to x twice: o")


def test_the_claim_decides_the_verdict() -> None:
    skew = judge_appends(PLANTED[A.WRITE_SKEW][0])
    assert assess(skew, levels.SNAPSHOT).verdict == VALID
    answer = assess(skew, levels.SERIALIZABLE)
    assert answer.verdict == INVALID
    assert answer.counterexample is not None
    assert len(answer.counterexample["operations"]) == 2
    assert answer.evidence["weakest_refuted"] == [levels.SERIALIZABLE]
    assert assess(judge_appends([txn("x+1")])).verdict == UNKNOWN


def test_without_times_nothing_is_said_of_real_time() -> None:
    stale = [txn("x+1", 0, 10), txn("x[]", 20, 30), txn("x[1]", 40, 50)]
    assert assess(judge_appends(stale), levels.STRICT_SERIALIZABLE).verdict == INVALID
    untimed = judge_appends(stale, timed=False)
    assert assess(untimed, levels.STRICT_SERIALIZABLE).verdict == UNKNOWN
    assert assess(untimed, levels.SERIALIZABLE).verdict == VALID


@pytest.mark.parametrize(("judge", "write"), [(judge_appends, "append"), (judge_registers, "w")])
def test_who_is_not_named_has_no_session(judge: Callable[[list[Event]], Isolation], write: str) -> None:
    events = [
        Event(None, "txn", [[write, "x", 1]], 0, 1, "ok"),
        Event(None, "txn", [["r", "x", None]], 2, 3, "ok"),
        Event(None, "txn", [["r", "x", [1] if write == "append" else 1]], 4, 5, "ok"),
    ]
    assert levels.SESSION_SERIALIZABLE not in judge(events).refuted
    named = [event._replace(client=7) for event in events]
    assert assess(judge(named), levels.SESSION_SERIALIZABLE).verdict == INVALID


@pytest.mark.parametrize(("judge", "write"), [(judge_appends, "append"), (judge_registers, "w")])
def test_an_answer_that_holds_no_values_read_nothing(judge: Callable[[list[Event]], Isolation], write: str) -> None:
    events = [Event(0, "txn", [[write, "x", 1]], 0, 1, "ok"), Event(1, "txn", [["r", "x", None]], 2, 3, "ok")]
    assert assess(judge(events), levels.STRICT_SERIALIZABLE).verdict == INVALID
    untold = [events[0], events[1]._replace(told=False)]
    assert assess(judge(untold), levels.STRICT_SERIALIZABLE).verdict == UNKNOWN


def test_thousands_of_unread_appends_take_no_time() -> None:
    """Each may follow from every read of its key: one joint stands for all these edges."""
    events = [txn(f"x+{number}") for number in range(3000)] + [txn("x[]") for _ in range(3000)]
    assert judge_appends(events).anomalies == []


@pytest.mark.parametrize("between", [1, 15, 30, 31, 32, 33, 60])
def test_a_lost_update_is_found_among_any_number_of_unread_appends(between: int) -> None:
    blind = [txn(f"x+{number}") for number in range(2, 2 + 2 * between)]
    events = [txn("x[] x+0"), *blind[:between], txn("x[] x+1"), *blind[between:]]
    assert {levels.SNAPSHOT, levels.SERIALIZABLE} <= judge_appends(events).refuted


def test_the_weakest_level_that_is_refuted_is_named_beside_the_claimed_one() -> None:
    aborted = [txn("x+1", status="fail"), txn("x[1]")]
    assert assess(judge_appends(aborted)).reason.startswith("not serializable, nor read committed: aborted read (G1a)")
    assert assess(judge_appends(aborted), "read committed").reason.startswith("not read committed: aborted read (G1a)")


def test_what_one_client_did_in_between_is_no_part_of_the_proof() -> None:
    """As when everything is read at the end, one list after another."""
    reads = [txn(f"z{number}[]", 20 + 10 * number, 25 + 10 * number, client=1) for number in range(50)]
    events = [txn("x+1", 0, 5, client=2), txn("y+1", 6, 9, client=2), txn("y[1]", 10, 15, client=1), *reads]
    found = judge_appends([*events, txn("x[]", 900, 905, client=1), txn("x[1]", 910, 915, client=3)])
    anomaly = found.against(levels.SESSION_SERIALIZABLE)
    assert anomaly is not None
    assert sorted(anomaly.transactions) == [0, 1, 2, 53]
