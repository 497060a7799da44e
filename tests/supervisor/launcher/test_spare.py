"""The Locust process that starts before the plan is known runs the load only where a new one would be the same."""

import os
from pathlib import Path

import pytest

from tests.support.programs import swarmproof

SCRIPT = """
import os, psutil
from locust import User, constant, events, task

print("spare", "--swarmproof-spare" in psutil.Process().cmdline(), "stdin", repr(os.read(0, 9)))

class Idle(User):
    wait_time = constant(0.05)

    @task
    def fire(self):
        events.request.fire(request_type="x", name="x", response_time=1, response_length=0)
"""


@pytest.mark.extended
@pytest.mark.skipif(len(getattr(os, "sched_getaffinity", lambda _: ())(0)) < 2, reason="it needs a second core")
@pytest.mark.parametrize(
    ("keys", "is_used"), [("", True), pytest.param('env = {GEVENT_LOOP = "libev"}', False, marks=pytest.mark.extended)]
)
def test_the_spare_is_used_unless_the_plan_sets_variables(tmp_path: Path, keys: str, is_used: bool) -> None:
    (tmp_path / "idle.py").write_text(SCRIPT)
    (tmp_path / "plan.toml").write_text(f'[load]\nlocustfile = "idle.py"\nhost = "x://a"\nrun_time = "1s"\n{keys}\n')
    assert f"spare {is_used} stdin b''" in swarmproof("run", "plan.toml", directory=tmp_path).stdout


@pytest.mark.extended
def test_a_refused_plan_leaves_no_spare(tmp_path: Path) -> None:
    assert swarmproof("run", "missing.toml", directory=tmp_path).returncode == 3
