"""Sequential histories: against an exhaustive judge on tiny ones, and each guarantee with a history that breaks it."""

import random
from collections import Counter

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from swarmproof.judge.contradictions import BACK, CROSSED
from swarmproof.judge.history import read_history
from swarmproof.judge.order.linearizability import check
from swarmproof.judge.order.sequential import Sequential, check_sequential
from swarmproof.records.histories.operations import Operation
from tests.judge.build import append, cas, delete, get, put
from tests.judge.histories import FLAVOURS, Shape, random_history
from tests.judge.lagging_store import lagging_history
from tests.judge.order.random_histories import operations
from tests.judge.reference import is_linearizable, is_sequential

YES, NO, UNDECIDED = "sequential", "not sequential", "unknown"


def judged(history: list[Operation]) -> tuple[str, Sequential]:
    columns = read_history(history, sessions=True)
    found = check_sequential(columns, check(columns))
    return (NO if found.findings else UNDECIDED if found.unknown else YES), found


def compare(history: list[Operation]) -> str:
    """The judge's answer, when it is not wrong: what it does not know is never held against a store."""
    answer, found = judged(history)
    told = "\n".join(str(op) for op in sorted(history, key=lambda op: op.call_ns))
    assert answer in (YES if is_sequential(history) else NO, UNDECIDED), f"{found}\n{told}"
    if is_linearizable(history):
        assert answer == YES, f"linearizable, but {answer}: {found}\n{told}"
    return answer


@pytest.mark.further
def test_it_agrees_with_trying_every_order() -> None:
    answers: Counter[tuple[str, str]] = Counter()
    for seed in range(1200):
        rng = random.Random(seed)
        flavour = FLAVOURS[seed % len(FLAVOURS)]
        history = random_history(rng, flavour, Shape(rng.choice([4, 5, 6]), horizon=rng.choice([6, 14, 30])))
        clients = rng.choice([1, 2, 3])
        for op in history:
            op.client %= clients
            op.attempts = rng.choice([1, 1, 1, 1, 2])
            op.node = rng.choice([1, 1, 1, 2])
        answers[flavour, compare(history)] += 1
    assert min(answers[flavour, answer] for flavour in FLAVOURS for answer in (YES, NO)) > 10
    # Values that were written twice are the hardest to tell apart.
    assert sum(answers[flavour, UNDECIDED] for flavour in FLAVOURS if flavour != "reused values") < 30


@pytest.mark.extended
@settings(max_examples=150, deadline=None, derandomize=True, suppress_health_check=[HealthCheck.too_slow])
@given(st.lists(operations(), max_size=6), st.lists(st.integers(0, 2), min_size=6, max_size=6))
def test_no_history_at_all_makes_it_wrong(history: list[Operation], clients: list[int]) -> None:
    for number, op in enumerate(history):
        op.id, op.client = number, clients[number]
    compare(history)


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(
    "kinds", [("put", "cas", "get", "get"), ("append", "get", "get"), ("put", "cas", "cas", "delete", "get", "get")]
)
def test_a_replica_that_lags_is_sequential_for_clients_that_stay_with_it(kinds: tuple[str, ...]) -> None:
    """Each read is from a client of its own, so none can go back; replies name no versions, so no deletes either."""
    decided = 0
    for seed in range(60):
        history = lagging_history(random.Random(seed), kinds=kinds, clients=4, operations=80).history
        for op in history:
            op.version = None
            op.client = op.client if op.op != "get" else 1000 + op.id
        answer, found = judged(history)
        assert answer != NO, found
        decided += answer == YES
    assert decided >= 58


BROKEN = {
    "a client that does not see its own write": (
        [put("a", 0, 1, client=7), put("b", 2, 3, client=1), get("a", 4, 5, client=1)],
        BACK,
    ),
    "a client that goes back in time": (
        [put("a", 0, 1), put("b", 2, 3), get("b", 4, 5, client=2), get("a", 6, 7, client=2)],
        BACK,
    ),
    "a list that becomes shorter": (
        [append("1,", 0, 1), append("2,", 2, 3), get("1,2,", 4, 5, client=2), get("1,", 6, 7, client=2)],
        BACK,
    ),
    "what was deleted comes back": (
        [put("a", 0, 1), delete(2, 3, version=5), get(None, 4, 5, client=2, version=5), get("a", 6, 7, client=2)],
        BACK,
    ),
    "two clients that saw two writes in different order": (
        [
            put("a", 0, 9, client=1),
            put("b", 0, 9, client=2),
            *(get("a", 10, 11, client=3), get("b", 12, 13, client=3)),
            *(get("b", 10, 11, client=4), get("a", 12, 13, client=4)),
        ],
        CROSSED,
    ),
}


@pytest.mark.parametrize("name", BROKEN)
def test_each_broken_promise_is_found_by_its_name(name: str) -> None:
    history, kind = BROKEN[name]
    answer, found = judged(history)
    assert (answer, [finding.kind for finding in found.findings.values()]) == (NO, [kind])
    assert not is_sequential(history)


def test_reads_that_go_back_are_counted_also_where_lists_disagree() -> None:
    """After a split brain no order of the appends is known; what a client had before is."""
    writes = [append("1,", 0, 1, client=7), append("2,", 2, 3, client=1), append("3,", 2, 3, client=2)]
    mine = [get("1,3,", 4, 5, client=1), get("1,3,", 6, 7, client=1)]
    others = [get("1,2,", 4, 5, client=3), get("1,3,", 6, 7, client=3), get("1,3,", 8, 9, client=3)]
    answer, found = judged([*writes, *mine, *others])
    assert answer == NO
    assert found.back == [(1, 3), (5, 6)]


def fresh(history: list[Operation], **changes: object) -> list[Operation]:
    """The history in which the last operation is another session's."""
    for name, value in changes.items():
        setattr(history[-1], name, value)
    return history


@pytest.mark.parametrize("changes", [{"client": 8}, {"process": "worker-2"}, {"attempts": 2}, {"node": 3}], ids=str)
def test_another_session_may_be_behind(changes: dict[str, object]) -> None:
    history = [put("a", 0, 1, client=7), put("b", 2, 3, client=1), get("b", 4, 5, client=1), get("a", 6, 7, client=1)]
    assert judged(history)[0] == NO
    assert judged(fresh(history, **changes))[0] == YES


@pytest.mark.parametrize("status", ["info", "fail"])
def test_a_session_ends_with_an_operation_that_was_not_answered(status: str) -> None:
    broken = cas("x", "y", 6, None, client=1, key="other", status=status)
    history = [put("a", 0, 1, client=7), put("b", 2, 3, client=1), broken, get("a", 8, 9, client=1)]
    assert judged(history)[0] == YES


def test_requests_under_way_at_once_have_no_order() -> None:
    history = [put("a", 0, 1, client=7), put("b", 2, 3, client=7)]
    pipelined = [get("b", 4, 8, client=1), get("a", 5, 9, client=1)]
    assert judged([*history, *pipelined])[0] == YES
    assert judged([*history, *pipelined, get("a", 10, 11, client=1)])[0] == NO
