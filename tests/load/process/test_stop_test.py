"""`StopTest` ends the whole test, wherever a user raises it. Each script would otherwise run for an hour."""

import pytest

from tests.support.real_runs import RealRun

SCRIPT = """
import gevent
from locust import User, constant, task
from locust.exception import StopTest
from swarmproof import Feed, FeedUsedUp, Load

ROWS = Feed("rows.csv")

def take_row():
    try:
        next(ROWS)
    except FeedUsedUp:
        raise StopTest("no rows are left")

class Working(User):
    wait_time, host = constant(0.05), "http://127.0.0.1"

    @task
    def work(self):
        with self.environment.events.request.measure("JOB", "work"):
            gevent.sleep(0.01)
            self.use_row()

    def use_row(self):
        pass

class Ending(Working):
    {members}

    def on_stop(self):
        gevent.sleep(0.05)
        open("stopped", "w").close()
"""
IN_TASK = "def use_row(self): take_row()"
IN_ON_START = "def on_start(self): [take_row() for _ in range(99)]"
IN_CONSTRUCTOR = "def __init__(self, environment): raise StopTest('no rows are left')"
VISITS = "load = Load(rate=10, fresh_session=True)\n    "


def start(run, members, **options):
    (run.folder / "rows.csv").write_text("number\n" + "1\n" * 12)
    (run.folder / "shop.py").write_text(SCRIPT.format(members=members))
    run.start("shop.py", "-t", "1h", *["--tolerate", "lag"] * ("command" not in options), users=2, rate=None, **options)


@pytest.mark.extended(keep=["on a worker"])
@pytest.mark.parametrize(
    ("members", "options"),
    [
        pytest.param(IN_TASK, {"workers": 2}, id="on a worker"),
        pytest.param(VISITS + IN_TASK, {}, id="in a visit"),
        pytest.param(IN_ON_START, {"command": "locust", "workers": 2}, id="in on_start under locust"),
        pytest.param(IN_CONSTRUCTOR, {"workers": 2}, id="in a constructor"),
        pytest.param("load = Load(users=1)\n    " + IN_CONSTRUCTOR, {}, id="in the constructor of a Load"),
        pytest.param(VISITS + IN_CONSTRUCTOR, {"workers": 2}, id="in the constructor of a visitor"),
    ],
)
def test_stop_test_ends_the_test_and_its_message_is_shown(tmp_path, members, options):
    with RealRun(tmp_path, cap_s=60) as run:
        start(run, members, **options)
        result = run.finish()
    assert "raised StopTest: no rows are left" in result.console
    if IN_CONSTRUCTOR not in members:
        assert (result.returncode, (tmp_path / "stopped").exists()) == (0, True)
    if "command" not in options:
        assert "no rows are left" in str(result.verdict)
        assert not run.read_json("run.json")["load"].get("lost_workers")


@pytest.mark.extended
def test_the_web_ui_stays_open(tmp_path):
    with RealRun(tmp_path, cap_s=60) as run:
        start(run, IN_TASK, web=True)
        run.swarm(2)
        run.wait_for(lambda: run.request("stats/requests")["state"] == "stopped", "the end of the test")
        assert "no rows are left" in str(run.finish().verdict)
