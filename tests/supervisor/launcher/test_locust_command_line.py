"""`swarmproof run` with the command line of a CI job for Locust."""

import csv
import shlex
from pathlib import Path

import pytest

from swarmproof.load.startup.script_output import HOST_MARK, MARK, MAX_BYTES, WARNING_MARK, ScriptOutput, hosts_in
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run_directory import RUN_JSON, VERDICT_JSON
from swarmproof.report.reading import read_contents
from tests.supervisor.latest_runs import latest
from tests.support.console import assert_exit
from tests.support.programs import swarmproof

SHOP = """
import logging
from locust import User, constant, events, tag, task

sent = {"cold": 0, "warm": 0}
state = ["cold"]


@events.init_command_line_parser.add_listener
def add(parser):
    parser.add_argument("--api_key", required=True)
    parser.add_argument("--threshold")
    parser.add_argument("--rate")
    parser.add_argument("--wrong", action="store_true")


@events.spawning_complete.add_listener
def warm(**_):
    state[0] = "warm"


@events.test_stop.add_listener
def summary(environment, **_):
    given = environment.parsed_options
    if sent["cold"]:
        print("sent", sent["cold"], sent["warm"], given.threshold, given.rate, given.api_key)
        logging.info("goodbye")


class Buyer(User):
    wait_time = constant(0.05)

    @tag("buy")
    @task
    def buy(self):
        sent[state[0]] += 1
        took = 500 if state[0] == "cold" else 5
        events.request.fire(request_type="do", name="buy", response_time=took, response_length=0)
        assert not (self.environment.parsed_options.wrong and state[0] == "cold")
        if sent["warm"] == 10 and not self.environment.parsed_options.worker:
            self.environment.runner.quit()

    @task
    def untagged(self):
        assert False
"""
OTHER = "from locust import User\n\n\nclass Other(User):\n    tasks = [lambda user: 1 / 0]\n"


@pytest.mark.extended
def test_a_job_with_several_files_a_configuration_and_a_worker(tmp_path: Path) -> None:
    (tmp_path / "load").mkdir()
    (tmp_path / "load" / "shop.py").write_text(SHOP)
    (tmp_path / "other.py").write_text(OTHER)
    (tmp_path / "ci.conf").write_text("users = 2\nrun-time = 4s\nrate = slow\ncsv = out/shop\n")
    line = (
        "run -f other.py,load --config ci.conf --headless --processes 1 --tags buy --html out/shop.html --reset-stats "
        "--only-summary --stop-timeout 1 --api_key canary-51f0e2 --threshold 3 --threshold max<400ms Buyer"
    )
    done = swarmproof(*shlex.split(line), directory=tmp_path)
    assert_exit(done, 0)
    printed, logged = [text.removeprefix(MARK) for text in done.stdout.splitlines() if text.startswith(MARK)]
    _, cold, warm, *given = printed.split()
    assert given == ["3", "slow", "***"]
    assert logged.endswith("goodbye")
    run = latest(tmp_path)
    assert LatencyStore.load(run).summary().count == int(cold) + int(warm)
    assert read_contents(run).latency.summary().count == int(warm)
    facts = run.read_json(RUN_JSON)
    assert (facts["load"]["users"], facts["load"]["role"], facts["load"]["rate"]) == (2, "master", "")
    assert facts["locust_settings"]["ignored"] == []
    assert next(csv.DictReader((tmp_path / "out" / "shop_stats.csv").read_text().splitlines()))["Name"]
    assert (tmp_path / "out" / "shop.html").stat().st_size


@pytest.mark.extended
def test_a_wrong_answer_during_the_warm_up_still_fails_the_run(tmp_path: Path) -> None:
    (tmp_path / "locustfile.py").write_text(SHOP)
    line = "run -u 2 --reset-stats -T buy --csv out --api_key k --wrong --threshold max<400ms"
    done = swarmproof(*shlex.split(line), directory=tmp_path)
    assert done.returncode == 1, done.stdout + done.stderr
    checks = {check["name"]: check["verdict"] for check in latest(tmp_path).read_json(VERDICT_JSON)["checks"]}
    assert (checks["user code"], checks["thresholds"]) == ("invalid", "valid")
    rows = csv.DictReader((tmp_path / "out_stats.csv").read_text().splitlines())
    warm = done.stdout.partition(f"{MARK}sent")[2].split()[1]
    assert [row["Request Count"] for row in rows] == [warm, warm]  # also the last second


@pytest.mark.extended
def test_workers_get_a_scripts_options_that_have_the_names_of_ours(tmp_path: Path) -> None:
    script = SHOP.replace('"--rate")', '"--rate", required=True)\n    parser.add_argument("--max-names")')
    (tmp_path / "shop.py").write_text(script)
    line = "run shop.py -u 2 -r 1 -t 3s --workers 1 -T buy --api_key k -o rate=slow"
    done = swarmproof(*shlex.split(line), directory=tmp_path)
    assert_exit(done, 0)
    assert done.stdout.partition(f"{MARK}sent")[2].split()[3] == "slow"
    assert [log for log in latest(tmp_path).nodes_dir.glob("*/log") if "Traceback" in log.read_text()] == []


@pytest.mark.extended
def test_a_typo_is_refused_before_anything_starts(tmp_path: Path) -> None:
    done = swarmproof("run", "envelope", "--dpeth", "4", directory=tmp_path)
    assert done.returncode == 3
    assert "--depth" in done.stderr
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("lines_before", [0, 10_082, 30_000, 50_000])
def test_a_flood_of_output_hides_no_warning(tmp_path: Path, lines_before: int) -> None:
    log, shown, warning = tmp_path / "log", [], f"{WARNING_MARK}it has no effect"
    log.write_text(f"{MARK}again\n" * lines_before + f"{warning}\n" + f"{MARK}again\n" * (50_000 - lines_before))
    ScriptOutput([log], shown.append).show_new()
    assert shown[0].splitlines().count(warning) == 1


def test_a_flood_of_output_is_cut_but_its_end_is_shown(tmp_path: Path) -> None:
    log, shown = tmp_path / "log", []
    log.write_text(f"{MARK}again\n" * 50_000 + f"of Locust\n{MARK}summary\n{MARK}half")
    output = ScriptOutput([log], shown.append)
    output.show_new()
    with log.open("a") as file:
        file.write(" a line\n")
    output.show_new()
    assert str(log) in shown[0]
    assert len(shown[0]) < MAX_BYTES + 1000
    assert shown[0].endswith(f"again\n{MARK}summary")
    assert shown[1:] == [f"{MARK}half a line"]


def test_a_long_list_of_hosts_is_wrapped_and_can_be_read_back(tmp_path: Path) -> None:
    classes = ", ".join(f"RaftUser{number}" for number in range(12))
    hosts = f"ws://127.0.0.1:4000/json-rpc for RpcUser; tcp://127.0.0.1:4001,127.0.0.1:4002 for {classes}"
    log, shown = tmp_path / "log", []
    log.write_text(f"{HOST_MARK}{hosts}\n{MARK}{'word ' * 30}\n")
    ScriptOutput([log], shown.append).show_new()
    *of_hosts, of_script = shown[0].splitlines()
    assert max(map(len, of_hosts)) <= 120 < len(of_script)
    assert hosts_in(shown[0]) == [hosts]
