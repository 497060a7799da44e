"""The figures of a run's row, the disk limit, and the three forms of the table."""

import json
import os
from types import SimpleNamespace

import pytest

from swarmproof.core.redaction import remember_secret
from swarmproof.judge.verdict import NOTHING_CLAIMED
from swarmproof.supervisor.api.result import CheckResult
from swarmproof.supervisor.search.disk_limit import DiskLimit
from swarmproof.supervisor.search.repeat import summary_of
from swarmproof.supervisor.search.summary import write_summary
from swarmproof.supervisor.search.trial import SeriesTrial, worst_of
from tests.support.browser import chromium, too_faint

VERDICTS = {0: "valid", 1: "invalid", 2: "unknown", 3: "unknown", 4: "valid"}


def trial_in(folder, number, code, reason="", checks=(), *, observations=()):
    result = SimpleNamespace(
        exit_code=code,
        verdict=VERDICTS[code],
        reason=reason,
        has_claims=reason != NOTHING_CLAIMED,
        checks=dict(enumerate(checks)),
        outages=(),
        total=SimpleNamespace(failed=0, unknown=0),
    )
    result.observations = observations
    trial = SeriesTrial(number, f"seed {number}", number, folder / f"{number:03}-run", result)
    (trial.directory / "nodes/n1/data").mkdir(parents=True)
    (trial.directory / "nodes/n1/data/file").write_bytes(os.urandom(100_000))
    (trial.directory / "nodes/n1/log").write_text("log")
    (trial.directory / "report.html").write_bytes(os.urandom(100_000))
    return trial


def check(verdict, **evidence):
    return CheckResult("check", verdict, "", evidence)


@pytest.mark.parametrize(
    ("checks", "lost", "duplicated"),
    [
        ([], None, None),
        ([check("valid", lost_writes=0, duplicated_writes=0)], 0, 0),
        ([check("unknown", acknowledged_writes=9)], None, None),
        ([check("valid", lost_writes=0), check("unknown", acknowledged_writes=9)], None, None),
        ([check("invalid", lost_writes=3), check("unknown", acknowledged_writes=9)], 3, None),
        ([check("valid", lost_writes=0, duplicated_writes=0, shows_duplicates=False)], 0, None),
    ],
)
def test_zero_is_shown_only_if_it_was_checked(tmp_path, checks, lost, duplicated):
    trial = trial_in(tmp_path, 1, 0, checks=checks)
    assert (trial.writes("lost"), trial.writes("duplicated")) == (lost, duplicated)


@pytest.mark.parametrize(
    ("codes", "wanted", "exit_code"),
    [([0, 0], 2, 0), ([0, 2], 2, 2), ([4, 2], 2, 2), ([0, 4], 2, 4), ([3, 1, 2], 3, 1), ([0], 2, 2), ([], 2, 2)],
)
def test_only_valid_runs_pass(tmp_path, codes, wanted, exit_code):
    summary = summary_of("plan", [trial_in(tmp_path, number, code) for number, code in enumerate(codes)], wanted)
    assert (summary.exit_code, summary.data["outcomes"]["valid"]["count"]) == (exit_code, codes.count(0))


@pytest.mark.parametrize(("effect", "colour"), [("noted", "unknown"), ("explained", "valid")])
@pytest.mark.parametrize("reason", ["", NOTHING_CLAIMED])
def test_a_series_keeps_the_reservations_of_its_runs(tmp_path, effect, colour, reason):
    seen = [{"effect": effect, "sentence": "5 of 9 requests failed"}]
    trials = [trial_in(tmp_path, 1, 0, reason), trial_in(tmp_path, 2, 0, reason, observations=seen)]
    summary, is_noted = summary_of("plan", trials, 2), effect == "noted"
    assert (summary.exit_code, summary.colour, [row.colour for row in summary.rows]) == (0, colour, ["valid", colour])
    assert (seen[0]["sentence"] in summary.lead, NOTHING_CLAIMED in summary.lead) == (is_noted, bool(reason))
    assert len(trials[1].to_json()["reservations"]) == is_noted
    assert worst_of(trials) is trials[is_noted]


@pytest.mark.parametrize(
    ("limit", "with_data", "kept"),
    [(10**6, [0, 1, 2, 3], [0, 1, 2, 3]), (650_000, [1, 3], [0, 1, 2, 3]), (250_000, [], [1, 3]), (1, [], [1])],
)
def test_the_disk_limit_removes_data_before_runs_and_keeps_the_worst(tmp_path, limit, with_data, kept):
    trials = [trial_in(tmp_path, number, code) for number, code in enumerate([0, 1, 2, 1])]
    DiskLimit(limit).apply(trials)
    assert [one.number for one in trials if (one.directory / "nodes/n1/data").exists()] == with_data
    assert [one.number for one in trials if one.link and (one.directory / "nodes/n1/log").exists()] == kept


def test_the_disk_limit_keeps_the_verdicts_of_the_runs_that_it_removes(tmp_path):
    removed, worst = trial_in(tmp_path, 1, 0), trial_in(tmp_path, 2, 1)
    for trial in (removed, worst):
        (trial.directory / "verdict.json").write_text(str(trial.number))
    DiskLimit(1).apply([removed, worst])
    verdicts = {path.parent: path.read_text() for path in tmp_path.rglob("verdict.json")}
    assert verdicts == {tmp_path / "earlier" / removed.directory.name: "1", worst.directory: "2"}


def test_the_disk_limit_does_not_follow_links(tmp_path):
    (tmp_path / "own").mkdir()
    (tmp_path / "own/file").write_text("precious")
    trial = trial_in(tmp_path, 1, 0)
    worse = trial_in(tmp_path, 2, 2)
    (trial.directory / "nodes/n1/own").symlink_to(tmp_path / "own")
    DiskLimit(1).apply([trial, worse])
    assert (trial.link, (tmp_path / "own/file").read_text()) == (None, "precious")


@pytest.mark.extended
def test_text_stays_text_and_secrets_stay_out(tmp_path):
    remember_secret("hunter2-hunter2")
    text = "<script>window.ran = 1</script> | `x` @someone hunter2-hunter2"
    trials = [trial_in(tmp_path, 1, 1, text), trial_in(tmp_path, 2, 0)]
    summary = summary_of(text, trials, 2)
    summary.data["runs"] = [trial.to_json() for trial in trials]
    assert list(write_summary(summary, tmp_path, None)) == []
    files = {path.suffix: path.read_text() for path in tmp_path.glob("summary.*")}
    assert [suffix for suffix, content in files.items() if "hunter2" in content] == []
    assert json.loads(files[".json"])["runs"][0]["reason"].startswith("<script>")
    assert "<script>" not in files[".md"].partition("```")[0]
    assert "[001](001-run/report.html)" in files[".md"]
    with chromium(tmp_path / "profile") as browser:
        page = browser.page()
        page.goto((tmp_path / "summary.html").as_uri())
        assert (page.evaluate("window.ran"), too_faint(page), browser.complaints) == (None, [], [])
        assert page.locator("#runs a").first.get_attribute("href") == "001-run/report.html"


@pytest.mark.parametrize("code", [0, 4])
def test_one_run_without_thresholds_does_not_mean_that_nothing_was_claimed(tmp_path, code):
    trials = [trial_in(tmp_path, 1, 0, NOTHING_CLAIMED), trial_in(tmp_path, 2, code, "2 thresholds")]
    assert NOTHING_CLAIMED not in summary_of("plan", trials[1:], 1).qualified_by(trials).lead
