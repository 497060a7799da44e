"""What is shown contradicts itself, whatever else took place; and none of it can be left out."""

import random

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from swarmproof.judge import check_history
from swarmproof.records.histories.operations import Operation
from tests.judge.build import cas, get, put
from tests.judge.counterexamples.proofs import assert_proven
from tests.judge.histories import FLAVOURS, Shape, random_history
from tests.judge.order.random_histories import operations


@pytest.mark.further
@pytest.mark.parametrize("histories", [400, pytest.param(1200, marks=pytest.mark.extended)])
def test_counterexamples_of_seeded_histories_prove_it(histories: int) -> None:
    sizes = set()
    for number in range(histories):
        rng = random.Random(number)
        shape = Shape(rng.choice([4, 5, 6]), horizon=rng.choice([6, 14, 30]))
        history = random_history(rng, FLAVOURS[number % len(FLAVOURS)], shape)
        for op in history:
            op.final = op.op == "get" and rng.random() < 0.3
        sizes.add(assert_proven(history))
    assert sizes >= {0, 1, 2, 3}


@pytest.mark.extended
@settings(max_examples=300, deadline=None, derandomize=True, suppress_health_check=[HealthCheck.too_slow])
@given(st.lists(operations(), max_size=6))
def test_counterexamples_of_arbitrary_histories_prove_it(history: list[Operation]) -> None:
    for number, op in enumerate(history):
        op.id = number
    assert_proven(history)


@pytest.mark.extended
@pytest.mark.parametrize("seed", range(3))
def test_of_a_long_history_few_operations_remain(seed: int) -> None:
    """Three values, written over and over; at last a reader is told what was there a while before."""
    rng, history, at = random.Random(seed), [], 0
    for _ in range(60):
        value = rng.choice("abc")
        history += [put(value, at, at + 3), cas(value, rng.choice("abc"), at + 4), get(value, at + 5, at + 6)]
        at += 10
    history += [put("x", at, at + 1), put("a", at + 2, at + 3), put("b", at + 4, at + 5), get("x", at + 6, at + 7)]
    (example,) = [check.counterexample for check in check_history(history).checks if check.counterexample]
    assert {op["id"] for op in example["operations"]} < {op.id for op in history[-4:]}
