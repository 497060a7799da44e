"""From the events of a run to its verdict: transactions on lists, with a bad twin for each good case."""

import json
import time
from pathlib import Path
from typing import Any

import pytest

from swarmproof.judge import INVALID, UNKNOWN, VALID, Verdict, judge
from swarmproof.judge.case import Case
from swarmproof.judge.counterexamples.store_terms import explain_transactions
from swarmproof.judge.files import judge_file
from swarmproof.judge.verdict import NOT_CLAIMED
from swarmproof.records.histories.events import LIST_APPEND, TRANSACTION, EventLog
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from swarmproof.report.outcome import export
from swarmproof.workloads.counter import NAME as COUNTER
from swarmproof.workloads.long_fork import NAME as LONG_FORK
from swarmproof.workloads.sets import NAME as SET
from tests.judge.synthetic import S, fault, write_run


def verdict_of(folder: Path, *done: tuple[Any, ...], **facts: Any) -> Verdict:
    """Of transactions one after another: their steps, and what came of them: ok, fail, info, or "final"."""
    run = RunDirectory.create(folder, "run")
    log = EventLog(run.events_dir / "w.msgpack", "w")
    for steps, outcome in done:
        final = outcome == "final"
        asked = [[what, key, None if what == "r" else value] for what, key, value in steps]
        identity = log.invoke(1, LIST_APPEND, TRANSACTION, value=asked, final=final, node=1 if final else None)
        log.complete(identity, "ok" if final else outcome, value=steps if outcome in ("ok", "final") else None)
    log.close()
    run.write_json(RUN_JSON, facts)
    return judge(run)


def append(key: str, value: int) -> list[Any]:
    return ["append", key, value]


def read(key: str, *values: int) -> list[Any]:
    return ["r", key, list(values)]


def test_transactions_in_sequence_show_durability_but_no_isolation(tmp_path: Path) -> None:
    verdict = verdict_of(
        tmp_path,
        ([append("a", 1), append("b", 2)], "ok"),
        ([read("a", 1), append("a", 3)], "ok"),
        ([append("a", 4)], "fail"),
        ([read("a", 1, 3)], "final"),
        ([read("b", 2)], "final"),
    )
    assert verdict.check("isolation").not_checked
    assert verdict.check("isolation").evidence["strongest_standing"] == []
    assert verdict.check("durability").verdict == VALID
    assert verdict.check("durability").reason == "3 acknowledged appends all found"
    assert verdict.operations == 5
    with pytest.raises(KeyError):
        verdict.check("sequential")


def test_an_aborted_append_that_was_read_is_invalid_with_its_transactions(tmp_path: Path) -> None:
    verdict = verdict_of(tmp_path, ([append("a", 1)], "fail"), ([read("a", 1)], "final"))
    assert verdict.verdict == INVALID
    example = verdict.counterexample
    assert example is not None
    assert example["kind"] == "aborted read (G1a)"
    assert [one["steps"] for one in example["operations"]] == [[append("a", 1)], [read("a", 1)]]


def test_an_acknowledged_append_that_the_end_lacks_is_lost(tmp_path: Path) -> None:
    """A stale read would explain it, so only the final read convicts."""
    history = [([append("a", 1)], "ok"), ([append("a", 2)], "ok")]
    stale = verdict_of(tmp_path, *history, ([read("a", 1)], "ok"), ([read("a", 1, 2)], "final"))
    assert stale.check("durability").verdict == VALID
    lost = verdict_of(tmp_path, *history, ([read("a", 1)], "final"))
    assert lost.check("durability").verdict == INVALID
    assert lost.check("durability").reason == "1 of 2 acknowledged appends is missing from the final reads"
    at_one_node = verdict_of(tmp_path, *history, ([read("a", 1, 2)], "final"), ([read("a", 1)], "final"))
    assert at_one_node.check("durability").verdict == INVALID


@pytest.mark.parametrize(
    ("end", "reason"),
    [
        ([], "there was no final read, so the appends were not verified"),
        ([([read("b")], "final")], "there was no final read of a"),
    ],
)
def test_who_did_not_look_knows_nothing(end: list[Any], reason: str, tmp_path: Path) -> None:
    verdict = verdict_of(tmp_path, ([append("a", 1)], "ok"), ([read("a", 1)], "ok"), *end)
    found = verdict.check("durability")
    assert (found.verdict, found.reason) == (UNKNOWN, reason)


