"""Neither another claim nor a second check of the same name hides a run's violation."""

import json
from pathlib import Path
from xml.etree import ElementTree

import pytest

from swarmproof.judge import INVALID, UNKNOWN, VALID, Verdict, judge
from swarmproof.judge.judging import write_verdict
from swarmproof.judge.order.linearizability import Limits
from swarmproof.judge.verdict import Check
from swarmproof.report import write_html, write_junit
from swarmproof.report.comparison.comparing import compare
from swarmproof.report.junit import render_junit
from swarmproof.report.outcome import check_path
from swarmproof.report.reading import read_contents
from swarmproof.report.text.printer import Printer
from swarmproof.supervisor.api.from_records import result
from tests.judge.synthetic import write_run
from tests.report.cases.stale_read import run_with_stale_read


def test_another_claim_replaces_the_verdict_but_no_report(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    run = run_with_stale_read(tmp_path, "linearizable")
    assert judge(run).verdict == INVALID
    write_junit(run)
    write_html(run)
    reports = {name: run.file(name).read_bytes() for name in ("junit.xml", "report.html")}
    assert check_path(run.path, Printer(), as_json=True, claims="no lost writes") == 0
    printed, stored = capsys.readouterr(), run.read_json("verdict.json")
    kept = {"earlier_result": str(run.file("earlier/1"))}
    assert (json.loads(printed.out), printed.err, stored["verdict"]) == (stored | kept, "", VALID)
    assert "linearizable" in stored["not_checked"][0]
    assert not run.file("counterexample.json").exists()
    assert {name: run.file(name).read_bytes() for name in reports} == reports

    assert check_path(run.path, Printer()) == run.read_json("verdict.json")["exit_code"] == 1
    assert run.file("counterexample.json").exists()
    assert judge(run, claims="no lost writes").verdict == run.read_json("verdict.json")["verdict"] == VALID


@pytest.mark.further
def test_a_check_can_leave_the_stored_result_alone(tmp_path: Path) -> None:
    run = run_with_stale_read(tmp_path, "linearizable")
    judge(run)
    before = run.file("verdict.json").read_bytes()
    assert check_path(run.path, Printer(), claims="no lost writes", store=False) == 0
    assert judge(run, claims="no lost writes", write=False).verdict == VALID
    judge(run, claims="serializable")
    judge(run, limits=Limits())
    assert run.file("verdict.json").read_bytes() == before


def test_the_claim_of_the_run_is_stored(tmp_path: Path) -> None:
    run = run_with_stale_read(tmp_path, "no lost writes")
    assert check_path(run.path, Printer(quiet=True), claims="no lost writes") == 0
    assert run.read_json("verdict.json")["verdict"] == VALID


@pytest.mark.parametrize("answers", [(INVALID, VALID), (VALID, INVALID), (UNKNOWN, VALID), (UNKNOWN, INVALID)])
def test_the_worst_of_two_checks_has_their_name(tmp_path: Path, answers: tuple[str, str]) -> None:
    worst, other = sorted(answers, key=[INVALID, UNKNOWN, VALID].index)
    verdicts = [Verdict([Check("durability", one, one) for one in pair]) for pair in ((VALID, VALID), answers)]
    runs = [write_run(tmp_path, [], name=name) for name in "ab"]
    for run, verdict in zip(runs, verdicts, strict=True):
        write_verdict(run, verdict)
    good, bad = map(read_contents, runs)
    expected = {"durability": worst, "durability (2)": other}
    assert verdicts[1].check("durability").verdict == worst
    assert {name: check.verdict for name, check in result(1, bad).checks.items()} == expected
    assert {row["check"]: row["b"] for row in compare(good, bad).checks} == expected
    tags = {INVALID: "failure", UNKNOWN: "error", VALID: "system-out"}
    cases = ElementTree.fromstring(render_junit(bad)).iter("testcase")
    assert {case.get("name"): case[0].tag for case in cases} == {name: tags[one] for name, one in expected.items()}
