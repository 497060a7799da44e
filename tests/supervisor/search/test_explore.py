"""`explore` and `run --repeat` on a real server that keeps its own account."""

import json
import signal
from pathlib import Path

import pytest

from swarmproof.supervisor.plan.schema import load_plan
from tests.supervisor.search.orders import SECRET, code_of, command, files_with_the_secret, truly_lost, write_plan
from tests.support.programs import swarmproof
from tests.support.real_runs import RealRun, real_run


@pytest.mark.further
def test_a_loss_is_found_without_a_fault_in_the_plan_and_counted_as_the_server_does(tmp_path):
    plan = write_plan(tmp_path, "lazy", "[evidence]\nrecovery_within_s = 2\n")
    result = command(tmp_path, "explore", plan, "--fail-fast", "--markdown", "out.md")
    baseline, kill = result["rows"]
    assert (result["exit_code"], code_of(baseline), baseline["fault"], baseline["lost_writes"]) == (1, 0, None, 0)
    assert (kill["service"], kill["fault"], kill["verdict"], kill["duplicated_writes"]) == (
        "shop",
        "kill shop",
        "invalid",
        0,
    )
    assert 0 < kill["lost_writes"] <= truly_lost(tmp_path, kill) <= kill["lost_writes"] + 4
    assert kill["outage_s"] > 4
    assert kill["failed_requests"] > 0
    assert "pause shop" in [one["fault"] for one in result["not_tried"]]
    assert (tmp_path / "runs/latest").resolve() == Path(kill["directory"]).resolve()
    assert f"({Path(kill['directory']).relative_to(tmp_path)}/report.html)" in (tmp_path / "out.md").read_text()
    assert files_with_the_secret(tmp_path) == []
    assert load_plan(f"{kill['directory']}/plan.toml")[1].load.env == {"API_TOKEN": SECRET}


@pytest.mark.extended
def test_the_safe_server_survives_the_same_fault(tmp_path):
    result = command(tmp_path, "explore", write_plan(tmp_path, "safe"), "--kind", "kill", "--max-runs", "3")
    baseline, kill = result["rows"]
    assert (code_of(baseline), code_of(kill), kill["lost_writes"], truly_lost(tmp_path, kill)) == (0, 0, 0, 0)
    assert len(result["runs"]) == 3


@pytest.mark.extended
def test_no_fault_is_blamed_for_what_fails_without_one(tmp_path):
    plan = write_plan(tmp_path, "safe")
    with (tmp_path / "app/locustfile.py").open("a") as file:
        file.write("        assert False\n")
    result = command(tmp_path, "explore", plan)
    assert (result["exit_code"], [row["fault"] for row in result["rows"]]) == (1, [None])
    assert result["not_tried"]


@pytest.mark.extended
@pytest.mark.parametrize("instead", ["open('/', 'rb')", "explorer.LatencyStore()"], ids=["unreadable", "empty"])
def test_a_baseline_without_measurements_is_no_pass(tmp_path, instead):
    (site := tmp_path / "site").mkdir()
    (site / "sitecustomize.py").write_text(
        "import sys, types\n"
        "if 'explore' in sys.orig_argv:\n"
        "    from swarmproof.supervisor.search.explore import explorer\n"
        f"    explorer.LatencyLoader = lambda: types.SimpleNamespace(load=lambda run: {instead})\n"
    )
    words = write_plan(tmp_path, "safe"), "--max-runs", "2", "--json"
    done = real_run(tmp_path, *words, command="explore", rate=None, env={"PYTHONPATH": str(site)})
    result = json.loads(done.stdout)
    assert (done.returncode, result["ending"], len(result["runs"])) == (3, "error", 1)


@pytest.mark.extended
def test_a_budget_without_room_for_a_fault_is_no_pass(tmp_path):
    result = command(tmp_path, "explore", write_plan(tmp_path, "lazy"), "--for", "5s")
    assert (result["exit_code"], result["ending"], result["runs"]) == (2, "budget", [])