def test_what_a_lost_worker_may_have_done_convicts_nobody(tmp_path: Path) -> None:
    done = ([read("a", 7)], "final")
    assert verdict_of(tmp_path, done).verdict == INVALID
    lost = verdict_of(tmp_path, done, load={"unsalvaged_workers": ["w2"]})
    assert lost.check("isolation").verdict == UNKNOWN


@pytest.mark.parametrize(("steps", "verdict"), [([append("a", 1)], VALID), ([read("a")], UNKNOWN)])
def test_transactions_that_write_count_for_liveness(steps: Any, verdict: str, tmp_path: Path) -> None:
    healed_s = 4.0
    start_ns = time.monotonic_ns() - int((healed_s + 0.5) * S)
    load = {"start_ns": start_ns, "end_ns": time.monotonic_ns()}
    run = write_run(tmp_path, [], faults=[fault(1, 1.0, start_ns)], start_ns=start_ns, facts={"load": load})
    log = EventLog(run.events_dir / "w.msgpack", "w")
    log.complete(log.invoke(1, LIST_APPEND, TRANSACTION, value=steps), "ok", value=steps)
    log.close()
    assert judge(run).check("liveness").verdict == verdict


@pytest.mark.parametrize(
    ("claims", "verdict"),
    [
        ("snapshot isolation", VALID),
        ("serializable", INVALID),
        ("linearizable", INVALID),
        ("no lost writes", NOT_CLAIMED),
    ],
)
def test_a_run_is_judged_by_the_level_that_its_plan_claims(claims: Any, verdict: str, tmp_path: Path) -> None:
    """Two transactions that were open at once each missed the other's write."""
    run = RunDirectory.create(tmp_path, "run")
    log = EventLog(run.events_dir / "w.msgpack", "w")
    skewed = [[read("a"), append("b", 1)], [read("b"), append("a", 2)]]
    for identity, steps in [
        (log.invoke(client, LIST_APPEND, TRANSACTION, value=skewed[client]), skewed[client]) for client in (0, 1)
    ]:
        log.complete(identity, "ok", value=steps)
    for key, value in (("a", 2), ("b", 1)):
        steps = [read(key, value)]
        log.complete(log.invoke(3, LIST_APPEND, TRANSACTION, value=steps, final=True), "ok", value=steps)
    log.close()
    run.write_json(RUN_JSON, {"claims": claims})
    check = judge(run).check("isolation")
    assert check.verdict == verdict
    assert check.evidence["weakest_refuted"] == ["serializable"]
    assert judge(run, claims="serializable").check("isolation").verdict == INVALID


def test_the_export_is_judged_in_the_same_way(tmp_path: Path) -> None:
    done = [([append("a", 1)], "ok"), ([append("a", 2)], "fail"), ([append("b", 3)], "info")]
    verdict_of(tmp_path / "good", *done, ([read("a", 1)], "final"))
    verdict_of(tmp_path / "bad", *done, ([read("a", 1, 2)], "final"))
    for name, verdict in (("good", VALID), ("bad", INVALID)):
        (run,) = (path for path in (tmp_path / name).iterdir() if path.is_dir() and not path.is_symlink())
        assert export(run, tmp_path / "history.jsonl") == (4, tmp_path / "history.jsonl")
        judged = judge_file(tmp_path / "history.jsonl")
        assert judged.taken_for == "JSON lines of swarmproof, list-append"
        assert (judged.check("isolation").verdict, judged.verdict) == (verdict, judge(run).verdict)


def recorded(folder: Path, model: str, *done: tuple[str, Any, bool]) -> Path:
    """A run of one client on one key: what it did, the value, and whether that was at the end."""
    run = RunDirectory.create(folder, "run")
    log = EventLog(run.events_dir / "w.msgpack", "w")
    for what, value, final in done:
        identity = log.invoke(1, model, what, None if what == TRANSACTION else "k", value, final=final)
        log.complete(identity, "ok", value=value)
    log.close()
    run.write_json(RUN_JSON, {})
    return run.path


