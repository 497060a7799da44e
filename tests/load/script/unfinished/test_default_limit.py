"""A run without a limit fails if a tenth of a route's requests do. The server's log has the true counts."""

import re
from pathlib import Path
from xml.etree import ElementTree

import pytest

from swarmproof.judge.rechecking.amended import recheck
from swarmproof.records.measurements.latency.loader import LatencyLoader
from tests.load.script.unfinished.server import FAILED, OK, serving
from tests.support.programs import swarmproof
from tests.support.real_runs import real_run

SCRIPT = Path(__file__).with_name("flaky_users.py")
#: By a limit that is added to the run, whether the default holds then.
COVERS = {
    "fail_ratio{task:Journey.pay}": True,
    "fail_ratio{task:Journey}": True,
    "fail_ratio{cart}": True,
    "fail_ratio{task:Journey.look}": False,
    "fail_ratio{shelf}": False,
}


def flaky_run(folder, *options, script=SCRIPT, **way):
    with serving() as server:
        result = real_run(
            folder,
            script,
            *("-H", server.url, *options),
            users=4,
            rate=None,
            until=lambda: server.count(FAILED).total() >= 8,
            **way,
        )
    return server, result


@pytest.mark.further
@pytest.mark.extended(keep=["alone"])
@pytest.mark.parametrize("workers", [0, 2], ids=["alone", "workers"])
def test_failures_fail_the_run_unless_a_limit_covers_them(tmp_path, workers):
    server, result = flaky_run(tmp_path, workers=workers)
    failed, ok = server.count(FAILED).total(), server.count(OK).total()
    row = result.check("thresholds")["evidence"]["default"]
    assert (result.returncode, row["holds"], row["requests"]) == (4, False, ["GET /flaky"])
    assert (failed - 4) / (failed + ok) <= row["measured"] <= failed / (failed + ok - 4)  # each user's last may be cut
    for left, holds in COVERS.items():
        verdict = recheck(result.directory, LatencyLoader(), thresholds=[(left, "< 50%")]).verdict
        (check,) = (check for check in verdict.checks if check.name == "thresholds")
        assert (left, check.evidence["default"]["holds"], verdict.exit_code) == (left, holds, 0 if holds else 4)


@pytest.mark.extended
def test_every_output_and_a_later_check_agree(tmp_path):
    _, result = flaky_run(tmp_path, "--markdown=summary.md")
    path = result.directory.path
    row = result.fields.checks["thresholds"].evidence["default"]
    assert (result.fields.exit_code, row["holds"], result.fields.has_claims) == (4, False, False)
    failed = ElementTree.parse(path / "junit.xml").findall(".//testcase[failure]")
    assert [case.get("name") for case in failed] == [f"threshold {row['limit']}"]
    for page in (tmp_path / "summary.md", path / "report.html"):
        assert "1% (default)" in page.read_text().replace("\\", "")
    assert swarmproof("export", str(path), "-o", "history.jsonl", directory=tmp_path).returncode == 0
    assert [swarmproof("check", name, directory=tmp_path).returncode for name in (str(path), "history.jsonl")] == [4, 4]

    assert swarmproof("mark", "failover", "--run", str(path), "--at", "0", directory=tmp_path).returncode == 0
    marked = recheck(result.directory, LatencyLoader()).verdict
    assert [check for check in marked.checks if check.verdict == "missed"] == []


@pytest.mark.extended
@pytest.mark.parametrize(
    ("way", "option", "code"),
    [
        ("run", "--exit-code-on-error=0", 0),
        ("run", "--exit-code-on-error=1", 4),
        ("run", "--tolerate=failures{GET /flaky}", 0),
    ],
)
def test_what_already_decides_about_failures_still_does(tmp_path, way, option, code):
    _, result = flaky_run(tmp_path, option, command=way)
    assert result.returncode == code
    assert ("default" in result.check("thresholds")["evidence"]) == option.startswith("--tolerate")


@pytest.mark.extended
@pytest.mark.parametrize(
    ("options", "ending", "code", "verdict_code"),
    [
        (["--label=a=b"], "", 1, 4),
        (["--threshold=p95 < 10s"], "", 1, 4),
        (["--threshold=p95 < 1us"], "", 4, 4),
        (["--threshold=p95 < 10s", "--exit-code-on-error=7"], "", 7, 4),
        (["--threshold=p95 < 10s", "--exit-code-on-error=0"], "", 0, 0),
        (["--threshold=p95 < 10s"], "environment.process_exit_code = 0", 0, 4),
        (["--tolerate=failures{GET /flaky}"], "", 1, 0),
    ],
)
def test_under_plain_locust_it_changes_the_verdict_but_not_the_exit_code(tmp_path, options, ending, code, verdict_code):
    script = tmp_path / "locustfile.py"
    listener = f"from locust import events\n@events.test_stop.add_listener\ndef _(environment): {ending or 'pass'}\n"
    script.write_text(SCRIPT.read_text() + listener)
    _, result = flaky_run(tmp_path, *options, script=script, command="locust")
    checked = swarmproof("check", str(result.directory.path), directory=tmp_path)
    assert (result.returncode, checked.returncode) == (code, verdict_code)
    has_note = code != verdict_code and not options[0].startswith("--label")  # that test has no verdict of its own
    assert re.findall(r"Locust exits with (\d+)", checked.stdout) == [str(code)] * has_note
