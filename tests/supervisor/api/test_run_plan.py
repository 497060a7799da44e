"""`run_plan` as a user's program or test suite calls it."""

import csv
import json
import os
import secrets
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from swarmproof import OverrideError, PlanError, RunError, RunTimeout, run_plan
from swarmproof.supervisor.api.options import RunOptions, check_options, command_line
from tests.support.leftovers import MARK, await_nothing_left, processes_with
from tests.support.processes import wait_until
from tests.support.programs import swarmproof

ECHO = {"target": [{"kind": "envelope"}], "load": {"locustfile": "envelope", "users": 2}}


def test_the_result_agrees_with_the_stored_run(tmp_path, capfd) -> None:
    mark = secrets.token_hex(8)
    before = (
        dict(os.environ),
        [signal.getsignal(one) for one in signal.Signals],
        sorted(sys.modules.keys() & {"locust"}),
    )
    result = run_plan(
        ECHO,
        users=3,
        run_time=4,
        rate=50,
        options={"depth": 2},
        faults=["pause envelope @1s for 1.5s"],
        thresholds=["max < 100ms"],
        out=tmp_path,
        env={MARK: mark},
    )
    after = dict(os.environ), [signal.getsignal(one) for one in signal.Signals], sorted(sys.modules.keys() & {"locust"})
    assert (after, capfd.readouterr(), processes_with(mark)) == (before, ("", ""), [])
    facts, verdict = (json.loads((result.directory / name).read_text()) for name in ("run.json", "verdict.json"))
    assert (facts["plan"]["load"]["users"], facts["plan"]["load"]["options"]) == (3, {"depth": "2"})
    assert (result.verdict, result.exit_code) == (verdict["verdict"], facts["exit"])
    assert result.ok is bool(result) is False
    assert (result.checks["protocol"].verdict, result.checks["thresholds"].verdict) == ("valid", "missed")
    assert 300 < result.percentiles.max_ms < 60_000
    assert result.total.count == result.requests["envelope echo"].count > 0
    (row,) = csv.DictReader((result.directory / "outages.csv").read_text().splitlines())
    assert [(one.kind, one.healed_after_s) for one in result.outages] == [("pause", float(row["healed_after_s"]))]
    assert result.report.is_file()


USERS_TEST = """
import pathlib, signal, subprocess
import gevent, gevent.monkey, locust
from swarmproof import run_plan

def test_it():
    assert gevent.monkey.is_module_patched("subprocess")
    own = subprocess.Popen(["sh", "-c", "read line; exit 7"], stdin=subprocess.PIPE)
    common = dict(users=1, run_time="1s", rate=20, out="x" * 200)
    in_native_thread = gevent.get_hub().threadpool.spawn(run_plan, "envelope", **common)
    result = run_plan("envelope", thresholds=["p50 < 1us"], **common)
    healthy = in_native_thread.get()
    assert healthy.directory != result.directory
    assert healthy.ok
    own.communicate(b"")
    assert own.returncode == 7
    pathlib.Path("expected").write_text(f"{result.reason}\\n{result.report}")
    assert result.ok
"""


def run_users_pytest(folder, source, *options):
    (folder / "test_user.py").write_text(source)
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("CI", "LOCUST", "PYTEST"))}
    command = [sys.executable, "-m", "pytest", *options]
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)


@pytest.mark.extended
def test_a_monkey_patched_pytest_shows_the_reason_and_the_whole_path(tmp_path) -> None:
    done = run_users_pytest(tmp_path, USERS_TEST)
    assert (tmp_path / "expected").exists(), done.stdout + done.stderr
    reason, report = (tmp_path / "expected").read_text().splitlines()
    assert reason
    assert Path(report).is_file()
    assert any(reason in line and report in line for line in done.stdout.splitlines() if line.startswith("E"))


TEST_WITH_FIXTURE = """
import pytest, swarmproof

@pytest.fixture
def result():
    return swarmproof.run_plan("envelope", users=1, run_time="1s", rate=20, thresholds=["p50 < 1us"])

def test_it(result):
    assert result.ok
"""


@pytest.mark.extended
def test_a_worker_of_xdist_reports_a_failed_test_that_has_a_result_as_its_argument(tmp_path) -> None:
    done = run_users_pytest(tmp_path, TEST_WITH_FIXTURE, "-n", "1")
    assert (done.returncode, "result = <RunResult" in done.stdout) == (pytest.ExitCode.TESTS_FAILED, True), done.stdout