def test_an_export_says_what_it_is_about(tmp_path: Path) -> None:
    """Its operations may fit another model, too."""
    reads = [["r", "a", 1], ["r", "b", None]], [["r", "a", None], ["r", "b", 1]]
    writes = [["w", "a", 1]], [["w", "b", 1]]
    forked = recorded(tmp_path / "fork", LONG_FORK, *((TRANSACTION, steps, False) for steps in (*writes, *reads)))
    unread = recorded(tmp_path / "sum", COUNTER, ("add", 1, False), ("add", 2, False))
    for run, model, verdict in ((forked, LONG_FORK, INVALID), (unread, COUNTER, UNKNOWN)):
        _, path = export(run, tmp_path / "history.jsonl")
        assert path is not None
        judged = judge_file(path)
        assert (judged.taken_for, judged.verdict) == (f"JSON lines of swarmproof, {model}", verdict)
        lines = [json.loads(line) for line in path.read_text().splitlines()[1:]]
        assert judge(run).verdict == verdict
        # Exports of older versions do not say it, and a word that is no model says nothing.
        for said in ({}, {"model": "mine"}, {"model": ["set"]}):
            path.write_text("\n".join(json.dumps({**line, "model": None} | said) for line in lines))
            assert judge_file(path, model=model).verdict == verdict
            assert judge_file(path).taken_for != judged.taken_for


def test_a_lost_append_is_lost_in_the_export_too(tmp_path: Path) -> None:
    steps = [[append("a", 1)], [append("a", 2)]]
    done = [(TRANSACTION, one, False) for one in steps]
    for number, (seen, verdict) in enumerate([([1], INVALID), ([1, 2], VALID)]):
        run = recorded(tmp_path / str(number), LIST_APPEND, *done, (TRANSACTION, [read("a", *seen)], True))
        _, path = export(run, None)
        assert path is not None
        assert judge_file(path).check("durability").verdict == judge(run).check("durability").verdict == verdict


@pytest.mark.parametrize(("model", "shown"), [(SET, ([], [1])), (COUNTER, (0, 1))])
def test_an_export_can_be_judged_by_a_weaker_claim_as_its_run(tmp_path: Path, model: str, shown: Any) -> None:
    stale = recorded(tmp_path / "stale", model, ("add", 1, False), ("read", shown[0], False), ("read", shown[1], True))
    lost = recorded(tmp_path / "lost", model, ("add", 1, False), ("read", shown[1], False), ("read", shown[0], True))
    for run, verdicts in ((stale, (INVALID, VALID)), (lost, (INVALID, INVALID))):
        _, path = export(run, None)
        assert path is not None
        for claims, verdict in zip(("linearizable", "no lost writes"), verdicts, strict=True):
            assert judge(run, claims=claims).check(model).verdict == verdict  # type: ignore[arg-type]
            assert judge_file(path, claims=claims).check(model).verdict == verdict


def test_an_export_holds_several_workloads(tmp_path: Path) -> None:
    run = RunDirectory.create(tmp_path, "run")
    log = EventLog(run.events_dir / "w.msgpack", "w")
    log.invoke(1, "queue", "send", "q", "a")
    log.invoke(1, "set", "add", "s", 1)
    log.close()
    assert export(run.path, tmp_path / "history.jsonl")[0] == 2
    assert [one.workload for one in judge_file(tmp_path / "history.jsonl").claimed] == ["queue", "set"]


def test_what_prevents_it_is_told_in_the_store_s_terms(tmp_path: Path) -> None:
    """Two read the same version and both changed it; and a replica shows what the primary's order excludes."""
    advice = {"lost update": {"setting": "repeatable read", "page": "p"}, "replica read": {"setting": "the primary"}}
    run = RunDirectory.create(tmp_path, "run")
    run.write_json(RUN_JSON, {"targets": [{"advice": advice}]})
    log = EventLog(run.events_dir / "w.msgpack", "w")
    asked = [log.invoke(client, LIST_APPEND, TRANSACTION, value=[append("a", client)]) for client in (1, 2)]
    for client, identity in enumerate(asked, 1):
        log.complete(identity, "ok", value=[read("a"), append("a", client)], node=1)
    log.complete(log.invoke(3, LIST_APPEND, TRANSACTION, value=[read("a")]), "ok", value=[read("a", 1, 2)], node=1)
    log.close()
    explanation = judge(run).check("isolation").explanation
    assert explanation is not None
    assert explanation["sentence"].endswith("(lost update). `repeatable read` prevents it.")

    example = {
        "kind": "write skew (G2-item)",
        "operations": [{"node": "n1", "steps": [append("a", 1)]}, {"node": "n3", "steps": [read("a", 1), read("b")]}],
    }
    told = explain_transactions(Case.of_run(run), example)
    assert told == {
        "sentence": "Transactions that only read were answered by n3. `the primary` prevents it.",
        "next_step": "try the primary",
    }
