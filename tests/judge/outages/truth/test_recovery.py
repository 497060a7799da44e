"""Real runs with a limit on `recovery`, against a server that logs when it failed or hung."""

import os
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from swarmproof import run_plan
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.reading import read_contents
from swarmproof.report.summary import summary_of
from tests.judge.outages.truth.outage_server import DROPS, FAILS, HANGS, Server, Trouble, serving

pytestmark = pytest.mark.slow
extended = pytest.mark.extended

SCENARIO = os.fspath(Path(__file__).with_name("outage_scenario.py"))
USERS = 4


class Outcome(NamedTuple):
    server: Server
    #: The verdict of the check `thresholds`, and the time that it measured.
    verdict: str
    recovery_s: float | None
    #: The observations as (kind, subject).
    observed: set[tuple[str, str]]
    result: Any

    @property
    def outcomes(self):
        """Whether the limit on recovery holds, and whether the default limit does."""
        evidence = self.result.checks["thresholds"].evidence
        return evidence["results"][0]["holds"], evidence["default"]["holds"]


def run(
    folder: Path, script: str, trouble: Trouble, client: str = "Requests", seconds: int = 6, **plan: Any
) -> Outcome:
    with serving(trouble) as server:
        load = {"locustfile": SCENARIO, "host": server.url, "users": USERS, "spawn_rate": 100, "run_time": seconds}
        load["env"] = {"SCRIPT": script, "CLIENT": client}
        result = run_plan({"load": load, "thresholds": {"recovery": "< 2s"}} | plan, out=folder)
    check = result.checks["thresholds"]
    observed = {(one["kind"], one["subject"]) for one in result.observations}
    return Outcome(server, check.verdict, check.evidence["results"][0]["measured"], observed, result)


@pytest.mark.parametrize(
    ("script", "trouble"),
    [
        pytest.param("steady", Trouble(HANGS, USERS, 3), id="hang after the first responses"),
        pytest.param("steady", Trouble(HANGS, 0, 4), id="hang from the start", marks=extended),
        pytest.param("steady", Trouble(FAILS, 0, 4), id="failures from the start", marks=extended),
        pytest.param("slugs", Trouble(FAILS, 80, 3), id="failures of rare names", marks=extended),
        pytest.param("slugs", Trouble(HANGS, 80, 3), id="hang of rare names", marks=extended),
    ],
)
def test_recovery_is_as_long_as_the_server_misbehaved(tmp_path: Path, script: str, trouble: Trouble) -> None:
    found = run(tmp_path, script, trouble, seconds=6 if trouble.after_requests == USERS else 8)
    assert found.server.count(trouble.how) >= USERS
    assert found.verdict == "missed", found.result.output
    assert trouble.for_s - 0.2 <= (found.recovery_s or 0) <= trouble.for_s + 1
    assert "outage" in dict(found.observed)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("script", "client"),
    [
        ("stops_in_block", "Requests"),
        pytest.param("stops", "Fast", marks=extended),
        pytest.param("stops_in_block", "Ours", marks=extended),
    ],
)
def test_recovery_is_unknown_if_the_users_stop_on_an_error(tmp_path: Path, script: str, client: str) -> None:
    found = run(tmp_path, script, Trouble(FAILS, 20), client, seconds=4)
    assert found.server.count(FAILS) == USERS
    assert found.outcomes == (None, False), found.result.output
    (row,) = [
        row for row in summary_of(read_contents(RunDirectory(found.result.directory))).rows if row.label == "limits"
    ]
    assert row.text.count(found.result.checks["thresholds"].evidence["results"][0]["text"]) == 1
    assert ("failed requests", "") in found.observed


@extended
@pytest.mark.parametrize("client", ["Requests", "Fast", "Ours"])
def test_a_success_without_a_response_shows_no_liveness(tmp_path: Path, client: str) -> None:
    found = run(tmp_path, "accepts_all", Trouble(DROPS, 40), client, seconds=5)
    replies = found.result.checks["protocol"].evidence
    assert replies["replies_checked"] + replies["accepted_by_others"] == found.server.count("")
    assert (found.verdict, found.result.checks["liveness"].verdict) == ("missed", "unknown"), found.result.output


@extended
def test_an_outage_is_seen_although_the_script_handles_its_errors(tmp_path: Path) -> None:
    found = run(tmp_path, "hides_errors", Trouble(FAILS, 120, 4), seconds=9)
    assert found.server.count(FAILS)
    assert (found.verdict, ("outage", "GET /") in found.observed) == ("missed", True), found.result.output


@pytest.mark.extended
@pytest.mark.parametrize(
    ("script", "client", "seconds"),
    [
        ("phases", "Requests", 8),
        pytest.param("phases", "Ours", 8, marks=extended),
        pytest.param("waits_between_phases", "Ours", 8, marks=extended),
        pytest.param("waits_between_phases", "Fast", 8, marks=extended),
        pytest.param("slugs", "Requests", 5, marks=extended),
        pytest.param("stops", "Requests", 4, marks=extended),
        pytest.param("streams", "Ours", 4, marks=extended),
        pytest.param("streams", "Requests", 4, marks=extended),
        pytest.param("measures_stream", "Requests", 4, marks=extended),
    ],
)
def test_a_healthy_server_keeps_the_limit(tmp_path: Path, script: str, client: str, seconds: int) -> None:
    found = run(tmp_path, script, Trouble(), client, seconds)
    assert found.server.count("") == len(found.server.log) > 0
    assert (found.verdict, found.recovery_s) == ("valid", 0), found.result.output
    assert found.observed <= ({("early end", "")} if script == "stops" else set())


@pytest.mark.extended
def test_requests_that_the_server_holds_are_unanswered(tmp_path: Path) -> None:
    path = "/other"
    found = run(tmp_path, "one_goes_astray", Trouble(HANGS, path=path), seconds=7)
    assert {entry.path for entry in found.server.log if entry.how} == {path}
    assert (found.verdict, found.observed) == ("unknown", {("unanswered requests", f"GET {path}")}), found.result.output


@extended
@pytest.mark.parametrize("has_fault", [False, True])
def test_a_name_that_never_works_is_reported(tmp_path: Path, has_fault: bool) -> None:
    faults = [{"kind": "command", "command": "true", "heal": "true", "at": 1, "for": 0.5}] * has_fault
    found = run(tmp_path, "two_pages", Trouble(FAILS, path="/other"), seconds=7 if has_fault else 3, fault=faults)
    assert {entry.path for entry in found.server.log if entry.how} == {"/other"}
    assert (found.outcomes[0], found.result.exit_code != 0) == (None, True), found.result.output
    assert ("request never worked", "GET /other") in found.observed