@pytest.mark.extended
def test_repeat_varies_the_seed_and_counts_each_verdict(tmp_path):
    plan = write_plan(tmp_path, "lazy", "[evidence]\nrecovery_within_s = 2\n")
    words = ("--repeat", "2", "--seed", "7", "--fault", "kill shop after 60 operations restart 0.2s", "--csv", "own")
    assert real_run(tmp_path, plan, *words, rate=None).returncode == 1
    (file,) = tmp_path.glob("runs/*/summary.json")
    result = json.loads(file.read_text())
    assert [json.loads(Path(run["directory"], "run.json").read_text())["seed"] for run in result["runs"]] == [7, 8]
    invalid = sum(truly_lost(tmp_path, run) > 1 for run in result["runs"])
    assert 0 < invalid <= result["outcomes"]["invalid"]["count"]
    assert (tmp_path / "own_stats.csv").is_file()


@pytest.mark.extended
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL], ids=lambda one: one.name)
def test_finished_runs_are_kept_and_nothing_is_left_running(tmp_path, number):
    with RealRun(tmp_path) as run:
        run.start(write_plan(tmp_path, "safe"), "-t", "3s", "--repeat", "50", rate=None)
        run.wait_for(lambda: list(tmp_path.glob("runs/*/002-*/progress.jsonl")), "the second run's load")
        assert run.stop(number).returncode == (-number if number == signal.SIGKILL else 128 + number)
    (file,) = tmp_path.glob("runs/*/summary.json")
    result = json.loads(file.read_text())
    assert code_of(result["runs"][0]) == 0
    assert result["exit_code"] != 0


@pytest.mark.extended
def test_a_script_keeps_its_own_option_called_repeat(tmp_path):
    plan = write_plan(tmp_path, "safe")
    with (tmp_path / "app/locustfile.py").open("a") as file:
        file.write("from locust import events\n")
        file.write('events.init_command_line_parser.add_listener(lambda parser: parser.add_argument("--repeat"))\n')
    assert swarmproof("run", plan, "-o", "repeat=often", "--dry-run", directory=tmp_path).returncode == 0


@pytest.mark.extended
@pytest.mark.parametrize(
    "words",
    [
        ("explore", "app/locustfile.py"),
        ("explore", "app/plan.toml", "--service", "nobody"),
        ("explore", "app/plan.toml", "--kind", "bit-flip"),
        ("explore", "app/plan.toml", "--for", "soon"),
        ("explore", "app/plan.toml", "--max-disk", "plenty"),
        ("explore", "app/plan.toml", "--markdown", "no/such/file.md"),
        ("run", "envelope", "--for", "1m"),
        ("run", "envelope", "--repeat", "2", "--dry-run"),
        ("shrink", "app"),
        ("capacity", "app/plan.toml"),
        ("capacity", "app/plan.toml", "--threshold", "rate > 5"),
        ("capacity", "app/plan.toml", "--threshold", "p99 < 300"),
        ("capacity", "app/plan.toml", "--threshold", "p99 < 1s", "--fault", "kill shop @3s"),
        ("capacity", "app/plan.toml", "--threshold", "p99 < 1s", "--max-rate", "1..5 in 3s"),
    ],
    ids=" ".join,
)
def test_bad_input_gets_one_message_and_starts_nothing(tmp_path, words):
    write_plan(tmp_path, "safe")
    done = swarmproof(*words, directory=tmp_path)
    assert (done.returncode, done.stdout, len(done.stderr.splitlines())) == (3, "", 1), done.stderr
    assert not (tmp_path / "runs").exists()


@pytest.mark.extended
def test_a_slow_restart_is_decided_in_its_first_run(tmp_path):
    plan = write_plan(tmp_path, "safe")
    wrapper = json.dumps(["sh", "-c", 'test -e {data}/orders && sleep 6; exec "$@"', "sh"])[:-1]
    (tmp_path / plan).write_text((tmp_path / plan).read_text().replace("command = [", f"command = {wrapper}, "))
    _, kill = command(tmp_path, "explore", plan, "--kind", "kill", "--max-runs", "2")["runs"]
    assert code_of(kill) == 0
    assert "| up to " in next(tmp_path.glob("runs/*/summary.md")).read_text()
