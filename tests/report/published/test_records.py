"""The files for CI copy no recorded sentence, whichever release recorded it."""

import json
import secrets
import stat
import subprocess
import uuid

import pytest

from swarmproof.core.redaction.urls import without_path_tokens
from swarmproof.judge.answers import Value
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report import render_report
from swarmproof.report.comparison.gate import read_change
from swarmproof.report.comparison.outputs.markdown import comparison_markdown, trend_markdown
from swarmproof.report.comparison.result.of_pair import result_of_pair
from swarmproof.report.comparison.result.of_trend import result_of_trend
from swarmproof.report.conclusion import judge_and_publish
from swarmproof.report.junit import render_junit
from swarmproof.report.markdown import run_markdown, write_markdown
from swarmproof.report.published.error_kinds import OTHER_ERROR, error_kind
from swarmproof.report.reading import read_contents
from swarmproof.report.text.printer import Printer
from swarmproof.report.topics.clients import clients_text
from tests.report import made
from tests.stored.releases import DATA, FIRST, Release
from tests.support.components import require

CANARY = "erika 4111"
#: The keys of verdict.json and run.json whose texts may quote a reply.
PROSE = {"summary", "reason", "brief", "sentence", "text", "details", "next_step", "subject", "error", "message"}
PROSE |= {"aborted", "not_checked", "harness_problems", "explained_by"}


def with_canaries(value, key=""):
    if isinstance(value, dict):
        return {name: with_canaries(item, name) for name, item in value.items()}
    if isinstance(value, list):
        return [with_canaries(item, key) for item in value]
    return f"{value} {CANARY}" if isinstance(value, str) and value and key in PROSE else value


def console_after_publishing(run):
    """Put a canary into each sentence of a run, check its files for CI, and return its console."""
    for name in ("verdict.json", "run.json"):
        run.write_json(name, with_canaries(run.read_json(name)))
    contents = read_contents(run)
    compared = result_of_pair(contents, contents, [read_change("fail_ratio > +1%"), read_change("rate < -5%")])
    trend = trend_markdown(result_of_trend([contents, contents]))
    files = run_markdown(contents), render_junit(contents), comparison_markdown(compared), trend
    assert [text for text in files if "erika" in text] == []
    assert contents.result.headline in files[0]
    return render_report(run)


@pytest.mark.parametrize("make", [made.invalid_run, made.broken_replies_run, made.without_effect_run])
def test_no_sentence_of_a_verdict_is_published(tmp_path, make):
    assert CANARY in console_after_publishing(make(tmp_path))


def test_a_dropped_connection_is_published_with_its_code_but_not_the_servers_reason(tmp_path):
    contents = read_contents(made.broken_replies_run(tmp_path))
    drops = [[4403, f"{CANARY} is banned", 1, 2], [4403, "erika left", 1, 1], [None, f"error: {CANARY}", 1, 1]]
    account = contents.latency.evidence.load.classes["Listener"] = ClassAccount()
    account.connections.add({"opened": {0: 5}, "drops": drops}, 0)
    contents.latency.evidence.roles["ws news"] = Role.PUSH
    assert CANARY in clients_text(contents, Value.YES)
    assert "erika" not in run_markdown(contents) + render_junit(contents)
    assert "4 dropped (3 × code 4403)" in run_markdown(contents)


@pytest.mark.extended(keep=[FIRST.commit])
@pytest.mark.parametrize("commit", sorted(path.name for path in DATA.iterdir()))
def test_no_sentence_of_an_earlier_release_is_published(tmp_path, commit):
    Release(commit, "", "").unpack(tmp_path)
    runs = [path.parent for path in tmp_path.glob("*/verdict.json") if json.loads(path.read_text()).get("checks")]
    assert CANARY in "".join(console_after_publishing(RunDirectory.open(path)) for path in runs)


@pytest.mark.parametrize(
    ("text", "kind"),
    [
        ("HTTPError('409 Client Error: Conflict for url: /a')", "status 409"),
        ("LocustBadStatusCode(code=503)", "status 503"),
        ("BadStatusCode('http://a/b', code=500)", "status 500"),
        ("status 429 Too Many Requests", "status 429"),
        ("wrong status: status 200 instead of 201", "status 200"),
        (f"status NOT_FOUND: {CANARY}", "status NOT_FOUND"),
        (f"error -32602: {CANARY}", "error -32602"),
        (f"error 41111: {CANARY}", "error reply"),
        (f"payload mismatch: {CANARY}", "payload mismatch"),
        ("ConnectionRefusedError(111, 'Connection refused')", "ConnectionRefusedError"),
        ("ErikaError('a')", OTHER_ERROR),
        ("status 4111", OTHER_ERROR),
        ("status 999", OTHER_ERROR),
        (CANARY, OTHER_ERROR),
    ],
)
def test_the_kind_of_an_error_is_one_of_our_words(text, kind):
    assert error_kind(text) == kind


@pytest.mark.parametrize(
    "token",
    ["Qm83KxPz71LwRt45-Hv52NcY_b90JsDf", secrets.token_hex(32), uuid.uuid4(), "12345678-1234-4234-8234-123456789012"],
    ids=["base64", "hex", "uuid", "digits"],
)
def test_a_token_in_a_path_is_hidden(token):
    assert without_path_tokens(f"GET /invite/{token}/accept?t={token}") == "GET /invite/***/accept?t=***"


@pytest.mark.parametrize("name", ["GET /api/v2/orders/12345?q=shoes", "POST /createPayment", "jsonrpc getV2UserData"])
def test_an_ordinary_name_stays(name):
    assert without_path_tokens(name) == name


@pytest.mark.parametrize(("name", "expected"), [("steps.md", "old\n\nnew\n"), ("other.md", "new\n")])
def test_only_the_step_summary_is_appended_to(tmp_path, monkeypatch, name, expected):
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", str(tmp_path / "steps.md"))
    (tmp_path / name).write_text("old")
    write_markdown(tmp_path / name, "new\n")
    assert (tmp_path / name).read_text() == expected


def test_the_step_summary_gets_one_result_if_a_report_cannot_be_written(tmp_path, monkeypatch):
    run, steps = made.broken_replies_run(tmp_path), tmp_path / "steps.md"
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", str(steps))
    run.file("report.html").mkdir()
    result = judge_and_publish(run, Printer(quiet=True), (), markdown=steps).result
    assert result.harness_problems
    assert steps.read_text().count("\nverdict ") == 1
    assert "harness error" in steps.read_text()


def test_git_ignores_only_a_folder_of_runs_that_we_create(tmp_path):
    require("git")
    subprocess.run(["git", "init", "-q", tmp_path], check=True)
    (tmp_path / "existing").mkdir()
    (tmp_path / "own").mkdir()
    (tmp_path / "own/.gitignore").write_text("*.log\n")
    for name in ("deep/runs", "existing", "own"):
        RunDirectory.create(tmp_path / name, "a").write_json("run.json", {})
    status = subprocess.run(["git", "status", "-s"], cwd=tmp_path, check=True, capture_output=True, text=True).stdout
    assert status.split() == ["??", "existing/", "??", "own/"]
    assert not (tmp_path / "existing/.gitignore").exists()
    assert (tmp_path / "own/.gitignore").read_text() == "*.log\n"
    assert len({stat.S_IMODE((tmp_path / name).stat().st_mode) for name in ("deep/runs", "existing")}) == 1
