"""The bounded general search, and its honesty about its bounds."""

import random

import numpy as np
import pytest

from swarmproof.judge import UNKNOWN, Limits, check_history
from swarmproof.judge.history import read_history
from swarmproof.judge.order.linearizability import check
from swarmproof.judge.order.search import LINEARIZABLE, NOT_LINEARIZABLE, SearchResult, search
from swarmproof.judge.order.search import UNKNOWN as SEARCH_UNKNOWN
from swarmproof.judge.order.steps import steps_of
from swarmproof.records.histories.operations import Operation
from tests.judge.agreement import show
from tests.judge.build import append, cas, get, put
from tests.judge.histories import FLAVOURS, Shape, random_history
from tests.judge.reference import is_linearizable


def test_values_written_twice_are_decided_by_search() -> None:
    good = [put("a", 0, 1), put("b", 2, 3), put("a", 4, 5), get("a", 6, 7)]
    bad = [put("a", 0, 1), put("a", 2, 3), put("b", 4, 5), get("a", 6, 7)]
    assert check(read_history(good)).searched
    assert not check(read_history(good)).findings
    assert check(read_history(bad)).findings


def hard(swaps: int = 40) -> list[Operation]:
    """Cas beside one another, from each of ten values to others: no quick way tells whether they make a chain."""
    pairs = [(a, b) for a in range(10) for b in range(10) if a != b]
    random.Random(3).shuffle(pairs)
    return [put("0", 0, 1), *(cas(str(a), str(b), 2, 100) for a, b in pairs[:swaps])]


@pytest.mark.parametrize(
    ("limits", "reason"),
    [
        (Limits(key_steps=2000), "the search ended after 2,000 steps"),
        (Limits(total_steps=3000), "the search ended after 3,000 steps"),
        (Limits(key_memory_bytes=100_000), "ran out of memory"),
        (Limits(key_time_s=0.01), "ran out of time"),
        (Limits(total_time_s=0.01), "ran out of time"),
    ],
)
def test_beyond_its_bounds_the_answer_is_unknown(limits: Limits, reason: str) -> None:
    verdict = check_history(hard(), limits=limits)
    assert verdict.verdict == UNKNOWN
    assert verdict.exit_code == 2
    assert verdict.unknown_keys == ["k"]
    assert reason in verdict.check("linearizability").reason


def test_no_clock_decides_unless_it_is_asked_to() -> None:
    def clock() -> float:
        raise AssertionError("the search looked at the clock")

    steps = steps_of(read_history(hard()), np.arange(41))
    assert search(steps, max_steps=20_000, clock=clock).answer == SEARCH_UNKNOWN
    assert search(steps, max_steps=20_000, clock=clock) == search(steps, max_steps=20_000, clock=clock)


@pytest.mark.extended
def test_the_search_alone_agrees_with_the_reference() -> None:
    answers = set()
    for number in range(2400):
        rng = random.Random(number)
        shape = Shape(rng.choice([4, 5, 6]), horizon=rng.choice([4, 6, 14, 30]))
        history = random_history(rng, FLAVOURS[number % len(FLAVOURS)], shape)
        if any(op.ok is False and op.out == op.expect for op in history):
            continue  # such a cas is found before any search
        columns = read_history(history)
        answer = search(steps_of(columns, np.arange(len(columns)))).answer
        assert (answer == LINEARIZABLE) == is_linearizable(history), show(history)
        answers.add(answer)
    assert len(answers) == 2


def lists_of_many(clients: int, rounds: int) -> list[Operation]:
    """Clients that append beside one another, and then read; every tenth round two of them append the same."""
    history, value = [], ""
    for number in range(rounds):
        tokens = [f"{number:02}.{client if number % 10 else client // 2:02};" for client in range(clients)]
        history += [append(token, 100 * number, 100 * number + 50) for token in tokens]
        random.Random(number).shuffle(tokens)
        value += "".join(tokens)
        history += [get(value, 100 * number + 60, 100 * number + 90) for _ in range(clients)]
    return history


def test_a_list_on_which_values_were_written_twice_takes_steps_in_proportion() -> None:
    work = []
    for rounds in (10, 40):
        history = lists_of_many(20, rounds)
        columns = read_history(history)
        assert check(columns).searched
        good = search(steps_of(columns, np.arange(len(columns))))
        assert good.answer == LINEARIZABLE
        history[-1].out = history[-1].out[:-6]
        columns = read_history(history)
        bad = search(steps_of(columns, np.arange(len(columns))))
        assert bad.answer == NOT_LINEARIZABLE
        work.append((good.steps, bad.steps))
    assert all(0 < more < 5 * less for less, more in zip(*work, strict=True)), work


def test_nothing_to_order_is_linearizable() -> None:
    assert search([]) == SearchResult(LINEARIZABLE)


def test_a_long_quiet_history_is_no_burden() -> None:
    history = []
    for n in range(1500):
        history += [put("same", 10 * n, 10 * n + 3), get("same", 10 * n + 5, 10 * n + 7)]
    result = check(read_history(history))
    assert result.searched
    assert not result.findings
    assert not result.unknown
