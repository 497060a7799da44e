"""Faults wait until the users have finished `on_start`."""

import sys

import pytest

from swarmproof import run_plan
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.phases.logins import LoginWait
from swarmproof.supervisor.phases.slow_start import BASELINE_S
from tests.support.programs import swarmproof


@pytest.mark.parametrize(
    ("users", "awaits_ramp", "length_s", "waits_s"),
    [
        pytest.param([(0, 0), (0, 0)], True, None, 0, id="logged-in"),
        pytest.param([(0, 15), (0, 30), (0, 45)], True, None, 45 + BASELINE_S, id="slow"),
        pytest.param([(0, 3), (0, 999)], True, None, 23, id="hanging"),
        pytest.param([(0, 0), (8, 9)], True, None, 9 + BASELINE_S, id="ramp"),
        pytest.param([(0, 2), (8, 9)], False, None, 2 + BASELINE_S, id="shape"),
        pytest.param([(0, 18)], False, 30, 15, id="run-time"),
    ],
)
def test_faults_wait_once_and_for_a_limited_time(users, awaits_ramp, length_s, waits_s):
    now_s, waiting = 0, []
    logins = LoginWait(20, print, lambda: now_s)
    while now_s < 90:
        started, finished = (sum(at_s <= now_s for at_s in times) for times in zip(*users, strict=True))
        state = "spawning" if started < len(users) else "running"
        progress = {"elapsed_s": now_s, "state": state, "users_started": started, "users_past_on_start": finished}
        waiting += [now_s] if logins.why_faults_wait(progress, awaits_ramp=awaits_ramp, length_s=length_s) else []
        now_s += 1
    assert waiting == list(range(int(waits_s)))


def test_a_plan_without_the_key_keeps_its_times():
    assert not LoginWait(0, print).why_faults_wait({"users_started": 5}, awaits_ramp=True, length_s=None)


VISITOR = """
import pathlib, time
from locust import HttpUser, constant, task

class Visitor(HttpUser):
    wait_time = constant(0.5)

    def on_start(self):
        time.sleep(9)
        self.client.get("/", name="login").raise_for_status()
        with pathlib.Path(__file__).with_name("logins").open("a") as file:
            print(time.monotonic_ns(), file=file)

    @task
    def home(self):
        self.client.get("/")
"""


@pytest.mark.extended
@pytest.mark.parametrize("workers", [0, 2])
def test_a_generated_plan_kills_after_the_last_login(tmp_path, workers):
    (tmp_path / "visitor.py").write_text(VISITOR)
    command = f"{sys.executable} -m http.server -b 127.0.0.1 {{port}}"
    swarmproof("new", "plan", "visitor.py", "--command", command, directory=tmp_path)
    result = run_plan(next(tmp_path.glob("*.toml")), workers=workers, out=tmp_path / "runs", timeout=250)
    (kill,) = read_faults(RunDirectory.open(result.directory))
    assert [int(at_ns) < kill.requested_ns for at_ns in (tmp_path / "logins").read_text().split()] == [True] * 20
    assert result.exit_code == 0, result.output
