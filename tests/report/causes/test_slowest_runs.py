"""The examples of the slowest requests agree with the server's log."""

from datetime import datetime

import pytest

from swarmproof.report.reading import read_contents
from swarmproof.report.summary import summary_of
from tests.core.redaction.outputs import files_in, showing
from tests.report.causes.runs import CLIENTS, HERE, logged_run

pytestmark = pytest.mark.slow


def slowest_in(log, *paths):
    return max((entry for entry in log if entry["path"] in paths), key=lambda entry: entry["delay_s"])


@pytest.mark.parametrize(
    ("options", "selector"),
    [
        pytest.param({}, "GET /Fast/item", marks=pytest.mark.further),
        pytest.param({"workers": 2}, "task:Stock.look", marks=pytest.mark.extended),
        pytest.param({"workers": 2, "command": "locust"}, "task:Ours.look", marks=pytest.mark.extended),
    ],
)
def test_the_slowest_request_in_the_log_is_the_example(tmp_path, options, selector):
    result, log = logged_run(tmp_path, "outliers=1", f"--threshold=max{{{selector}}} < 500ms", **options)
    assert result.returncode == 4, result.console
    for path in (f"/{client}/{page}" for client in CLIENTS for page in ("list", "item")):
        first, *others = (one for one in result.fields.slowest if one.name == f"GET {path}")
        truth = slowest_in(log, path)
        assert (first.ids["X-Correlation-Id"], first.status, len(others)) == (truth["id"], "200", 2)
        assert datetime.fromisoformat(first.sent_at).timestamp() == pytest.approx(truth["began"], abs=0.3)
        assert first.server_timing.startswith("db;dur=920, <img")
        assert first.first_byte_ms is None if "Fast" in path else 920 <= first.first_byte_ms <= first.response_ms
    (client,) = (client for client in CLIENTS if client in selector)
    assert slowest_in(log, f"/{client}/item")["id"] in result.console
    assert "the slowest request" in result.fields.next_steps[0]
    assert not showing(files_in(result.directory.path) | {"console": result.console}, "Canary7")


@pytest.mark.extended
def test_the_warm_up_has_no_example_and_a_met_limit_shows_none(tmp_path):
    plan = tmp_path / "plan.toml"
    plan.write_text(f'[load]\nlocustfile = "{HERE.as_posix()}/scenario.py"\nwarm_up = "3s"\n')
    result, log = logged_run(tmp_path, "outliers=1", "--threshold=max < 5s", source=plan)
    began = {entry["id"]: entry["began"] + entry["delay_s"] - log[0]["began"] for entry in log}
    assert min(began[one.ids["X-Correlation-Id"]] for one in result.fields.slowest) > 2.5
    assert not summary_of(read_contents(result.directory)).slowest


@pytest.mark.extended
def test_a_limit_on_a_phase_shows_a_request_of_that_phase(tmp_path):
    fault = {"kind": "command", "target": "failover", "command": "true", "heal": "true", "at": "3s", "for": "1s"}
    plan = {"load": {"locustfile": str(HERE / "scenario.py")}, "fault": [fault]}
    limit = "--threshold=max{class:Ours} after faults < 10ms"
    result, log = logged_run(tmp_path, "outliers=1", limit, "--run-time=9s", source=plan)
    line = summary_of(read_contents(result.directory)).slowest
    (shown,) = (entry for entry in log if entry["id"] in line)
    assert shown["path"].startswith("/Ours/")
    assert shown["began"] + shown["delay_s"] > log[0]["began"] + 3.5
