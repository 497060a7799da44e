"""A fault that outlasts the load is healed for `on_stop` and `test_stop`, and that proves no recovery."""

import re
import signal
import urllib.request
from contextlib import closing
from pathlib import Path

import pytest

from swarmproof.judge import judge
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.run_info import read_run_info
from tests.load.scheduling.timing.progress import answers
from tests.supervisor.latest_runs import latest
from tests.supervisor.stopping.web_site import served, write_plan
from tests.support.processes import wait_until
from tests.support.programs import Command, swarmproof

extended = pytest.mark.extended
PAUSE = ("--fault", "pause app @3s")
PATIENT = ("--stop-timeout", "100")
SHAPE = """
class Shape(locust.LoadTestShape):
    def tick(self):
        return (3, 3) if self.get_run_time() < 6 else None
"""


def assert_stopped_well(folder: Path, liveness: str = "unknown") -> None:
    run = latest(folder)
    info, (fault,) = read_run_info(run), read_faults(run)
    assert not info.harness_problems
    assert 0 < fault.healed_ns - info.load.end_ns < 10e9
    assert served(folder, "logout") == 3
    assert served(folder, "clean-up")
    check = judge(run, write=False).check("liveness")
    assert check.verdict == liveness, check.reason
    if liveness == "unknown":
        assert check.evidence["recovery"].get("after_s") is None


@pytest.mark.parametrize(
    "options",
    [
        pytest.param((*PAUSE, *PATIENT), id="stop-timeout"),
        pytest.param(PAUSE, id="pause", marks=extended),
        pytest.param((*PAUSE, "--workers", "2"), id="workers", marks=extended),
        pytest.param(("--fault", "link app stall @3s for 100s"), id="stall", marks=extended),
    ],
)
def test_the_run_time_ends_the_fault(tmp_path: Path, options: tuple[str, ...]) -> None:
    done = swarmproof("run", write_plan(tmp_path), "-t", "6s", *options, directory=tmp_path)
    assert done.returncode == 2, done.stdout + done.stderr
    assert_stopped_well(tmp_path)


@extended
def test_requests_that_worked_throughout_the_fault_need_no_recovery(tmp_path: Path) -> None:
    slow = ("--fault", "link app latency=700ms @3s")
    swarmproof("run", write_plan(tmp_path), "-t", "10s", *slow, *PATIENT, directory=tmp_path)
    assert_stopped_well(tmp_path, "valid")


@extended
def test_a_shape_ends_the_fault(tmp_path: Path) -> None:
    assert swarmproof("run", write_plan(tmp_path, SHAPE), *PAUSE, directory=tmp_path).returncode == 2
    assert_stopped_well(tmp_path)


@extended
@pytest.mark.parametrize("workers", ["0", "2"])
def test_ctrl_c_ends_the_fault(tmp_path: Path, workers: str) -> None:
    options = ("-t", "200s", *PAUSE, "--workers", workers)
    with closing(Command("run", write_plan(tmp_path), *options, directory=tmp_path)) as command:
        command.read_until("SIGSTOP")
        command.read_until(" users ")
        command.signal(signal.SIGINT)
        assert command.wait(50) == 2
    assert_stopped_well(tmp_path)


@extended
def test_the_stop_button_ends_the_fault(tmp_path: Path) -> None:
    with closing(Command("run", write_plan(tmp_path), "--web", *PAUSE, directory=tmp_path)) as command:
        address = re.search(r"web UI at (http://[\d.:]+)", command.read_until("web UI at"))[1]
        wait_until(lambda: answers(int(address.rpartition(":")[2])), "the web UI", 60)
        urllib.request.urlopen(f"{address}/swarm", b"user_count=3&spawn_rate=3", timeout=60).close()
        command.read_until("SIGSTOP")
        command.read_until(" users ")
        urllib.request.urlopen(f"{address}/stop", b"", timeout=50).close()
        command.read_until("web UI still at")
        command.signal(signal.SIGINT)
        assert command.wait(50) == 2
    assert_stopped_well(tmp_path)
