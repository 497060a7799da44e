"""The suite fails when it should. These tests apply no load."""

import json
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from tests.end_to_end.healthy import __main__ as suite
from tests.end_to_end.healthy import releases, scripts
from tests.end_to_end.healthy.case import Case, Outcome, Result
from tests.end_to_end.healthy.cases import CASES, DOUBTFUL, EVERYDAY
from tests.end_to_end.healthy.deciding import flaws_in_log
from tests.end_to_end.healthy.running import LOG, RECORDS, outcome_in

PASSED, INVALID, UNKNOWN, MISSED, BROKEN = Result
KILLED = Case("", fault="kill shop @6s", limits=("p95 < 1s",))


def replies(count: int, at: float, **fields) -> list[dict]:
    return [{"event": "reply", "at": at, "path": "/page", "status": 200, "seconds": 0.01} | fields] * count


START, RESTART = {"event": "start", "at": 0}, {"event": "start", "at": 7}
HEALTHY = [START, *replies(50, 1), RESTART, *replies(50, 8)]


@pytest.mark.parametrize(
    ("allowed", "before", "now", "exit_code"),
    [
        ((PASSED,), PASSED, PASSED, 0),
        ((PASSED,), UNKNOWN, PASSED, 0),
        ((PASSED,), None, PASSED, 0),
        *(((PASSED,), PASSED, now, 1) for now in (INVALID, UNKNOWN, MISSED, BROKEN)),
        ((PASSED,), UNKNOWN, UNKNOWN, 1),
        ((PASSED,), None, UNKNOWN, 1),
        ((PASSED,), BROKEN, PASSED, 1),
        ((PASSED,), BROKEN, BROKEN, 1),
        (DOUBTFUL, UNKNOWN, UNKNOWN, 0),
        (DOUBTFUL, PASSED, UNKNOWN, 1),
        (DOUBTFUL, INVALID, INVALID, 1),
        ((INVALID,), INVALID, INVALID, 0),
        ((INVALID,), INVALID, PASSED, 1),
    ],
)
def test_one_case_decides_the_exit_code(monkeypatch, tmp_path, *, allowed, before, now, exit_code) -> None:
    def run(_, checkout: Path, folder: Path) -> Outcome:
        if folder.name == "other":
            return Outcome(PASSED)
        return Outcome(before if checkout == tmp_path else now)

    monkeypatch.setattr(suite, "run", run)
    cases = {"this": Case("", allowed=allowed), "other": Case("")}
    assert suite.compare(cases, before and tmp_path, tmp_path, jobs=2) == exit_code


@pytest.mark.parametrize(
    ("case", "log"),
    [
        pytest.param(KILLED, [START, RESTART], id="no load"),
        pytest.param(KILLED, [START, *replies(100, 1)], id="no fault"),
        pytest.param(KILLED, [START, *replies(100, 1), RESTART], id="no load after the fault"),
        pytest.param(KILLED, [*HEALTHY, *replies(2, 9, status=503)], id="errors"),
        pytest.param(KILLED, [*HEALTHY, *replies(6, 9, seconds=1.5)], id="slow"),
        pytest.param(replace(KILLED, fault=""), HEALTHY, id="a crash"),
        pytest.param(replace(KILLED, replies=("302 /logout",)), HEALTHY, id="not the case's subject"),
    ],
)
def test_the_log_shows_a_case_that_is_no_healthy_test(case: Case, log: list[dict]) -> None:
    assert flaws_in_log(KILLED, HEALTHY) == []
    assert len(flaws_in_log(case, log)) == 1


@pytest.mark.parametrize(
    ("exit_code", "stored", "log", "result"),
    [
        (0, 0, HEALTHY, PASSED),
        (1, 1, HEALTHY, INVALID),
        (0, 0, [START], BROKEN),
        (0, None, HEALTHY, BROKEN),
        (1, None, HEALTHY, BROKEN),
        (0, 2, HEALTHY, BROKEN),
        (3, 3, HEALTHY, BROKEN),
        (None, 0, HEALTHY, BROKEN),
    ],
)
def test_a_result_needs_the_verdict_and_the_log(tmp_path: Path, exit_code, stored, log, result) -> None:
    (tmp_path / RECORDS).mkdir()
    (tmp_path / LOG).write_text("\n".join(map(json.dumps, log)))
    if stored is not None:
        (tmp_path / RECORDS / "verdict.json").write_text(json.dumps({"exit_code": stored, "summary": ""}))
    assert outcome_in(tmp_path, KILLED, exit_code).result is result


def test_few_cases_may_do_anything_but_pass() -> None:
    assert len(CASES) >= 50
    assert len(EVERYDAY) == 28
    exceptions = {name[:3]: case.allowed for name, case in CASES.items() if case.allowed != (PASSED,)}
    assert exceptions == {"h17": (INVALID,), **dict.fromkeys(["h13", "h25", "h26", "h27"], (PASSED, UNKNOWN))}


def test_every_script_compiles() -> None:
    for name, case in CASES.items():
        compile(scripts.IMPORTS + case.script, name, "exec")


def test_a_clone_without_the_previous_release_is_refused(tmp_path: Path) -> None:
    subprocess.run(["git", "init", "--quiet", tmp_path], check=True)
    with pytest.raises(SystemExit, match="--unshallow"):
        releases.installed(releases.PREVIOUS, "setup-demo", root=tmp_path)
