"""Runs without a run time, on a server that keeps its own account."""

import csv
import json
import re
import signal
import urllib.request
from contextlib import closing, suppress

import pytest

from swarmproof import run_plan
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.load_kinds import EARLY_END
from swarmproof.records.run.phases import BY_HAND, DEADLINE, DECIDED, PHASES, RUN_TIME
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.targets.runtime.control import ControlError, ask
from tests.load.scheduling.timing.progress import answers
from tests.supervisor.search.orders import write_plan
from tests.support.console import assert_exit
from tests.support.processes import wait_until
from tests.support.programs import Command, swarmproof

QUICK = 'warm_up = "1s"\n[evidence]\nrecovery_within_s = 2\n'
KILL = "kill shop @3s restart 0.2s"


def latest(folder):
    return RunDirectory.open(folder / "runs/latest")


def current_phase(folder):
    with suppress(RunDirectoryError, ControlError):  # the run has not begun
        return ask(latest(folder), {"command": "status"})["phase"].get("name")


def has_ended_early(run):
    return EARLY_END in {found["kind"] for found in run.read_json("verdict.json")["observations"]}


@pytest.mark.extended
@pytest.mark.parametrize("options", [{"workers": 2}, {"rate": 30}], ids=["workers", "rate"])
def test_a_load_ends_by_itself_after_all_five_phases(tmp_path, options):
    files = f'options = {{ html = "{tmp_path}/own.html", csv = "{tmp_path}/own" }}\n'
    plan = tmp_path / write_plan(tmp_path, "safe", files + QUICK)
    result = run_plan(plan, faults=[KILL], out=tmp_path / "runs", timeout=200, **options)
    assert result.exit_code == 0, result.output
    info, (kill,) = read_run_info(latest(tmp_path)), read_faults(latest(tmp_path))
    assert (info.ending.cause, info.interrupted, has_ended_early(latest(tmp_path))) == (DECIDED, False, False)
    ends_ns = [info.load.warm_up_end_ns, kill.requested_ns, kill.healed_ns, kill.healed_ns + 2e9, info.load.end_ns]
    assert {phase.name: phase.end_ns for phase in info.phases} == pytest.approx(
        dict(zip(PHASES, ends_ns, strict=True)), abs=1000
    )
    served = (tmp_path / "app/truth").read_text().count('"acknowledged"')
    assert result.total.count - result.total.failed < result.ledgers["orders"].acknowledged <= served
    *_, total = csv.DictReader((tmp_path / "own_stats.csv").read_text().splitlines())
    assert int(total["Request Count"]) - int(total["Failure Count"]) < result.ledgers["orders"].acknowledged
    assert (tmp_path / "own.html").is_file()


@pytest.mark.extended
@pytest.mark.parametrize(("limit", "is_healed"), [("", True), ('ready_within = "30s"\n', False)])
def test_a_restart_may_outlast_only_the_default_limit_of_a_start(tmp_path, limit, is_healed):
    plan = tmp_path / write_plan(tmp_path, "safe", QUICK)
    wrapper = json.dumps(["sh", "-c", 'test -e {data}/orders && sleep 35; exec "$@"', "sh"])[:-1]
    plan.write_text(plan.read_text().replace("command = [", f"{limit}command = {wrapper}, "))
    result = run_plan(plan, faults=[KILL], out=tmp_path / "runs", timeout=250)
    assert (result.exit_code == 0) == is_healed, result.output
    assert bool(read_faults(latest(tmp_path))[0].error) != is_healed


@pytest.mark.extended
def test_a_server_that_fails_after_its_first_recovery_is_invalid(tmp_path):
    plan = tmp_path / write_plan(tmp_path, "safe", QUICK)
    wrapper = json.dumps(["sh", "-c", 'test -e {data}/orders && exec timeout 4 "$@"; exec "$@"', "sh"])[:-1]
    text = plan.read_text().replace("command = [", f"command = {wrapper}, ")
    plan.write_text(text.replace("recovery_within_s = 2", "recovery_within_s = 6"))
    result = run_plan(plan, faults=[KILL], out=tmp_path / "runs", timeout=250)
    assert result.checks["liveness"].verdict == "invalid", result.output


@pytest.mark.extended
@pytest.mark.parametrize("fault", ["pause envelope after 900 operations for 0.3s", "link envelope latency=2ms @3s"])
def test_the_engine_ends_after_a_triggered_fault_and_under_one_that_stays(tmp_path, fault):
    (tmp_path / "plan.toml").write_text(f'[[target]]\nkind = "envelope"\n[load]\nlocustfile = "envelope"\n{QUICK}')
    done = swarmproof("run", "plan.toml", "--engine", "--rate=300", "--fault", fault, directory=tmp_path)
    assert_exit(done, 0)
    info = read_run_info(latest(tmp_path))
    assert (info.ending.cause, info.phases[-1].name) == (DECIDED, PHASES[-1])


@pytest.mark.extended
def test_a_run_time_keeps_its_meaning(tmp_path):
    swarmproof("run", write_plan(tmp_path, "safe"), "-t", "8s", "--fault", KILL, directory=tmp_path)
    info = read_run_info(latest(tmp_path))
    assert (info.ending.cause, info.ending.cap_s, info.phases[-1].name) == (RUN_TIME, None, DEADLINE)


@pytest.mark.extended
def test_ctrl_c_is_an_early_end(tmp_path):
    with closing(Command("run", write_plan(tmp_path, "safe"), "--fault", KILL, directory=tmp_path)) as command:
        wait_until(lambda: current_phase(tmp_path) == DEADLINE, "the recovery deadline's phase", 90)
        command.signal(signal.SIGINT)
        command.wait(90)
    assert (read_run_info(latest(tmp_path)).ending.cause, has_ended_early(latest(tmp_path))) == (BY_HAND, True)


@pytest.mark.extended
def test_each_test_in_the_web_ui_ends_by_itself(tmp_path):
    plan = write_plan(tmp_path, "safe", QUICK)
    with closing(Command("run", plan, "--web", "--fault", KILL, directory=tmp_path)) as command:
        address = re.search(r"web UI at (http://[\d.:]+)", command.read_until("web UI at"))[1]
        wait_until(lambda: answers(int(address.rpartition(":")[2])), "the web UI", 60)
        for _ in range(2):
            urllib.request.urlopen(f"{address}/swarm", b"user_count=4&spawn_rate=4", timeout=60).close()
            command.read_until("web UI still at")
            info = read_run_info(latest(tmp_path))
            assert (info.ending.cause, info.interrupted, len(info.phases)) == (DECIDED, False, len(PHASES))
        command.signal(signal.SIGINT)
        assert command.wait(60) == 0


@pytest.mark.extended
@pytest.mark.parametrize("words", [("-t", "60s"), ("--workers", "2")], ids=str)
def test_stages_begin_after_the_logins_and_end_the_load(tmp_path, words):
    plan = write_plan(tmp_path, "safe")
    with (tmp_path / "app/locustfile.py").open("a") as file:
        file.write("    def on_start(self):\n        import time\n        time.sleep(3)\n")
    done = swarmproof("run", plan, "--rate", "10 for 3s", "--threshold", "p90<1s", *words, directory=tmp_path)
    assert_exit(done, 0)
    assert 28 <= (tmp_path / "app/truth").read_text().count('"acknowledged"') <= 33
    assert (read_run_info(latest(tmp_path)).ending.cause, has_ended_early(latest(tmp_path))) == (RUN_TIME, False)
