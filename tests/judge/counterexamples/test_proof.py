"""What is shown contradicts itself, whatever else took place; and none of it can be left out."""

import random
from collections.abc import Iterable
from dataclasses import replace

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from swarmproof.judge import INVALID, check_history
from swarmproof.records.histories.operations import Operation
from tests.judge.agreement import show
from tests.judge.build import cas, get, put
from tests.judge.histories import FLAVOURS, Shape, random_history
from tests.judge.order.test_agreement import operations
from tests.judge.reference import is_linearizable


def explained(history: list[Operation], shown: set[int], left_out: Iterable[int] = ()) -> bool:
    """Whether some order explains the operations `shown`, when all other writes may have been at any time or never.

    Of the refused ones only those count so that were shown and are `left_out` now.
    """
    rest = []
    for op in history:
        refused = op.status == "fail" or op.ok is False
        if op.id in shown:
            rest.append(op)
        elif op.op != "get" and (not refused or op.id in left_out):
            unknown = replace(op, status="info", return_ns=None, ok=None, out=None, version=None, untold=False)
            rest.append(replace(unknown, call_ns=-1))
    return is_linearizable(rest)


def assert_proven(history: list[Operation]) -> int:
    """How many operations the counterexample has; 0 for a history that is right."""
    verdict = check_history(history)
    if verdict.check("linearizability").verdict != INVALID:
        return 0
    for check in verdict.checks:
        if check.counterexample is None:
            continue
        example = check.counterexample
        shown = {operation["id"] for operation in example["operations"]}
        of_key = [op for op in history if op.key == example["key"]]
        assert shown, f"{example}\n{show(history)}"
        assert not explained(of_key, shown), f"{example}\n{show(history)}"
        for one in shown:
            assert explained(of_key, shown - {one}, [one]), f"{one} in {example}\n{show(history)}"
    return len(shown)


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
