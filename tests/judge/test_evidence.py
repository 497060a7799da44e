"""A claim is kept only on evidence about the users, in a run and in its export."""

import time
from pathlib import Path
from typing import Any

import pytest

from swarmproof.faults.scheduling.probe import PROBE_KEY
from swarmproof.judge import INVALID, UNKNOWN, VALID, Check, Verdict, judge, judge_file
from swarmproof.judge.claims import KEYS, NO_LOST_WRITES, known_claims, verdict_on_claims
from swarmproof.judge.imported_checks import assessment_of
from swarmproof.judge.transactions.levels import LEVELS
from swarmproof.judge.verdict import NO_WRITE_CHECKED, Examined
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.operations import HistoryError, OperationLog
from swarmproof.records.run_directory import RUN_JSON, VERDICT_JSON, RunDirectory, RunDirectoryError
from swarmproof.records.workloads import installed
from swarmproof.report.outcome import check_path, export
from swarmproof.report.text.printer import Printer
from swarmproof.supervisor.plan.built_in import built_in_plans
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.schema import load_plan

ESTABLISHED_BY = {workload: spec.claims for workload, spec in installed().items()}
PAIRS = [(workload, claim) for workload, claims in ESTABLISHED_BY.items() for claim in claims]
WITH_FINAL_READS = [KEYS, "list-append", "set", "counter"]


def run_of(folder: Path, workload: str | None, *at_nodes: list[int], **facts: Any) -> RunDirectory:
    """A probe, then a user who writes 1, 2 and 3, then a final read at each node with what it has of them."""
    run = RunDirectory.create(folder, "run")
    ours, users = (OperationLog(run.operations_dir / f"{name}.msgpack", name) for name in ("supervisor", "w"))
    events = EventLog(run.events_dir / "w.msgpack", "w")
    ours.complete(ours.invoke(9, "put", PROBE_KEY, "p"), "ok")
    ours.complete(ours.invoke(9, "get", PROBE_KEY, final=True, node=1), "ok", out="p")
    for number in (1, 2, 3):
        if workload == KEYS:
            users.complete(users.invoke(1, "append", "k", f"{number},"), "ok")
        elif workload == "list-append":
            events.complete(events.invoke(1, workload, "txn", None, [["append", "k", number]]), "ok")
        elif workload:
            events.complete(events.invoke(1, workload, "add", "k", number if workload == "set" else 1), "ok")
    for node, held in enumerate(at_nodes, 1):
        if workload == KEYS:
            text = "".join(f"{number}," for number in held)
            ours.complete(ours.invoke(9, "get", "k", final=True, node=node), "ok", out=text)
        elif workload == "list-append":
            read = events.invoke(9, workload, "txn", None, [["r", "k", None]], final=True, node=node)
            events.complete(read, "ok", value=[["r", "k", held]])
        elif workload:
            read = events.invoke(9, workload, "read", "k", final=True, node=node)
            events.complete(read, "ok", value=held if workload == "set" else len(held))
    for log in (ours, users, events):
        log.close()
    run.write_json(RUN_JSON, facts)
    return run


def judged(run: RunDirectory) -> Verdict:
    """The verdict on the run, which must also be that on its export."""
    export(run.path, None)
    verdict, again = judge(run), judge_file(run.file("history.jsonl"))
    for name in ("exit_code", "summary", "claimed", "losses", "not_checked", "operations"):
        assert getattr(again, name) == getattr(verdict, name), name
    return verdict


def test_every_claim_has_a_workload_that_checks_it() -> None:
    assert {claim for _, claim in PAIRS} == set(known_claims()) > set(LEVELS)


@pytest.mark.parametrize(("workload", "claim"), PAIRS)
def test_a_claim_needs_its_own_checks_and_their_evidence(workload: str, claim: str) -> None:
    def verdict(names: tuple[str, ...], examined: Examined | None) -> str:
        assessments = [assessment_of(Check(name, VALID, "", examined=examined)) for name in names]
        return verdict_on_claims({workload: assessments}, claim).verdict

    needed = ESTABLISHED_BY[workload][claim]
    assert verdict(needed, Examined(1)) == VALID
    assert verdict(needed, Examined(0)) == verdict(needed, None) == verdict(("other",), Examined(1)) == UNKNOWN


@pytest.mark.parametrize("claim", ["linearizable", NO_LOST_WRITES])
def test_probes_establish_nothing(tmp_path: Path, claim: str) -> None:
    run = run_of(tmp_path, None, claims=claim, claims_stated=True)
    verdict = judged(run)
    assert (verdict.check("claim").verdict, verdict.operations, verdict.losses) == (UNKNOWN, 0, None)
    assert NO_WRITE_CHECKED in verdict.not_checked[0]
    assert PROBE_KEY not in run.file("history.jsonl").read_text()


def test_probes_in_the_export_of_an_earlier_release_are_skipped(tmp_path: Path) -> None:
    run = run_of(tmp_path, KEYS, [1, 2, 3], plan={})
    assert (judged(run).operations, export(run.path, None)[0]) == (4, 6)


