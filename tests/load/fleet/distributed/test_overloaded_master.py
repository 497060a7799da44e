"""A master that cannot keep up with its workers' messages still ends the load."""

from pathlib import Path

import pytest

from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.programs import LOCUST

#: Each message that the master handles makes the worker send another, so its queue is never empty.
SCRIPT = """
from gevent.monkey import get_original
from locust import User, constant, events, task
from swarmproof.fleet import extension

@events.init.add_listener
def register(runner, **_):
    def work(**_):
        runner.send_message("more")
        get_original("time", "sleep")(0.01)

    runner.register_message("work", work)
    runner.register_message("more", lambda **_: runner.send_message("work"))

class Talker(User):
    wait_time = constant(1000)

    @task
    def talk(self):
        for _ in range(200):
            self.environment.runner.send_message("work")
"""


@pytest.mark.extended
def test_the_run_time_ends_the_load(tmp_path: Path) -> None:
    (tmp_path / "locustfile.py").write_text(SCRIPT)
    port = free_ports(1)[0]
    options = f"--processes 1 --master-bind-host 127.0.0.1 --master-bind-port {port} --master-port {port}"
    arguments = [*options.split(), "--headless", "-u", "1", "-t", "3s"]
    done = LOCUST.run(*arguments, cwd=tmp_path, timeout=120)
    assert "--run-time limit reached" in done.stderr
