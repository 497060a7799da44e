"""A master that refuses to start leaves none of its forked workers. `RealRun.wait` looks for them in the system."""

import os

import pytest

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.load.web_guard.login import PASSWORD_VARIABLE
from tests.support.real_runs import RealRun, count_in

pytestmark = pytest.mark.skipif(not hasattr(os, "fork"), reason="Locust cannot fork here")

BARE, EXTENDED = "import swarmproof", "from swarmproof.fleet import extension"
SCRIPT = """
import signal, sys, time
from locust import User, constant, events, task

def log(name):
    with open(name, "a") as file:
        print(file=file)

class Ticker(User):
    wait_time = constant(0.1)

    @task
    def tick(self):
        log("ticks")
"""
IN_MASTER = "events.{}.add_listener(lambda environment, **_: environment.parsed_options.master and {})"
#: More of the script, and the arguments.
REFUSALS = {
    "login": ("", ["--headful", "--web-port=0", "--web-login"]),
    "locusts-own": ("", ["--headful", "--web-base-path=no-slash"]),
    "exit-in-init": (IN_MASTER.format("init", "sys.exit(3)"), []),
    "error-in-init": (IN_MASTER.format("init", "1 / 0"), []),
    "exit-in-test-start": (IN_MASTER.format("test_start", "sys.exit(3)"), []),
    "deaf-workers": ("signal.signal(signal.SIGTERM, signal.SIG_IGN)", ["--headful", "--web-base-path=no-slash"]),
}


@pytest.mark.parametrize(
    ("first_line", "refusal"),
    [
        pytest.param(BARE, "login", marks=pytest.mark.further, id="bare-login"),
        *(pytest.param(EXTENDED, name, marks=pytest.mark.extended, id=name) for name in REFUSALS),
    ],
)
def test_a_refusal_ends_the_forked_workers(first_line, refusal, tmp_path):
    more, arguments = REFUSALS[refusal]
    (tmp_path / "script.py").write_text(first_line + SCRIPT + more)
    with RealRun(tmp_path, env={PASSWORD_VARIABLE: ""}) as run:
        run.start("script.py", *arguments, command="locust", rate=None, workers=2)
        code = run.wait().returncode
    assert code == EXIT_HARNESS if refusal == "login" else code != 0


@pytest.mark.extended
def test_after_a_regular_end_the_workers_finish_their_listeners(tmp_path):
    slow = "events.quitting.add_listener(lambda environment, **_: environment.parsed_options.worker and finish())"
    finish = "def finish():\n    log('begun')\n    time.sleep(1)\n    log('finished')\n"
    (tmp_path / "script.py").write_text(BARE + SCRIPT + finish + slow)
    with RealRun(tmp_path) as run:
        run.start("script.py", "--run-time=1s", command="locust", rate=None, workers=2)
        assert run.wait().returncode == 0
    assert [count_in(tmp_path / name)() for name in ("begun", "finished")] == [2, 2]
