"""`capacity` against a server whose capacity is known. benchmarks/capacity.py measures its accuracy."""

import json
import sys
from contextlib import closing
from itertools import pairwise
from pathlib import Path

import pytest

from benchmarks.capacity import LOCUSTFILE, SERVER
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.supervisor.search.orders import command
from tests.support.browser import chromium, too_faint
from tests.support.processes import Process
from tests.support.real_runs import real_run

THRESHOLD = ("--threshold", "p99 < 600ms")


def write_locustfile(folder, module="swarmproof", user="FastHttpUser"):
    (folder / "locustfile.py").write_text(LOCUSTFILE.format(module=module, user=user, think_s=0))


def write_plan(folder, capacity, mode="queue"):
    words = [sys.executable, str(SERVER), "{port}", str(capacity), mode]
    target = f'[[target]]\nkind = "command"\nname = "app"\ncommand = {json.dumps(words)}\n'
    (folder / "plan.toml").write_text(f'{target}[load]\nlocustfile = "locustfile.py"\n')


def on_running_server(folder, capacity, mode, *words, threshold=THRESHOLD):
    with closing(Process([sys.executable, str(SERVER), "0", str(capacity), mode])) as server:
        host = f"http://127.0.0.1:{server.read_line().split()[-1]}"
        return command(folder, "capacity", "locustfile.py", "--host", host, *threshold, *words)


def assert_found(result, capacity):
    """A busy machine may lower the result, but nothing may raise it."""
    assert (result["exit_code"], result["confirmed"]) == (0, True)
    assert 0.7 * capacity <= result["capacity_per_s"] <= 1.02 * capacity


@pytest.mark.extended
def test_the_capacity_of_a_queue_is_found_and_drawn(tmp_path):
    write_locustfile(tmp_path)
    write_plan(tmp_path, 60)
    result = command(tmp_path, "capacity", "plan.toml", *THRESHOLD)
    assert_found(result, 60)
    assert (result["searched_by"], result["busiest_service"]) == ("rate", "app")
    assert result["at_least"] or (result["first_broken"], result["recovers"]) == ("p99 < 600ms", True)
    with chromium(tmp_path / "profile") as browser:
        page = browser.page()
        page.goto(Path(result["directory"], "summary.html").as_uri())
        assert [page.locator(f"svg {one}").count() for one in (".limit", ".capacity")] == [1, 1]
        assert page.locator("svg circle").count() == sum(step["purpose"] != "drain" for step in result["steps"])
        assert (too_faint(page), browser.complaints) == ([], [])


@pytest.mark.further
def test_max_rate_is_never_exceeded_and_gives_a_lower_bound(tmp_path):
    write_locustfile(tmp_path)
    # A pause of the machine must not break the threshold, which would give an upper bound.
    result = on_running_server(tmp_path, 1000, "queue", "--max-rate", "20/s", threshold=("--threshold", "p99 < 3s"))
    assert (result["at_least"], result["upper_per_s"], result["recovers"]) == (True, None, None)
    assert max(step["level"] for step in result["steps"]) == 20
    assert all(Path(step["plan"]).is_file() for step in result["steps"])
    assert_found(result, 20)


@pytest.mark.extended
def test_rejected_requests_are_no_capacity_and_an_existing_server_is_drained(tmp_path):
    write_locustfile(tmp_path)
    result = on_running_server(tmp_path, 200, "shed")
    assert_found(result, 200)
    overloads = [later for step, later in pairwise(result["steps"]) if step["fail_ratio"] >= 0.01]
    assert {later["purpose"] for later in overloads} == {"drain"}
    assert result["at_least"] or result["first_broken"] == "fail_ratio < 1%"


@pytest.mark.extended
def test_a_stock_locustfile_is_searched_by_users(tmp_path):
    write_locustfile(tmp_path, "locust", "HttpUser")
    write_plan(tmp_path, 50)
    result = command(tmp_path, "capacity", "plan.toml", *THRESHOLD)
    assert_found(result, 50)
    assert result["searched_by"] == "users"
    assert 15 <= result["capacity_users"] <= 30  # each user adds 20 ms


@pytest.mark.extended
def test_a_stock_locustfile_is_searched_by_a_rate_of_tasks(tmp_path):
    write_locustfile(tmp_path, "locust")
    with (tmp_path / "locustfile.py").open("a") as file:
        file.write('        self.client.get("/second")\n')
    write_plan(tmp_path, 60)
    result = command(tmp_path, "capacity", "plan.toml", *THRESHOLD, "--by", "rate")
    assert_found(result, 30)
    assert (result["searched_by"], result["rate_counts"]) == ("rate", "tasks")
    assert result["requests_per_s"] == pytest.approx(2 * result["capacity_per_s"], rel=0.05)


@pytest.mark.extended
def test_a_server_that_collapses_does_not_recover(tmp_path):
    write_locustfile(tmp_path)
    result = on_running_server(tmp_path, 40, "collapse")
    assert (result["recovers"], result["confirmed"], result["exit_code"]) == (False, False, 2)


@pytest.mark.extended
def test_a_slow_generator_is_not_taken_for_the_servers_limit(tmp_path):
    write_locustfile(tmp_path, "locust")
    with (tmp_path / "locustfile.py").open("a") as file:
        # 4 ms of CPU time on any machine, so that the first rate leaves the generator mostly idle.
        file.write("        from time import process_time as now\n")
        file.write("        end = now() + 0.004\n")
        file.write("        while now() < end: pass\n")
    result = on_running_server(tmp_path, 2000, "queue")
    assert (result["at_least"], result["generator_saturated"], result["first_broken"]) == (True, True, None)


@pytest.mark.extended
def test_a_fault_is_active_during_every_step(tmp_path):
    words = ("--fault", "kill follower", "--max-rate", "80")
    result = command(tmp_path, "capacity", "raft-failover", "--threshold", "p99 < 2s", *words)
    assert_found(result, 80)
    for run in result["runs"]:
        fault = json.loads(Path(run["directory"], "faults.jsonl").read_text().splitlines()[-1])
        load = json.loads(Path(run["directory"], "run.json").read_text())["load"]
        assert fault["effect_ns"] < load["end_ns"] - 5e9 < load["end_ns"] < fault["healed_ns"]


@pytest.mark.extended
def test_a_task_that_sleeps_gets_more_users(tmp_path):
    write_locustfile(tmp_path)
    with (tmp_path / "locustfile.py").open("a") as file:
        file.write("        __import__('time').sleep(0.5)\n")
    write_plan(tmp_path, 150)
    result = command(tmp_path, "capacity", "plan.toml", *THRESHOLD)
    assert_found(result, 150)
    assert result["steps"][-1]["users"] > 0.5 * result["capacity_per_s"]


@pytest.mark.further
def test_a_server_that_is_too_slow_for_any_load_has_no_capacity(tmp_path):
    write_locustfile(tmp_path, "locust")
    result = on_running_server(tmp_path, 1.5, "queue")
    assert (result["capacity_per_s"], result["confirmed"], len(result["steps"])) == (None, False, 1)
    assert result["exit_code"] == (4 if result["steps"][0]["outcome"] == "failed" else 2)


@pytest.mark.extended
def test_a_host_that_refuses_everything_is_an_error(tmp_path):
    write_locustfile(tmp_path)
    host = f"http://127.0.0.1:{free_ports(1)[0]}"
    done = real_run(tmp_path, "locustfile.py", "--host", host, *THRESHOLD, "--json", command="capacity")
    assert (done.returncode, done.stdout) == (3, "")
