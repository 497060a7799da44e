"""The run time, the faults and the recorded duration count from the start of the users, however slow the listeners.

The truth is the time of each task, which the users write down themselves.
"""

import json
import os
import subprocess
from contextlib import AbstractContextManager, suppress
from pathlib import Path
from urllib.request import Request, urlopen

import pytest

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import wait_until
from tests.support.programs import installed
from tests.support.real_runs import real_run

pytestmark = pytest.mark.slow

WITHIN_S = 120
RUN_TIME_S = 2
#: Each listener takes as long as the run time, so that a timer which includes one leaves no load.
SCENARIO = f"""
import os, time
from locust import LoadTestShape, User, constant, events, task
from locust.runners import MasterRunner

if not os.environ.get("STOCK"):
    import swarmproof.load.process.always_record

def set_up(environment, **_):
    if not isinstance(environment.runner, MasterRunner):
        time.sleep(float(os.environ.get("SETUP_S", {RUN_TIME_S})))

if os.environ.get("LATE"):  # after the extension's listener
    events.init.add_listener(lambda **_: events.test_start.add_listener(set_up))
else:
    events.test_start.add_listener(set_up)

if os.environ.get("SETUP_S") and not os.environ.get("STOCK"):
    from swarmproof.load.locust_adapter import run_time
    run_time.SETUP_WITHIN_S = 1.0

if os.environ.get("SHAPE"):
    class Shape(LoadTestShape):
        def tick(self):
            return (2, 10) if self.get_run_time() < float(os.environ["SHAPE"]) else None

class Visitor(User):
    wait_time = constant(0.02)

    @task
    def visit(self):
        with open("tasks", "a") as file:
            file.write(f"{{time.monotonic_ns()}}\\n")
        events.request.fire(request_type="GET", name="/", response_time=1, response_length=0)
"""
PLAN = f"""
[[target]]
kind = "envelope"
[load]
locustfile = "scenario.py"
users = 2
run_time = "{RUN_TIME_S + 1}s"
[[fault]]
kind = "pause"
target = "envelope"
at = "1.5s"
for = "0.1s"
"""
LOCUST = ("locust", "-f", "scenario.py", "--run-dir", "run")
LOAD = ("-u", "2", "-r", "10", "-t", f"{RUN_TIME_S}s")
extended = pytest.mark.extended


def started(
    folder: Path, program: str, *arguments: str, **variables: str
) -> AbstractContextManager[subprocess.Popen[str]]:
    (folder / "scenario.py").write_text(SCENARIO)
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    return installed(program).running(*arguments, cwd=folder, env=os.environ | variables, **streams)


def exit_code(folder: Path, *command: str, **variables: str) -> int:
    with started(folder, *command, **variables) as process:
        output = process.communicate(timeout=WITHIN_S)[0]
    print(output)
    assert "Traceback" not in output
    return process.returncode


def workers() -> tuple[str, ...]:
    port = str(free_ports(1)[0])
    return "--processes", "2", "--master-bind-host", "127.0.0.1", "--master-bind-port", port, "--master-port", port


def web() -> tuple[str, ...]:
    return "--web-host", "127.0.0.1", "--web-port", str(free_ports(1)[0])


def start_of_whole_load(folder: Path, run: RunDirectory, run_time_s: float = RUN_TIME_S) -> int:
    tasks = [int(line) for line in (folder / "tasks").read_text().split()]
    load = read_run_info(run).load
    assert load.start_ns
    assert load.end_ns
    # The first worker to announce its users need not be the first that started some.
    assert abs(min(tasks) - load.start_ns) / 1e9 < RUN_TIME_S / 2
    assert run_time_s - 0.01 <= (load.end_ns - load.start_ns) / 1e9 < run_time_s + RUN_TIME_S * 0.9
    assert (max(tasks) - min(tasks)) / 1e9 > run_time_s / 2
    assert not load.ended_by_script
    return load.start_ns


@pytest.mark.extended
@pytest.mark.parametrize("mode", ["late", "autostart", "shape", "shape workers", "late workers"])
def test_a_slow_listener_does_not_shorten_the_load(mode: str, tmp_path: Path) -> None:
    arguments = [*web(), "--autostart", "--autoquit", "0"] if mode == "autostart" else ["--headless"]
    arguments += [*(workers() if "workers" in mode else ()), *(() if "shape" in mode else LOAD)]
    variables = {"LATE": "1" if "late" in mode else "", "SHAPE": str(RUN_TIME_S) if "shape" in mode else ""}
    assert exit_code(tmp_path, *LOCUST, *arguments, **variables) == 0
    start_of_whole_load(tmp_path, RunDirectory(tmp_path / "run"))


@extended
def test_the_run_time_of_the_start_form_counts_from_the_users_in_each_test(tmp_path: Path) -> None:
    arguments = web()
    address = f"http://127.0.0.1:{arguments[-1]}"

    def state() -> str:
        with suppress(OSError), urlopen(f"{address}/stats/requests", timeout=10) as reply:
            return str(json.load(reply)["state"])
        return ""

    with started(tmp_path, *LOCUST[:3], *arguments, "--threshold", "p50<1s"):
        wait_until(state, "the web UI", WITHIN_S)
        for _ in range(2):
            form = f"user_count=2&spawn_rate=10&run_time={RUN_TIME_S}".encode()
            urlopen(Request(f"{address}/swarm", form, {"Origin": address}), timeout=30).close()
            wait_until((tmp_path / "tasks").exists, "the users", WITHIN_S)
            run = RunDirectory((tmp_path / "runs/latest").resolve())
            wait_until(lambda run=run: read_run_info(run).load.end_ns, "the end", WITHIN_S)  # type: ignore[misc]
            start_of_whole_load(tmp_path, run)
            (tmp_path / "tasks").unlink()


@extended
@pytest.mark.parametrize(("count", "shape"), [("2", ""), ("0", "1000")])
def test_faults_count_from_the_start_of_the_users(count: str, shape: str, tmp_path: Path) -> None:
    (tmp_path / "plan.toml").write_text(PLAN)
    exit_code(tmp_path, "swarmproof", "run", "plan.toml", "--workers", count, SHAPE=shape)
    run = RunDirectory(tmp_path / "runs/latest")
    start_ns = start_of_whole_load(tmp_path, run, RUN_TIME_S + 1)
    (fault,) = read_faults(run)
    assert fault.took_effect
    assert (fault.requested_ns - start_ns) / 1e9 >= 1.5


@extended
@pytest.mark.parametrize("has_workers", [False, True])
def test_a_listener_that_never_returns_ends_the_run_as_a_failure(has_workers: bool, tmp_path: Path) -> None:
    arguments = workers() if has_workers else ()
    setup_s = "8" if has_workers else "1000"  # a worker reads the order to quit only after its listeners
    assert exit_code(tmp_path, *LOCUST, "--headless", *LOAD, *arguments, SETUP_S=setup_s) == EXIT_HARNESS


@extended
def test_the_supervisor_says_why_no_user_started(tmp_path: Path) -> None:
    (tmp_path / "scenario.py").write_text(SCENARIO)
    done = real_run(tmp_path, "scenario.py", *LOAD, rate=None, env={"SETUP_S": "1000"})
    assert (done.returncode, "@setup" in done.console) == (EXIT_HARNESS, True)


@extended
def test_locust_without_the_extension_keeps_its_timer(tmp_path: Path) -> None:
    assert exit_code(tmp_path, *LOCUST[:3], "--headless", *LOAD, STOCK="1", SETUP_S="1000") == 0
    assert not (tmp_path / "tasks").exists()
