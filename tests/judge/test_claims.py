"""Claims: a run is judged by what its plan says; what is stronger than that is told and does not count."""

import json
import random
from dataclasses import replace
from pathlib import Path
from typing import get_args

import pytest

from swarmproof.judge import INVALID, UNKNOWN, VALID, check_history, judge
from swarmproof.judge.claims import CLAIMS, LINEARIZABLE, NO_LOST_WRITES, SEQUENTIAL, Claim
from swarmproof.judge.verdict import NOT_CLAIMED
from swarmproof.records.histories.jsonl import read_jsonl
from swarmproof.records.histories.operations import Operation, OperationLog
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.outcome import export
from tests.judge.build import append, get, put
from tests.judge.histories import FLAVOURS, Shape, random_history
from tests.judge.lagging_store import lagging_history
from tests.judge.synthetic import S, simulate, write_run


def final(out: str, at: int) -> Operation:
    return get(out, at, at + 1, client=99, final=True)


LATE = [put("a", 0, 1), put("b", 2, 3), get("a", 4, 5, client=2), get("b", 6, 7, client=2), final("b", 8)]
BACK = [put("a", 0, 1), put("b", 2, 3), get("b", 4, 5, client=2), get("a", 6, 7, client=2), final("b", 8)]
LOST = [append("1,", 0, 1), append("2,", 2, 3), final("1,", 8)]
FINE = [append("1,", 0, 1), append("2,", 2, 3), get("1,2,", 4, 5, client=2), final("1,2,", 8)]
INVENTED = [put("a", 0, 1), get("x", 2, 3), final("a", 8)]


@pytest.mark.parametrize(
    ("history", "holds"),
    [(FINE, CLAIMS), (LATE, CLAIMS[1:]), (BACK, CLAIMS[2:]), (LOST, ()), (INVENTED, ())],
    ids=["fine", "late", "back in time", "lost", "invented"],
)
def test_each_claim_is_broken_by_what_breaks_it(history: list[Operation], holds: tuple[Claim, ...]) -> None:
    for claim in CLAIMS:
        verdict = check_history(history, claims=claim)
        assert verdict.verdict == (VALID if claim in holds else INVALID), (claim, verdict.to_json())
        assert (verdict.counterexample is None) == (claim in holds)