@pytest.mark.further(keep=9)
@pytest.mark.parametrize("workload", WITH_FINAL_READS)
@pytest.mark.parametrize(
    ("at_nodes", "reads", "answer", "lost"),
    [
        ([[1, 2, 3], [1, 2, 3]], {}, VALID, 0),
        ([[1, 2, 3], [1]], {}, INVALID, 2),
        ([[1, 2, 3], [1]], {"late": ["n2"], "outdated_nodes": [2]}, UNKNOWN, 0),
        ([[1, 2], [1]], {"late": ["n2"], "outdated_nodes": [2]}, INVALID, 1),
        ([[1, 2, 3]], {"unread": {"n2": "it serves no reads"}}, VALID, 0),
        ([[1, 2, 3]], {"keys": 1, "nodes": {"n1": 1, "n2": 0}}, UNKNOWN, 0),
        ([[1, 2, 3]], {"problem": "n2 timed out"}, UNKNOWN, 0),
    ],
)
def test_late_and_unread_nodes_are_named_and_lose_nothing(
    tmp_path: Path, workload: str, *, at_nodes: list[list[int]], reads: dict[str, Any], answer: str, lost: int
) -> None:
    verdict = judged(run_of(tmp_path, workload, *at_nodes, claims=NO_LOST_WRITES, final_reads={"store": reads}))
    assert verdict.losses is not None
    assert (verdict.claimed[0].verdict, verdict.losses["acknowledged"], verdict.losses["lost"]) == (answer, 3, lost)
    assert any("n2" in phrase for phrase in verdict.not_checked) == bool(reads)
    assert verdict.losses["at_least"] or answer != UNKNOWN


def test_every_duplicated_append_is_counted(tmp_path: Path) -> None:
    assert judged(run_of(tmp_path, KEYS, [1, 1, 2, 3, 3])).to_json()["losses"]["duplicated"] == 2


@pytest.mark.parametrize("held", [[1], [1, 2, 3]])
@pytest.mark.parametrize("stated", [True, False])
def test_a_default_claim_is_marked(tmp_path: Path, stated: bool, held: list[int]) -> None:
    verdict = judged(run_of(tmp_path, KEYS, held, claims="linearizable", claims_stated=stated))
    assert verdict.claimed[0].stated == stated != ("default claim" in verdict.summary)


def test_limits_and_harness_errors_reach_the_export(tmp_path: Path) -> None:
    verdict = judged(run_of(tmp_path, KEYS, [1, 2, 3], limits=["torn sectors"], harness_problems=["no disk"]))
    assert ("torn sectors" in verdict.not_checked, verdict.exit_code) == (True, 3)


@pytest.mark.parametrize("workload", WITH_FINAL_READS)
def test_times_count_from_the_start_of_the_load(tmp_path: Path, workload: str) -> None:
    first_ns = time.monotonic_ns()
    run = run_of(tmp_path, workload, [1], claims=NO_LOST_WRITES)
    run.write_json(RUN_JSON, {"claims": NO_LOST_WRITES, "load": {"start_ns": first_ns - 1000 * 10**9}})
    example = judge(run).counterexample
    assert example is not None
    assert 1000 <= example["operations"][0]["call_s"] < 1100


def test_check_refuses_a_claim_of_another_workload_and_writes_nothing(tmp_path: Path) -> None:
    run = run_of(tmp_path, "set", [1, 2, 3])
    export(run.path, None)
    for path in (run.path, run.file("history.jsonl")):
        with pytest.raises((RunDirectoryError, HistoryError), match="serializable"):
            check_path(path, Printer(quiet=True), claims="serializable")
    assert not run.file(VERDICT_JSON).exists()


@pytest.mark.parametrize("lines", [1, 4, 10])
def test_a_truncated_or_doubled_export_is_refused(tmp_path: Path, lines: int) -> None:
    path = tmp_path / "history.jsonl"
    export(run_of(tmp_path, "set", [1, 2, 3]).path, path)
    path.write_text("".join((path.read_text().splitlines(keepends=True) * 2)[:lines]))
    with pytest.raises(HistoryError):
        judge_file(path)


def test_plans_take_exactly_the_claims_of_their_workload() -> None:
    for name in built_in_plans():
        load_plan(name)[1].check_claims()
    store = load_plan("store")[1]
    assert store.stated_claims is None
    for workload, possible in ESTABLISHED_BY.items():
        for claim in known_claims():
            given = Overrides(claims=claim, options=[f"workload={workload}"])
            if claim in possible:
                assert override(store, given).stated_claims == claim
            else:
                with pytest.raises(PlanError):
                    override(store, given)
    with pytest.raises(PlanError):
        override(load_plan("envelope")[1], Overrides(claims="linearizable"))


@pytest.mark.parametrize("mark", [":f :read, :final? true", ":f :final-read"])
@pytest.mark.parametrize("write", ["add", "write"])
@pytest.mark.parametrize("is_kept", [True, False])
def test_the_final_reads_of_jepsen_count(tmp_path: Path, mark: str, write: str, is_kept: bool) -> None:
    seen = {"add": 5, "write": 3}[write] if is_kept else 2
    done = [f":f :{write}, :value 2", f":f :{write}, :value 3", f"{mark}, :value {seen}"]
    path = tmp_path / "history.edn"
    path.write_text("".join(f"{{:type :{kind}, :process 0, {one}}}\n" for one in done for kind in ("invoke", "ok")))
    assert judge_file(path, claims=NO_LOST_WRITES).verdict == (VALID if is_kept else INVALID)


@pytest.mark.parametrize(("seen", "answer"), [(1, VALID), (0, UNKNOWN)])
def test_final_reads_alone_do_not_make_a_counter_sequential(tmp_path: Path, seen: int, answer: str) -> None:
    done = [":add, :value 1", f":read, :value {seen}", ":final-read, :value 1"]
    path = tmp_path / "history.edn"
    path.write_text("".join(f"{{:type :ok, :process 0, :f {one}}}\n" for one in done))
    assert judge_file(path, claims="sequential").verdict == answer
