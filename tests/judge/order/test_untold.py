"""A cas that was refused without a word of what it saw: only what it demanded was not there."""

import json
import random
from pathlib import Path

import pytest

from swarmproof.judge import INVALID, VALID, check_history
from swarmproof.judge.history import read_history
from swarmproof.judge.order.linearizability import check
from swarmproof.records.histories.jsonl import from_json, read_jsonl, to_json
from swarmproof.records.histories.operations import Operation
from tests.judge.agreement import show
from tests.judge.build import append, cas, get, put
from tests.judge.counterexamples.proofs import assert_proven
from tests.judge.histories import Shape, random_history
from tests.judge.reference import is_linearizable


def refused(expect: str | None, value: str, call: int, back: int) -> Operation:
    return cas(expect, value, call, back, ok=False, untold=True)


PAIRS = {
    "the value was another": (
        [put("1", 0, 1), refused("2", "3", 2, 3), get("1", 4, 5)],
        [put("1", 0, 1), refused("1", "3", 2, 3), get("1", 4, 5)],
    ),
    "an unanswered write may have been there": (
        [put("1", 0, 1), put("2", 2), refused("1", "3", 4, 5)],
        [put("1", 0, 1), put("2", 6), refused("1", "3", 4, 5)],
    ),
    "the key was not absent": (
        [append("1,", 0, 1), refused(None, "3", 2, 3)],
        [append("1,", 4, 5), refused(None, "3", 2, 3)],
    ),
}


@pytest.mark.parametrize("name", PAIRS)
def test_it_is_held_to_what_it_did_not_see(name: str, tmp_path: Path) -> None:
    for history, answer in zip(PAIRS[name], (VALID, INVALID), strict=True):
        lines = tmp_path / "history.jsonl"
        lines.write_text("".join(json.dumps(to_json(op)) + "\n" for op in history))
        assert "out" not in to_json(next(op for op in history if op.untold))
        assert check_history(read_jsonl(lines)).check("linearizability").verdict == answer
        assert bool(assert_proven(history)) == (answer == INVALID)


def test_a_line_without_out_is_such_a_cas_and_one_with_null_saw_an_absent_key() -> None:
    line = {"id": 1, "client": 0, "op": "cas", "key": "k", "expect": "1", "value": "2", "ok": False}
    line |= {"call": 2, "return": 3, "status": "ok"}
    assert from_json(line).untold
    assert not from_json(line | {"out": None}).untold


@pytest.mark.further
def test_it_agrees_with_the_reference() -> None:
    answers = []
    for number in range(2000):
        rng = random.Random(number)
        flavour = rng.choice(["cas", "all", "reused values", "mixed appends", "plain deletes"])
        history = random_history(rng, flavour, Shape(5, horizon=rng.choice([4, 6, 14])))
        for op in history:
            if op.op == "cas" and op.status == "ok" and rng.random() < 0.6:
                op.ok, op.out, op.version, op.untold = False, None, None, True
        if any(op.untold for op in history):
            answers.append(is_linearizable(history))
            assert bool(check(read_history(history)).findings) != answers[-1], show(history)
    assert min(answers.count(True), answers.count(False)) > 100


def test_where_every_cas_was_refused_none_can_have_been_applied_twice() -> None:
    history = [put("0", 0, 1), cas("4", "0", 2, 3, status="fail"), get(None, 4, 5, status="fail")]
    assert check_history(history).verdict == VALID
    taken = [put("4", 0, 1), cas("4", "0", 2, 3)]
    assert check_history(taken).check("duplicates").verdict == "unknown"