@pytest.mark.further
@pytest.mark.parametrize("histories", [96, pytest.param(320, marks=pytest.mark.extended)])
def test_a_weaker_claim_never_fails_where_a_stronger_one_holds(histories: int) -> None:
    order = {VALID: 0, UNKNOWN: 1, INVALID: 2}
    differ = 0
    for seed in range(histories):
        rng = random.Random(seed)
        if seed % 2:
            history = lagging_history(rng, kinds=("put", "cas", "append", "get"), operations=8, clients=2).history
        else:
            history = random_history(rng, FLAVOURS[seed // 2 % len(FLAVOURS)], Shape(6))
            for op in history:
                op.client %= 2
            last = max(history, key=lambda op: op.call_ns)
            last.final = last.op == "get"
        answers = [check_history(history, claims=claim).verdict for claim in CLAIMS]
        has_write = any(op.op != "get" and op.status == "ok" and op.ok is not False for op in history)
        if has_write and any(op.final for op in history):
            assert [order[answer] for answer in answers] == sorted((order[answer] for answer in answers), reverse=True)
        else:  # no write was acknowledged, or nobody looked whether one was lost
            assert INVALID not in answers[answers.index(VALID) :] if VALID in answers else True
        differ += len(set(answers)) > 1
    assert differ > histories / 16


def test_what_was_claimed_comes_first_and_what_is_stronger_after_it() -> None:
    assert check_history(LATE, claims=NO_LOST_WRITES).summary == (
        "no acknowledged write is lost, as claimed; not linearizable: 1 read was stale, by 1 ns; it was sequential, too"
    )
    assert check_history(BACK, claims=NO_LOST_WRITES).summary == (
        "no acknowledged write is lost, as claimed; not linearizable: 1 read was stale, by 3 ns; "
        "not sequential: 1 read went back in time"
    )
    assert check_history(FINE, claims=SEQUENTIAL).summary == "sequential, as claimed; it was linearizable, too"


def test_what_could_not_be_decided_is_not_called_broken() -> None:
    again = [put("a", 0, 1), put("b", 2, 3), put("a", 4, 5), get("b", 6, 7, client=2), get("a", 8, 9, client=2)]
    said = check_history([*again, final("a", 20)], claims=NO_LOST_WRITES).summary
    assert said.startswith(
        "no acknowledged write is lost, as claimed; not linearizable; whether it was sequential is not known: "
    )


@pytest.mark.parametrize(("value", "kind"), [("1;9;", "phantom read"), ("1;7;", "aborted read")])
def test_other_contradictions_hide_no_invented_value(value: str, kind: str) -> None:
    """A write without an answer was seen, and then lost: that may be. But nobody wrote 9."""
    may_be = [
        append("1;", 0, 1),
        append("2;", 2, None),
        append("7;", 2, 3, status="fail"),
        get("1;2;", 4, 5),
        append("3;", 6, 7),
        get("1;3;", 8, 9),
        final("1;3;", 20),
    ]
    assert check_history(may_be, claims=NO_LOST_WRITES).check("values").verdict == VALID
    check = check_history([*may_be, get(value, 10, 11)], claims=NO_LOST_WRITES).check("values")
    assert (check.verdict, check.evidence["kinds"]) == (INVALID, [kind])
    assert check.counterexample is not None


def test_other_contradictions_hide_no_request_that_was_applied_twice() -> None:
    lists = [append("1;", 0, 1), append("2;", 2, None), append("3;", 2, None), get("1;2;3;", 4, 5)]
    lists += [append("4;", 6, 7), get("1;4;", 8, 9), final("1;4;", 20)]
    assert check_history(lists, claims=NO_LOST_WRITES).verdict == VALID
    verdict = check_history([*lists, get("1;1;", 10, 11)], claims=NO_LOST_WRITES)
    assert (verdict.verdict, verdict.check("duplicates").verdict) == (INVALID, INVALID)
    assert verdict.counterexample is not None
    assert "occurs twice in what was read" in verdict.counterexample["sentence"]


@pytest.mark.extended
def test_a_store_that_only_lags_loses_and_invents_nothing() -> None:
    for seed in range(60):
        kinds = ("put", "cas", "append", "delete", "get", "get")[seed % 3 :]
        history = lagging_history(random.Random(seed), kinds=kinds, clients=1 + seed % 4).history
        verdict = check_history(history, claims=NO_LOST_WRITES)
        # A single node that misses a write which is then overwritten looks like one that lost it.
        is_suspect = verdict.check("durability").evidence.get("reads_suggesting_loss")
        assert verdict.verdict == (UNKNOWN if is_suspect else VALID), (seed, verdict.summary)


def test_a_loss_is_shown_as_such_where_values_were_written_twice() -> None:
    history = [put("a", 0, 1), put("b", 2, 3), put("a", 4, 5), put("c", 6, 7), get("b", 6, 7, client=2), final("a", 20)]
    example = check_history(history, claims=NO_LOST_WRITES).counterexample
    assert example is not None
    assert "an acknowledged write was lost" in example["sentence"]


def test_without_a_final_read_nobody_knows_whether_a_write_was_lost() -> None:
    verdict = check_history(FINE[:-1], claims=NO_LOST_WRITES)
    assert (verdict.verdict, verdict.check("durability").verdict) == (UNKNOWN, UNKNOWN)


def test_the_plan_of_a_run_says_what_it_is_judged_by(tmp_path: Path) -> None:
    history = simulate(3, seconds=2.0, kills_s=())
    late = next(op for op in history if op.op == "get" and op.call_ns > S and op.key.startswith("list") and op.out)
    late.out = late.version = None
    runs = {claim: write_run(tmp_path, history, name=claim[:3], facts={"claims": claim}) for claim in CLAIMS}
    verdicts = {claim: judge(run) for claim, run in runs.items()}
    assert [verdict.verdict for verdict in verdicts.values()][::2] == [INVALID, VALID]
    check = verdicts[NO_LOST_WRITES].check("linearizability")
    assert check.verdict == NOT_CLAIMED
    assert check.evidence["stale_reads"] == 1
    assert "which began later, does not contain it: a stale read" in check.evidence["example"]
    written = json.loads(runs[NO_LOST_WRITES].file("verdict.json").read_text())
    assert (written["claims"], written["invalid_keys"]) == (NO_LOST_WRITES, [])
    assert not runs[NO_LOST_WRITES].file("counterexample.json").exists()
    # Asked for, a claim goes before that of the plan.
    assert judge(runs[NO_LOST_WRITES], claims=LINEARIZABLE).verdict == INVALID
    assert judge(runs[LINEARIZABLE], claims=NO_LOST_WRITES).verdict == VALID


def test_a_claim_that_this_version_does_not_know_is_unknown(tmp_path: Path) -> None:
    run = write_run(tmp_path, simulate(3, seconds=1.0, kills_s=()), facts={"claims": "better"})
    assert judge(run).check("claim").verdict == UNKNOWN


@pytest.mark.parametrize("facts", [{}, {"claims": LINEARIZABLE}], ids=str)
def test_a_run_that_claims_nothing_less_has_the_same_checks_as_ever(tmp_path: Path, facts: dict[str, object]) -> None:
    run = write_run(tmp_path, simulate(3, seconds=1.0, kills_s=()), facts=facts)
    told = judge(run).to_json()
    assert "claims" not in told
    assert {"sequential", "values"}.isdisjoint(check["name"] for check in told["checks"])
    assert told["summary"].startswith("linearizable: ")


def test_clients_of_two_workers_are_told_apart_also_in_the_export(tmp_path: Path) -> None:
    """Both workers have a client 0: one wrote, and the read of the other is late."""
    run = RunDirectory.create(tmp_path, "two-workers")
    run.write_json("run.json", {"claims": SEQUENTIAL})
    for process, operations in (("worker-1", [*LATE[:2], LATE[-1]]), ("worker-2", LATE[2:3])):
        log = OperationLog(run.operations_dir / f"{process}.msgpack", process)
        for op in operations:
            identity = log.invoke(0, op.op, op.key, op.value, final=op.final, call_ns=op.call_ns)
            log.complete(identity, "ok", return_ns=op.return_ns, out=op.out)
        log.close()
    assert judge(run).check("sequential").verdict == VALID
    _, exported = export(run.path, None)
    assert exported is not None
    assert check_history(read_jsonl(exported), claims=SEQUENTIAL).verdict == VALID
    assert check_history([replace(op, client=0) for op in LATE], claims=SEQUENTIAL).verdict == INVALID


def test_the_names_are_those_of_the_type() -> None:
    assert get_args(Claim) == CLAIMS == (LINEARIZABLE, SEQUENTIAL, NO_LOST_WRITES)
