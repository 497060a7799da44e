"""The advice to an overloaded generator, for tasks that take a known CPU time."""

import json
import math
import re

import pytest

from swarmproof.judge.checks.delivery.sizing import UTILIZATION, Sizing, advice_on_processes, size_load
from swarmproof.records.measurements.evidence import TASK_US, TASKS_ENDED
from swarmproof.records.measurements.latency import OK, LatencyRecorder, LatencyStore
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import RunInfo, read_run_info
from swarmproof.records.run_directory import RunDirectory
from tests.support.console import assert_exit
from tests.support.programs import swarmproof

SCRIPT = """
import time
from locust import *

class Busy(User):
    wait_time = {wait_time}

    @task
    def work(self):
        end = time.thread_time() + {cpu_s}
        while time.thread_time() < end:
            pass
        time.sleep({sleep_s})
        self.environment.events.request.fire(request_type="X", name="work", response_time=1, response_length=0)
"""
POLLER = {"users": {1: [1, 1]}, "tasks": {"poll": 1}, "requests": {"GET /quick": [1, 0, 0, 0]}}


def run(folder, options, wait_time="constant(0)", cpu_s=0.02, sleep_s=0.001):
    (folder / "busy.py").write_text(SCRIPT.format(wait_time=wait_time, cpu_s=cpu_s, sleep_s=sleep_s))
    done = swarmproof("run", "busy.py", "-t", "8s", "-r", "1000", *options.split(), directory=folder)
    print(done.stdout, done.stderr)
    directory = RunDirectory(folder / "runs/latest")
    findings = json.loads(directory.file("verdict.json").read_text())["findings"]
    return done, size_load(read_run_info(directory).load, LatencyStore.load(directory)), json.dumps(findings)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("wait_time", "options"),
    [
        ("between(0.2, 0.4)", "-u 45"),
        ("lambda self: 0.3", "-u 45 --workers 2"),
        ("constant_throughput(5)", "-u 30"),
        ("constant(9)", "-u 30 --rate 150"),
    ],
)
def test_the_cores_are_those_that_the_tasks_take(tmp_path, wait_time, options):
    _, sizing, _ = run(tmp_path, options, wait_time)
    assert 2.7 < sizing.cores < 4.2  # 150 tasks a second take 3
    assert sizing.processes == math.ceil(sizing.cores / UTILIZATION)


@pytest.mark.extended
def test_the_advised_users_reach_the_rate(tmp_path):
    _, sizing, findings = run(tmp_path, "-u 3 --rate 20", cpu_s=0, sleep_s=0.5)
    assert (sizing.processes, 10 < sizing.users < 20) == (0, True)
    done, sizing, _ = run(tmp_path, re.search(r"-u \d+", findings)[0] + " --rate 20", cpu_s=0, sleep_s=0.5)
    assert_exit(done, 0)


def sized(account=(), others=(), has_faults=False, **load):
    """100 users have sent 1,000 requests of 10 ms, with 1 s of CPU time."""
    recorder, store = LatencyRecorder(), LatencyStore()
    for at_ns in range(10**9, 10**9 + 1000):
        recorder.record("GET /", at_ns, at_ns, at_ns + 10**7, OK)
    recorder.record("GET /quick", at_ns, at_ns, at_ns + 1000, OK)
    store.add(recorder.take())
    plain = {"users": {1: [100, 100]}, "tasks": {"get": 500}, "requests": {"GET /": [1000, 0, 0, 0]}, **dict(account)}
    store.evidence.load.add({"Visitor": plain, **dict(others)})
    store.evidence.add({"activity": {TASK_US: {1: 10**5, 2: 3 * 10**5}, TASKS_ENDED: {1: 1, 2: 3}}})
    info = LoadInfo(**{"generator_cpu_s": 1.0, "generator_processes": 1, "target_users": 100} | load)
    return size_load(info, store, has_faults=has_faults)


@pytest.mark.parametrize(
    ("account", "load", "expected"),
    [
        ({"think_s": 490}, {}, Sizing(0.2)),
        ({"think_s": 40}, {}, Sizing(2, 3)),
        ({"think_s": 40}, {"others": {"Poller": POLLER}}, Sizing(2, 3)),
        ({"think_s": 40}, {"generator_processes": 3}, Sizing(2)),
        ({"think_s": 40}, {"generator_processes": 3, "lost_workers": ["w"]}, Sizing(2, 3)),
        ({"think_s": 40}, {"fast_requests_would_help": True}, Sizing(2, 3)),
        ({"think_s": 90}, {"fast_requests_would_help": True}, Sizing(1, 2, fits_with_fast_requests=True)),
        ({"think_s": 1, "pacing_s": 0.1}, {}, Sizing(2, 3)),
        ({}, {"generator_cpu_share": 1.0, "hub_lag_p99_s": 0.5}, Sizing(math.inf, 4)),
        ({}, {"generator_cpu_share": 0.4, "hub_lag_p99_s": 0.5}, Sizing(math.inf)),
        ({}, {"rate": "0..3000 in 9s, 10", "issued": 1000}, Sizing(3, 5)),
        ({}, {"rate": "500", "issued": 1000, "target_users": 2}, Sizing(0.5, users=8)),
        ({}, {"rate": "500", "issued": 1000, "target_users": 2, "rate_counts": "tasks"}, Sizing(0.5, users=72)),
        ({}, {"rate": "500", "issued": 1000, "target_users": 2, "has_faults": True}, Sizing(0.5)),
        ({}, {"rate": "3000", "issued": 1000, "has_faults": True}, Sizing(3, 5)),
        ({}, {"rate": "5?0", "issued": 1000}, Sizing()),
        ({"think_s": 40}, {"generator_cpu_s": 0.0}, Sizing()),
    ],
)
def test_the_need_is_extrapolated_from_the_work_done(account, load, expected):
    assert sized(account, **load) == pytest.approx(expected, rel=0.01)


@pytest.mark.parametrize(
    ("info", "options"),
    [
        ({"plan": {"load": {"locustfile": "a.py"}}}, ["--workers 3", "--workers auto"]),
        ({}, ["--processes 3", "--processes -1"]),
        ({"host": {"cpus": 2}, "load": {"generator_processes": 2}}, ["--processes 3"]),
        ({"load": {"fast_requests_would_help": True}}, ["--processes 3", "--processes -1", "--fast-requests"]),
        ({"load": {"clocks": {"w": {"shared": False}}}}, []),
    ],
)
def test_the_advice_has_the_options_of_the_command_in_use(info, options):
    advice = advice_on_processes(Sizing(2, 3), RunInfo.from_json(info))
    assert re.findall(r"--[a-z-]+(?: -?\d+| auto)?", advice) == options


@pytest.mark.parametrize(("cores", "shares"), [(2, ["35%"]), (7, ["10%"]), (500, ["1%"]), (math.inf, [])])
def test_the_advice_has_the_share_of_the_load_that_one_process_can_send(cores, shares):
    assert re.findall(r"\d+%", advice_on_processes(Sizing(cores, 3), RunInfo())) == shares
