"""Only transactions that overlapped on a key show an isolation level."""

import random
from typing import Any

import numpy as np
import pytest

from swarmproof.judge.checker import Asked, checker_of
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.transactions import contention
from swarmproof.judge.verdict import UNKNOWN, VALID

TRANSFER = {"from": "a", "to": "b", "amount": 1}
#: By workload: a write, and a read of its key that does not depend on their order.
PAIRS: dict[str, tuple[tuple[str, Any], tuple[str, Any]]] = {
    "list-append": (("txn", [["append", "x", 1]]), ("txn", [["r", "x", [1]]])),
    "rw-register": (("txn", [["r", "x", None], ["w", "x", 1]]), ("txn", [["r", "x", 1]])),
    "long-fork": (("txn", [["w", "x", 1]]), ("txn", [["r", "x", 1], ["r", "y", None]])),
    "bank": (("transfer", TRANSFER), ("read", {"a": 4, "b": 6})),
}


@pytest.mark.parametrize("workload", PAIRS)
@pytest.mark.parametrize(("call", "final", "overlapping"), [(5, False, 2), (10, False, 0), (5, True, 0)])
def test_a_claim_needs_transactions_that_overlapped(workload: str, call: int, final: bool, overlapping: int) -> None:
    write, read = PAIRS[workload]
    events = [Event(1, *write, 0, 10, "ok"), Event(2, *read, call, 20, "ok", final=final)]
    check = checker_of(workload).check_events(events, Asked())[0]
    assert (check.verdict, check.evidence["overlapping"]) == (VALID if overlapping else UNKNOWN, overlapping)
    assert overlapping or not check.evidence.get("strongest_standing")
    assert check.evidence.get("final_reads", final) == final


@pytest.mark.parametrize("workload", PAIRS)
def test_without_a_claim_isolation_is_not_checked(workload: str) -> None:
    write, read = PAIRS[workload]
    events = [Event(1, *write, 0, 10, "ok"), Event(2, *read, 10, 20, "ok")]
    check = checker_of(workload).check_events(events, Asked(is_stated=False))[0]
    assert (check.verdict, len(check.not_checked)) == (VALID, 1)
    assert not check.evidence.get("strongest_standing")


def test_the_count_agrees_with_a_comparison_of_all_pairs(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(contention, "_ACCESSES_AT_ONCE", 7)
    rng = random.Random(1)
    for _ in range(100):
        call = np.array([rng.randrange(40) for _ in range(10)])
        ret = call + [rng.randint(1, 8) for _ in call]
        counts = np.array([rng.random() < 0.8 for _ in call])
        writes, reads = ([(rng.randrange(10), rng.randrange(4)) for _ in range(8)] for _ in range(2))
        expected = {
            one
            for a, key in writes
            for b, other in writes + reads
            if a != b and key == other and counts[a] and counts[b] and call[a] < ret[b] and call[b] < ret[a]
            for one in (a, b)
        }
        found = contention.contended(call, ret, counts, contention.Touched(writes), contention.Touched(reads))
        assert found == len(expected)
