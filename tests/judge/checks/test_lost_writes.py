"""A lost write is counted, whatever other checks found on its key; what one reader missed is none."""

import random
from collections import Counter

import pytest

from swarmproof.judge import INVALID, UNKNOWN, VALID, check_history
from swarmproof.records.histories.operations import Operation
from tests.judge.build import append, cas, get, put
from tests.judge.counterexamples.proofs import assert_proven
from tests.judge.histories import Shape, true_history
from tests.judge.reference import is_linearizable


def final(out: str | None, call: int, node: int = 1) -> Operation:
    return get(out, call, call + 1, final=True, node=node)


LOSSES = {
    "a read saw an append that was taken back": (
        [append("1,", 0, 1), append("2,", 2, 3), get("1,2,", 4, 5), append("3,", 6, 7), final("1,3,", 9)],
        1,
    ),
    "two of them": (
        [append(f"{n},", 2 * n, 2 * n + 1) for n in range(4)] + [get("0,1,2,", 10, 11), final("0,3,", 20)],
        2,
    ),
    "somebody read what nobody wrote": ([put("a", 0, 1), get("x", 2, 3), put("b", 4, 5), final("a", 9)], 1),
    "of two cas from one version one is gone": (
        [put("a", 0, 1), cas("a", "b", 2, 3), cas("a", "c", 2, 3), final("c", 9)],
        1,
    ),
    "the value had been written twice": ([put("a", 0, 1), put("a", 2, 3), put("b", 4, 5), final("a", 9)], 1),
    "a text was appended more often than it is there": (
        [*(append("1,", n, n + 1) for n in (0, 2, 4)), final("1,1,", 9)],
        1,
    ),
    "the same value was put again, and what was appended to that is gone": (
        [put("a", 0, 1), append("1,", 2, 3), put("a", 4, 5), append("1,", 6, 7), append("1,", 8, 9), final("a1,", 19)],
        1,
    ),
    "the list was applied twice, too": ([append("1,", 0, 1), append("2,", 2, 3), final("1,1,", 9)], 1),
}


@pytest.mark.parametrize("name", LOSSES)
def test_each_lost_write_is_counted(name: str) -> None:
    history, lost = LOSSES[name]
    check = check_history(history).check("durability")
    assert (check.verdict, check.evidence["lost_writes"]) == (INVALID, lost)
    assert check.counterexample is not None
    assert assert_proven(history)


def test_the_plainest_loss_is_shown() -> None:
    of_a_register = [put("a", 0, 9), put("b", 0, 9), cas("a", "c", 10, 11), cas("b", "d", 12, 13), final("c", 20)]
    assert check_history(of_a_register).check("durability").verdict == INVALID
    append_lost = [append("1,", 0, 1, key="later"), get(None, 20, 21, final=True, key="later")]
    example = check_history([*of_a_register, *append_lost]).check("durability").counterexample
    assert example is not None
    assert example["key"] == "later"
    assert len(example["operations"]) == 2


def test_a_stale_read_is_no_lost_write() -> None:
    stale = [append("1,", 0, 1), append("2,", 2, 3), get("1,", 4, 5), final("1,2,", 9)]
    verdict = check_history(stale)
    assert verdict.check("durability").verdict == VALID
    example = verdict.counterexample
    assert example is not None
    assert example["sentence"].endswith("does not contain it: a stale read, 1 ns old")
    crossed = [append("1,", 0, 1), append("2,", 2, 3), get("2,", 4, 5), final("1,2,", 9)]
    assert check_history(crossed).check("durability").verdict == VALID


def test_where_values_were_written_twice_the_writes_and_final_reads_are_judged_by_themselves() -> None:
    history = [put("a", 0, 1), put("a", 2, 9), put("b", 4, 5), get("a", 11, 12), get("b", 13, 14), final("a", 19)]
    verdict = check_history(history)
    assert verdict.check("linearizability").verdict == INVALID
    assert verdict.check("durability").verdict == VALID
    other = [put("a", 0, 1), append("1,", 2, 3), append("2,", 4, 5), append("1,", 6, 7), final("a1,1,2,", 19)]
    assert check_history(other).check("durability").verdict == UNKNOWN  # none is missing, and yet it cannot be


@pytest.mark.further
def test_a_loss_is_only_told_where_the_writes_contradict_the_final_read() -> None:
    said = Counter[str]()
    for seed in range(200):
        rng = random.Random(seed)
        writes = [op for op in true_history(rng, "reused values", Shape()) if op.op != "get" and op.ok is not False]
        values = [op.value for op in writes if op.value]
        out = "".join(rng.choices(values, k=rng.randint(1, 3))) if values else None
        history = [*writes, get(out, 99, 100, key="k0", final=True)]
        checks = {check.name: check for check in check_history(history).checks}
        if "durability" in checks:
            verdict = checks["durability"].verdict
            said[verdict] += 1
            assert verdict == VALID or not is_linearizable(history), seed
    assert min(said[VALID], said[INVALID]) > 15
