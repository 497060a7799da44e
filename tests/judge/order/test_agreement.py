"""The judge against the exhaustive reference, on random small histories of every kind."""

import random
from collections import Counter

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from swarmproof.records.histories.operations import Operation
from tests.judge.agreement import compare, run
from tests.judge.histories import FLAVOURS, Shape, random_history, true_history
from tests.judge.order.random_histories import operations
from tests.judge.reference import is_linearizable


@pytest.mark.further
@pytest.mark.parametrize("histories", [800, pytest.param(3200, marks=pytest.mark.extended)])
def test_seeded_histories_agree(histories: int) -> None:
    tallies = run(histories, seed=11)
    assert {tally["histories"] for tally in tallies.values()} == {histories // 8}
    tally = sum(tallies.values(), Counter())
    assert tally["linearizable"] > histories * 5 / 32
    assert tally["not linearizable"] > histories * 5 / 32
    assert tally["by search"] > histories / 32
    assert tally["by versions"] > histories / 320


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("flavour", FLAVOURS)
def test_true_histories_are_never_flagged(flavour: str) -> None:
    for seed in range(150):
        assert compare(true_history(random.Random(seed), flavour, Shape(operations=7, keys=2)))


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_every_kind_has_histories_of_both_sorts(flavour: str) -> None:
    answers = {is_linearizable(random_history(random.Random(seed), flavour)) for seed in range(80)}
    assert answers == {True, False}


@pytest.mark.extended
@settings(max_examples=400, deadline=None, derandomize=True, suppress_health_check=[HealthCheck.too_slow])
@given(st.lists(operations(), max_size=6))
def test_arbitrary_histories_agree(history: list[Operation]) -> None:
    for number, op in enumerate(history):
        op.id = number
    compare(history)
