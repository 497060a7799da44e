"""Real runs with many ledgers: every verdict and count against the application's log."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.support.truth.expected import EXIT_CODES, check_named
from tests.support.truth.harness import DEADLINE_S
from tests.workloads.ledger.truth import live
from tests.workloads.ledger.truth.cases import (
    CASES,
    CLIENTS,
    INVALID,
    INVARIANTS,
    UNKNOWN,
    VALID,
    chosen,
    with_verdicts,
)
from tests.workloads.ledger.truth.live import LedgerRun, Outcome
from tests.workloads.ledger.truth.truth import Truth

#: No request fails in these, so Locust's own exit code would be 0.
FEW = (*(f"{client}-healthy" for client in CLIENTS), "rows match receipts")
#: The ledgers and invariants of a run, and its verdict.
SELECTIONS = {
    "few": (FEW, VALID),
    "one-loss": ((*FEW, "fast-loses"), INVALID),
    "rolled-back": ((*FEW, "rolled-back"), INVALID),
    "unreadable": ((*FEW, *with_verdicts(UNKNOWN)), UNKNOWN),
    "healthy": (with_verdicts(VALID), VALID),
    "all": (with_verdicts(VALID, INVALID), INVALID),
}
SAMPLE = [(live.PLAN, "all"), (live.HEADLESS, "few")]
EXTENDED = [
    (live.PLAN, "unreadable"),
    (live.ENDS_UNHEALED, "rolled-back"),
    (live.WORKERS, "healthy"),
    *((way, "one-loss") for way in (live.HEADLESS, live.PROCESSES, live.LOCUST_WEB, live.WEB)),
    (live.MASTER, "all"),
]


@pytest.mark.further
@pytest.mark.parametrize(
    ("way", "selection"), [*SAMPLE, *(pytest.param(*run, marks=pytest.mark.extended) for run in EXTENDED)]
)
def test_ledgers_agree_with_the_log(tmp_path: Path, way: str, selection: str) -> None:
    names, overall = SELECTIONS[selection]
    with LedgerRun(way, names, tmp_path) as run:
        outcome = run.outcome(must_recover=overall == VALID and way in live.WITH_PLAN)
    verdict = outcome.verdict
    wrong = [line for name in chosen(names) for line in differences(outcome, name)]
    for name, (expected, _) in INVARIANTS.items():
        if name in names and (check := check_named(verdict, f"invariant {name}"))["verdict"] != expected:
            wrong.append(check["reason"])
    assert not wrong, "\n".join(wrong)

    assert verdict["verdict"] == overall, verdict["summary"]
    assert outcome.exit_code == EXIT_CODES[verdict["verdict"]]
    if way in live.WITH_PLAN and selection == "all":
        assert_limits_are_stated(verdict)
    if (way, selection) in EXTENDED:
        assert_check_repeats(outcome)


@pytest.mark.extended
def test_intact_ledgers_and_good_reads_do_not_hide_failing_writes(tmp_path: Path) -> None:
    with LedgerRun(live.ENDS_READ_ONLY, FEW, tmp_path) as run:
        outcome = run.outcome()
    assert [line for name in chosen(FEW) for line in differences(outcome, name)] == []
    requests = check_named(outcome.verdict, "liveness")["evidence"]["requests"]
    recovered = {one["name"]: one["recovered"] for one in requests}
    assert (recovered["GET shop"], recovered["POST shop"], outcome.verdict["verdict"]) == (True, False, INVALID)


@pytest.mark.extended
@pytest.mark.parametrize(("selection", "overall"), [("few", UNKNOWN), ("all", INVALID)])
def test_a_killed_worker_neither_invents_nor_hides_violations(tmp_path: Path, selection: str, overall: str) -> None:
    names, _ = SELECTIONS[selection]
    with LedgerRun(live.KILLED_WORKER, names, tmp_path) as run:
        outcome = run.outcome()
    for name in chosen(names):
        truth, check = Truth(outcome.log, name), check_named(outcome.verdict, f"ledger {name}")
        assert check["verdict"] in (truth.verdict, UNKNOWN), check["reason"]
        assert {*check["evidence"].get("lost_refs", ())} <= truth.lost, name
        assert {*check["evidence"].get("duplicated_refs", ())} <= truth.duplicated, name
    assert outcome.verdict["verdict"] == overall


def differences(outcome: Outcome, name: str) -> list[str]:
    case, truth = CASES[name], Truth(outcome.log, name)
    assert truth.verdict == (VALID if case.verdict == UNKNOWN else case.verdict), f"{name} did not behave as specified"
    expected: dict[str, Any] = {"verdict": case.verdict, "lost": None, "duplicated": None}
    if not case.follows:
        expected |= {kind: len(getattr(truth, kind)) for kind in ("acknowledged", "refused", "indeterminate")}
        expected["retries"] = len(truth.retried)
    if case.verdict != UNKNOWN:
        expected |= {
            # A write without a reply has no id to be found by.
            "found": len(truth.found & truth.acknowledged if case.writer == "assign" else truth.found),
            "lost": len(truth.lost),
            "lost_refs": truth.lost,
            "duplicated": len(truth.duplicated),
            "duplicated_refs": truth.duplicated,
            "refused_present_refs": truth.refused & truth.found,
        }
    if case.client == "socket":  # its attempts cannot be observed
        del expected["retries"]
    check = check_named(outcome.verdict, f"ledger {name}")
    reported = {key: {*value} if key.endswith("_refs") else value for key, value in check["evidence"].items()}
    reported["verdict"] = check["verdict"]
    wrong = [f"{key} is {reported.get(key)}, not {true}" for key, true in expected.items() if reported.get(key) != true]
    return [f"{check['reason']} ({'; '.join(wrong)})"] if wrong else []


def assert_limits_are_stated(verdict: dict[str, Any]) -> None:
    def omissions(name: str) -> int:
        return sum(f"duplicates in {name}" in line for line in verdict["not_checked"])

    assert omissions("http-retry-idempotent") == 0
    assert omissions("http-healthy") == 1  # nothing was retried
    for name in ("set-healthy", "exists-healthy", "ids-healthy", "job-late"):
        assert omissions(name) == 2, name
    evidence = check_named(verdict, "ledger job-late")["evidence"]
    assert evidence["watched_s"] >= CASES["job-late"].within
    assert len(evidence["at_risk"]) == 1


def assert_check_repeats(outcome: Outcome) -> None:
    """The application has stopped by now."""
    (outcome.run / "verdict.json").unlink()
    command = [sys.executable, "-m", "swarmproof", "check", str(outcome.run)]
    code = subprocess.run(command, capture_output=True, timeout=DEADLINE_S, check=False).returncode
    assert code == EXIT_CODES[outcome.verdict["verdict"]]
    again = json.loads((outcome.run / "verdict.json").read_text())
    for check in outcome.verdict["checks"]:
        if check["name"].startswith(("ledger ", "invariant ")):
            repeated = check_named(again, check["name"])
            assert (repeated["verdict"], repeated["evidence"]) == (check["verdict"], check["evidence"])
