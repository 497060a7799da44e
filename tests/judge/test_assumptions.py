"""Breaks each assumption in docs/reference/assumptions.md, and expects what the page says."""

import re
from pathlib import Path

import pytest

from swarmproof.judge import check_history, judge
from swarmproof.records.histories.jsonl import from_json
from swarmproof.records.histories.operations import FAIL, INFO, OK
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.latency import FAILED
from swarmproof.records.run.faults import append_fault
from swarmproof.records.run.observations import Observation, append_observation
from swarmproof.records.run.service_kinds import EXIT
from tests.judge.checks.cases.evidence import NOW, a_run, answered
from tests.judge.synthetic import S, fault
from tests.workloads.shop_history import Shop

PAGE = (Path(__file__).parents[2] / "docs/reference/assumptions.md").read_text()
MARKS = dict(re.findall(r"^\| ([\w ]+) \|.*\| (verified|declared|printed) \|$", PAGE, re.MULTILINE))


def requests(root, change=None, *, recorder=None, address="127.0.0.1:1", unchecked=(), **facts):
    evidence = Evidence()
    evidence.destinations[address] += 1
    evidence.unchecked.update(unchecked)
    run = a_run(root, recorder or answered(), evidence)
    run.update_json("run.json", {"load": {"start_ns": NOW, "end_ns": NOW + 2 * S}} | facts)
    if change:
        change(run)
    return judge(run)


def ledger(root, statuses=(OK, OK), found="ab", facts=None, **how):
    shop = Shop(root)
    shop.run.write_json("run.json", facts or {})
    for ref, status in zip("ab", statuses, strict=True):
        shop.write(ref, status)
    shop.read(found, **how)
    return shop.judge()


def exit_of_app(run):
    append_observation(run, Observation(EXIT, "app", "app exited"))


def stale_read(claim):
    steps = [("put", "a", None), ("put", "b", None), ("get", None, "a"), ("get", None, "b")]
    lines = (
        {"id": n, "client": n // 2, "op": op, "key": "k", "call": 10 * n, "return": 10 * n + 5, "status": OK}
        | ({"value": value} if value else {"out": out, "final": n == 3})
        for n, (op, value, out) in enumerate(steps)
    )
    return check_history(map(from_json, lines), claims=claim)


PODS = [{"name": "web", "entrances": ["127.0.0.1:1"]}]
HELD = [{"name": "sum", "outcome": "held", "message": ""}]
#: The check that must object, and a run in which the assumption is false.
VERIFIED = {
    "Records": ("records", lambda root: requests(root, lambda run: run.file("faults.jsonl").write_text("{\n"))),
    "Generator": ("generator", lambda root: requests(root, load={"dropped": 5})),
    "Targets": ("targets", lambda root: requests(root, targets=PODS, address="127.0.0.1:2")),
    "Faults": (
        "faults",
        lambda root: requests(root, lambda run: append_fault(run, fault(1, 2, NOW, took_effect=False))),
    ),
    "Recovery": ("liveness", lambda root: requests(root, lambda run: append_fault(run, fault(1, 2, NOW)))),
    "Writes": ("ledger orders", lambda root: ledger(root, (INFO, INFO))),
    "Reader": ("ledger orders", lambda root: ledger(root, proved=False)),
    "Invariants": ("invariant sum", lambda root: requests(root, recorder=answered(outcome=FAILED), invariants=HELD)),
}
#: A run that passes only with the declaration.
DECLARED = {
    "Claim": lambda root, declares: stale_read("sequential" if declares else "linearizable"),
    "Outcomes": lambda root, declares: ledger(root, (OK, FAIL if declares else OK), "a"),
    "Tolerances": lambda root, declares: requests(root, exit_of_app, tolerate=["exits"] * declares),
}
#: How the line begins, and a run that has it.
PRINTED = {
    "Replies": ("the contents of replies", lambda root: requests(root, unchecked=["envelope echo"])),
    "Other writes": ("writes that no ledger", ledger),
    "Contents": ("contents and edits", ledger),
    "Duplicates": ("duplicates in orders", lambda root: ledger(root, counts=False)),
    "Replicas": (
        "the final state of n2",
        lambda root: ledger(root, facts={"final_reads": {"db": {"unread": {"n2": "down"}}}}),
    ),
}


def test_the_page_is_short_and_each_assumption_has_a_case():
    tables = {"verified": VERIFIED, "declared": DECLARED, "printed": PRINTED}
    assert {subject: mark for mark, table in tables.items() for subject in table} == MARKS
    assert len(PAGE.replace("|", "").split()) < 750


def test_the_runs_pass_while_the_assumptions_hold(tmp_path):
    assert requests(tmp_path, targets=PODS, invariants=HELD).exit_code == ledger(tmp_path / "shop").exit_code == 0


@pytest.mark.parametrize("subject", VERIFIED)
def test_a_verified_assumption_that_fails_makes_the_run_unknown(tmp_path, subject):
    name, run = VERIFIED[subject]
    verdict = run(tmp_path)
    assert (verdict.exit_code, verdict.check(name).verdict) == (2, "unknown")
    if name in ("records", "generator", "targets", "faults"):
        assert "yes" not in [answer.value for answer in verdict.decision.answers.values()]


@pytest.mark.parametrize("subject", DECLARED)
def test_a_declaration_is_believed(tmp_path, subject):
    for declares in (False, True):
        assert (DECLARED[subject](tmp_path / str(declares), declares).exit_code == 0) == declares


@pytest.mark.parametrize("subject", PRINTED)
def test_a_printed_assumption_is_listed_with_the_pass(tmp_path, subject):
    line, run = PRINTED[subject]
    verdict = run(tmp_path)
    assert verdict.exit_code == 0
    assert any(text.startswith(line) for text in verdict.not_checked)
