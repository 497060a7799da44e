"""Failed asserts and timeouts count although `request.measure` or a listener keeps them from Locust."""

import pytest

from tests.end_to_end.planted.sweep import SERVER
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun

SCRIPT = """
import contextlib, os, gevent, locust, swarmproof
from locust import events
from locust.exception import RescheduleTask

IS_WRONG = os.environ["IS_WRONG"] == "True"

@events.request.add_listener
def leave_task(request_type, exception, **_):
    if exception and request_type == "GET":
        raise RescheduleTask

def work(user):
    with events.request.measure("RPC", "checked"):
        assert not IS_WRONG
    with events.request.measure("RPC", "misspelt"):
        IS_WRONG and resutl
    with contextlib.suppress(gevent.Timeout), events.request.measure("RPC", "slow"), gevent.Timeout(0.01):
        IS_WRONG and gevent.sleep(60)
    with user.client.get("/", catch_response=True) as response:
        IS_WRONG and response.failure("wrong")
        assert not IS_WRONG

class Stock(locust.HttpUser):
    load, tasks = swarmproof.Load(users=1, iterations=2), [work]

class Ours(swarmproof.FastHttpUser):
    load, tasks = swarmproof.Load(users=1, iterations=2), [work]
"""


@pytest.mark.further
@pytest.mark.extended(keep=["True"])
@pytest.mark.parametrize("is_wrong", [True, False])
def test_each_hidden_exception_counts_once(tmp_path, is_wrong):
    (tmp_path / "script.py").write_text(SCRIPT)
    with RealRun(tmp_path, env={"IS_WRONG": str(is_wrong)}) as run:
        server = run.python(str(SERVER), "log")
        host = f"http://127.0.0.1:{wait_until(lambda: run.stdout(server).strip(), 'the server', 60)}"
        run.start("script.py", "-H", host, "--tolerate=lag", rate=None)
        result = run.finish()
    errors = result.directory.read_json("run.json")["load"].get("user_errors", [])
    counts = sorted((error["is_check"], error["count"]) for error in errors)
    assert counts == [(False, 4), (True, 4), (True, 4)] * is_wrong
    assert (result.returncode, result.fields.total.count, result.fields.total.failed) == (is_wrong, 16, 16 * is_wrong)
