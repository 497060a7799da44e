"""What a scenario's own code raises is counted wherever it raises, and never green."""

from pathlib import Path
from types import SimpleNamespace

import pytest
from gevent import getcurrent
from locust import User

from swarmproof.judge import judge
from swarmproof.load.script.script_exceptions import on_user_error
from swarmproof.load.tracking.lineage import note_loss
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.run_directory import RUN_JSON
from tests.locustfiles.runs import LocustRun, run_locust
from tests.users.line_server import LineServer

S = 1_000_000_000
SCENARIO = str(Path(__file__).with_name("raising_scenario.py"))


def run(directory: Path, monkeypatch: pytest.MonkeyPatch, raises: str, *options: str) -> LocustRun:
    monkeypatch.setenv("RAISES", raises)
    with LineServer() as server:
        host = f"tcp://127.0.0.1:{server.port}"
        return run_locust(
            SCENARIO, directory, "--host", host, *options, users=2, seconds=3 if "--processes" in options else 2
        )


@pytest.mark.extended
@pytest.mark.parametrize(
    ("place", "options"),
    [
        pytest.param("task", ("--processes", "2"), marks=pytest.mark.extended),
        ("check", ("--engine",)),
        pytest.param("encode", ("--engine",), marks=pytest.mark.extended),
        pytest.param("receive_data", (), marks=pytest.mark.extended),
        pytest.param("receive_data", ("--engine",), marks=pytest.mark.extended),
        pytest.param("__init__", (), marks=pytest.mark.extended),
        pytest.param("on_start", (), marks=pytest.mark.extended),
        pytest.param("on_stop", (), marks=pytest.mark.extended),
        pytest.param("assert in encode", (), marks=pytest.mark.extended),  # it says nothing of the server
    ],
)
def test_an_exception_of_the_users_code_makes_the_run_unknown_and_is_named(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, place: str, options: tuple[str, ...]
) -> None:
    result = run(tmp_path, monkeypatch, place, *options)
    verdict = judge(result.run)
    check = verdict.check("user code")
    assert (verdict.exit_code, check.verdict) == (2, "unknown"), verdict.to_json()
    error, text = ("AssertionError", "not what") if "assert" in place else ("KeyboardError", f"in {place}")
    assert f"{error}: {text}" in check.reason
    assert "raising_scenario.py:" in check.reason
    told = result.run.read_json(RUN_JSON)["load"]["user_errors"]
    assert sum(place["count"] for place in told) == check.evidence["exceptions"] > 0
    assert result.exit_code == 1, "plain Locust says so as well"


@pytest.mark.extended
@pytest.mark.parametrize(
    ("place", "options"),
    [
        ("task", ()),
        pytest.param("check", (), marks=pytest.mark.extended),
        pytest.param("check", ("--engine",), marks=pytest.mark.extended),
    ],
)
def test_an_assert_that_fails_is_the_users_own_check_of_the_server(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, place: str, options: tuple[str, ...]
) -> None:
    result = run(tmp_path, monkeypatch, f"assert in {place}", *options)
    verdict = judge(result.run)
    assert (verdict.exit_code, verdict.check("user code").verdict) == (1, "invalid"), verdict.to_json()
    assert verdict.counterexample is not None
    assert "raising_scenario.py:" in verdict.counterexample["sentence"]
    assert verdict.counterexample["sentence"].endswith(": not what was asked for")


@pytest.mark.extended
def test_the_master_reports_an_exception_of_a_worker_that_stops_slowly(tmp_path: Path) -> None:
    script = tmp_path / "late.py"
    script.write_text(
        "import gevent, locust, pathlib, swarmproof.load.process.always_record\n"
        "class Late(locust.User):\n"
        "    tasks = [lambda self: gevent.sleep(0.1)]\n"
        "    def on_stop(self):\n"
        "        gevent.sleep(1.5)\n"
        "        self.environment.events.user_error.fire(user_instance=self, exception=ValueError('late'), tb=None)\n"
        "@locust.events.init.add_listener\n"
        "def watch(environment, **_):\n"
        "    def write(**_):\n"
        "        counts = [one['count'] for one in environment.runner.exceptions.values()]\n"
        "        pathlib.Path(__file__).with_name('counts').write_text(str(counts))\n"
        "    if isinstance(environment.runner, locust.runners.MasterRunner):\n"
        "        environment.events.quit.add_listener(write)\n"
    )
    result = run_locust(str(script), tmp_path, "--processes", "2", users=2, seconds=3)
    assert judge(result.run).check("user code").evidence["exceptions"] == 2, result.log
    assert (tmp_path / "counts").read_text() == "[2]", "Locust's list of exceptions has them too"


@pytest.mark.extended
def test_where_nothing_is_raised_nothing_is_said(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    verdict = judge(run(tmp_path, monkeypatch, "nowhere").run)
    assert verdict.exit_code == 0, verdict.to_json()
    assert "user code" not in {check.name for check in verdict.checks}


class Someone(User):
    """A user of ours, as far as it matters here: `ready_ns` is when its last request had ended."""

    def __init__(self, ready_ns: int) -> None:
        self.pace = SimpleNamespace(ready_ns=ready_ns)


@pytest.mark.parametrize(("ready_ns", "follows"), [(5 * S, True), (7 * S - 1, True), (7 * S + 1, False)])
def test_an_exception_follows_from_a_failed_request_unless_one_has_succeeded_since(
    ready_ns: int, follows: bool
) -> None:
    recorder.evidence.take()
    note_loss(getcurrent(), 7 * S)
    try:
        on_user_error(Someone(ready_ns), AttributeError("None has no payload"), None)
        (raised,) = recorder.evidence.raised.values()
        assert raised.after_loss == ({7: 1} if follows else {})
    finally:
        note_loss(getcurrent(), None)
        recorder.evidence.take()
