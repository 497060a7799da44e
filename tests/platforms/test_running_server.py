"""The commands for a running server, in a folder with an awkward name and with output in a legacy code page."""

import json
import re
import subprocess
import urllib.request
from contextlib import suppress
from typing import Any

import pytest

from tests.platforms.project import CAP_S, ENDLESS, IS_WINDOWS, IS_WINE, RUN, Project, free_port

pytestmark = pytest.mark.extended

STUCK = """
from locust import User, task

class Stuck(User):
    @task
    def spin(self):
        while True:
            pass

    @task
    def stop_here(self):
        answer = 6 * 7
        breakpoint()
"""
CALLER = """
import sys
from locust import HttpUser  # as in a test module: gevent patches the caller
from swarmproof import run_plan
plan = {"load": {"locustfile": "locustfile.py"}, "tolerate": ["lag"]}
result = run_plan(plan, quiet=False, run_time="10m")
print("lost refs:", *result.ledgers["orders"].lost_refs)
sys.exit(result.exit_code)
"""


def test_try_runs_each_task(project: Project) -> None:
    program = project.start("try", "locustfile.py")
    assert program.wait() == 0
    assert project.servers.served == {"order": 1, "envelope": 1, "toggle": 1, "add": 1}
    assert r"Grüße \u5e97 Zoë" in program.output


def test_try_stops_a_busy_task_and_has_a_debugger(project: Project) -> None:
    (project.folder / "stuck.py").write_text(STUCK)
    program = project.start("try", "stuck.py", "--task-timeout", "5s", typed="p answer * 101\nc\n")
    assert program.wait() == 1
    assert "failed: spin\n" in program.output
    assert "4242" in program.output


def test_a_healthy_run_is_valid_and_can_be_read_again(project: Project) -> None:
    assert project.start(*RUN).wait() == 0
    project.assert_counts_equal_the_log()
    (report := project.runs[0] / "report.html").unlink()
    assert project.start("check", "runs/latest").wait() == 0
    assert project.start("report", "runs/2*" if IS_WINDOWS else "runs/latest", "--details").wait() == 0
    assert "注文" in report.read_text("utf-8")
    assert project.start("compare", str(project.runs[0]), "runs/latest", "--html", "both.html").wait() == 0


def test_an_exception_in_a_library_is_traced_to_the_script(project: Project) -> None:
    script = "import json, locust\nclass Broken(locust.User):\n    tasks = [lambda user: json.loads('')]"
    (project.folder / "broken.py").write_text(script)
    assert project.start("run", "broken.py", "--iterations", "3").popen.wait(CAP_S) != 0
    assert "broken.py:3" in str(project.read("verdict.json"))


def test_local_workers_find_the_lost_orders(project: Project) -> None:
    project.servers.is_lossy = True
    assert project.start(*RUN, "--workers", "2", "--fast-requests").wait() == 1
    project.assert_counts_equal_the_log()


def test_plain_locust_finds_them(project: Project) -> None:
    project.servers.is_lossy = True
    assert project.python("-m", "locust", "--headless", "--only-summary", "--tolerate", "lag").wait() == 1
    project.assert_counts_equal_the_log()


def test_run_plan_names_them(project: Project) -> None:
    project.servers.is_lossy = True
    program = project.python("-c", CALLER)
    assert program.wait() == 1
    project.assert_counts_equal_the_log()
    assert sorted(program.output.partition("lost refs:")[2].split()) == sorted(project.servers.lost)


def test_the_web_ui_runs_a_healthy_and_then_a_lossy_test(project: Project) -> None:
    def request(route: str, form: bytes | None = None) -> Any:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with suppress(OSError), opener.open(f"http://127.0.0.1:{port}/{route}", form, 60) as reply:
            return reply.read()
        return None

    port, project.env["ENDLESS"] = free_port(), "1"
    program = project.start(*ENDLESS, "--stop-timeout", "60", "--web", "--web-port", str(port))
    program.wait_until(lambda: request(""), "the web UI")
    for number in (1, 2):
        project.servers.is_lossy = number == 2
        assert json.loads(request("swarm", b"user_count=2&spawn_rate=2"))["success"]
        project.after_orders(program)
        assert all(map(request, ("stats/requests", "swarmproof", "swarmproof/live", "swarmproof/standing")))
        assert json.loads(request("stop", b""))["success"]
        program.wait_until(lambda n=number: len(list(project.folder.glob("runs/2*/latency.hlog"))) == n, "the verdict")
    program.interrupt()
    assert program.wait() == 1
    first, second = project.ledger(0), project.ledger(1)
    assert first["acknowledged"] + second["acknowledged"] == project.servers.served["order"]
    assert (first["lost"], second["lost"]) == (0, len(project.servers.lost))


@pytest.mark.parametrize("workers", [0, 2])
def test_ctrl_c_gives_a_verdict(project: Project, workers: int) -> None:
    project.servers.is_lossy, project.env["ENDLESS"] = bool(workers), "1"
    program = project.start(*ENDLESS, "--stop-timeout", "60", "--workers", str(workers))
    project.after_orders(program)
    program.interrupt()
    assert program.wait() == project.servers.is_lossy
    ledger = project.ledger()
    assert (ledger["acknowledged"], ledger["lost"]) == (project.servers.served["order"], len(project.servers.lost))


@pytest.mark.parametrize(
    "end",
    [
        pytest.param("terminate", marks=pytest.mark.skipif(IS_WINE, reason="Wine 8 has no Ctrl-Break")),
        "kill",
        "kill the caller",
    ],
)
def test_nothing_outlives_a_run(project: Project, end: str) -> None:
    project.env["ENDLESS"] = "1"
    program = project.python("-c", CALLER) if end == "kill the caller" else project.start(*ENDLESS)
    project.after_orders(program)
    assert len(program.descendants) >= 3  # Locust, its helper and the watchdog
    (program.terminate if end == "terminate" else program.kill)()
    assert (program.wait() == 143) == (end == "terminate")


@pytest.mark.parametrize("workers", [0, 2])
def test_a_killed_load_process_fails_the_run(project: Project, workers: int) -> None:
    """`taskkill` gives the exit code 1, with which Locust only reports failed requests."""
    project.env["ENDLESS"] = "1"
    program = project.start(*ENDLESS, "--workers", str(workers))
    project.after_orders(program)
    program.wait_until(lambda: "in process" in program.output, "the script's output")
    pid = re.findall(r"in process (\d+)", program.output)[0]
    subprocess.run([*(["taskkill", "/f", "/pid"] if IS_WINDOWS else ["kill", "-9"]), pid], check=True)
    if workers:
        project.after_orders(program)
        program.interrupt()
    assert program.wait() in (2, 3)


@pytest.mark.skipif(not IS_WINDOWS, reason="they work on Unix")
@pytest.mark.parametrize(
    "command", ["run demo", "try plan.toml", "capacity envelope --threshold p99<1s", "explore demo", "up"]
)
def test_targets_and_faults_are_refused_in_one_line(project: Project, command: str) -> None:
    plan = '[[target]]\nkind = "command"\ncommand = "app {port}"\n[load]\nlocustfile = "locustfile.py"'
    (project.folder / "plan.toml").write_text(plan)
    program = project.start(*command.split())
    assert program.wait() == (1 if command.startswith("try") else 3)
    assert re.fullmatch(r"error: .*WSL.*\n", program.output)
    assert not project.runs