@pytest.mark.extended
@pytest.mark.parametrize("number", [pytest.param(signal.SIGINT, marks=pytest.mark.extended), signal.SIGKILL])
def test_nothing_outlives_the_caller(tmp_path, number) -> None:
    mark = secrets.token_hex(8)
    script = (
        "import signal, swarmproof; signal.signal(signal.SIGINT, signal.default_int_handler);"
        "swarmproof.run_plan('envelope', users=1, rate=5, run_time=200, faults=['pause envelope @0s for 100s'])"
    )
    faults = tmp_path / "runs/latest/faults.jsonl"
    environment = os.environ | {MARK: mark}
    with subprocess.Popen([sys.executable, "-c", script], cwd=tmp_path, env=environment, process_group=0) as caller:
        try:
            wait_until(lambda: faults.exists() and faults.read_text(), "the pause", 90)
        finally:
            os.killpg(caller.pid, number)
    assert caller.returncode == -number
    await_nothing_left(mark, 90)
    assert not [path for path in tmp_path.rglob("*") if path.is_socket()]


@pytest.mark.extended
def test_a_timeout_stops_the_run(tmp_path) -> None:
    mark = secrets.token_hex(8)
    with pytest.raises(RunTimeout):
        run_plan(ECHO, run_time=200, rate=5, out=tmp_path, timeout=1.5, env={MARK: mark})
    await_nothing_left(mark)


@pytest.mark.extended
def test_an_unknown_scenario_option_is_a_plan_error(tmp_path) -> None:
    with pytest.raises(PlanError, match="depht"):
        run_plan(ECHO, run_time=1, out=tmp_path, options={"depht": 4})


@pytest.mark.extended
def test_a_service_that_does_not_start_is_a_run_error(tmp_path, capsys) -> None:
    plan = ECHO | {"title": "broken start", "target": [{"kind": "envelope", "arguments": ["--no-such-flag"]}]}
    with pytest.raises(RunError) as caught:
        run_plan(plan, run_time=1, out=tmp_path, quiet=False)
    assert caught.value.directory.parent == tmp_path
    assert "broken start" in capsys.readouterr().out


@pytest.mark.extended
@pytest.mark.parametrize(
    ("plan", "overrides", "named"),
    [
        (7, {}, "int"),
        ({"seed": {1}}, {}, "set"),
        (Path("missing.toml"), {}, "missing.toml"),
        (ECHO | {"sede": 1}, {}, "sede"),
        (ECHO, {}, "run_time"),
        ("envelope", {"faults": ["explode envelope @1s"]}, "explode"),
    ],
)
def test_a_bad_plan_starts_nothing(tmp_path, plan, overrides, named) -> None:
    with pytest.raises(PlanError, match=named):
        run_plan(plan, out=tmp_path, **overrides)
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("usres", 1),
        ("users", 0),
        ("users", True),
        ("rate", True),
        ("faults", "kill"),
        ("timeout", 0),
        ("env", {"A": 1}),
    ],
)
def test_a_bad_override_is_named(name, value) -> None:
    with pytest.raises(OverrideError, match=name):
        run_plan("envelope", **{name: value})


def test_the_overrides_are_the_options_of_the_command() -> None:
    from typer.main import get_command

    from swarmproof.commands.cli import app

    names = {one.name for one in get_command(app).commands["run"].params}
    of_a_series = {"repeat", "budget", "max_disk"}
    assert names ^ RunOptions.__annotations__.keys() == {"plan", "quiet", "web", "dry_run", *of_a_series}
    given = {"run_time": 2.5, "seed": 0, "host": None, "keep_data": True, "options": {"a": [True, Path("b")]}}
    assert " ".join(command_line(check_options(given))) == (
        "--run-time 2.5s --seed 0 --keep-data --option a=true --option a=b"
    )


@pytest.mark.extended
def test_the_command_reports_a_broken_plugin_in_one_message(tmp_path) -> None:
    package = tmp_path / "broken-1.dist-info"
    package.mkdir()
    (package / "METADATA").write_text("Name: broken\nVersion: 1\n")
    (package / "entry_points.txt").write_text("[swarmproof.systems]\nbroken = no_such_module:SYSTEM\n")
    (tmp_path / "plan.toml").write_text('[[target]]\nkind = "broken"\n[load]\nlocustfile = "envelope"\n')
    done = swarmproof("run", "plan.toml", directory=tmp_path)
    (message,) = done.stderr.splitlines()
    assert (done.returncode, "no_such_module" in message) == (3, True)
