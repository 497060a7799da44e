"""With `--stop-timeout`, no task is cut off, even if a user's think time ends just as it is stopped."""

from tests.support.programs import LOCUST

SCRIPT = """
import pathlib, time
from locust import User, constant, events, task
from swarmproof.fleet import extension

begun, ended = [], []

class Busy(User):
    wait_time = constant(0.02)

    @task
    def work(self):
        begun.append(self)
        time.sleep(0.001)
        ended.append(self)

    def on_stop(self):
        until = time.monotonic() + 0.001  # makes gevent run timers between the kills
        while time.monotonic() < until:
            pass

@events.test_stop.add_listener
def count(**_):
    pathlib.Path("counts").write_text(f"{len(begun)} {len(ended)}")
"""


def test_a_user_that_is_being_stopped_begins_no_task(tmp_path):
    (tmp_path / "locustfile.py").write_text(SCRIPT)
    load = ["--headless", "-u", "200", "-r", "200", "-t", "1s", "--stop-timeout", "20", "--threshold", "max < 60s"]
    LOCUST.run(*load, cwd=tmp_path, capture_output=False)
    begun, ended = map(int, (tmp_path / "counts").read_text().split())
    assert begun == ended > 0
