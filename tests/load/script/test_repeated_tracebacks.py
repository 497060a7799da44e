"""Users that die of one cause print one traceback, and are counted."""

import subprocess

import pytest

from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.console import answers_in
from tests.support.programs import module

SCRIPT = """
from locust import User, constant, task
from swarmproof import Metric

size = Metric("size")

class Living(User):
    fixed_count, wait_time = 11, constant(0.2)

    @task
    def work(self):
        size.add(1)
        self.environment.events.request.fire(request_type="GET", name="/", response_time=1, response_length=0)
        1 / 0

    def on_stop(self):
        [].pop()

class Dying(Living):
    fixed_count = 9

    def on_start(self):
        {}["token"]
"""
LOCUST = "locust --headless --only-summary -f users.py"
PLAN = "swarmproof.commands.cli run users.py"
FLEET = f"{LOCUST} --processes 2 --master-bind-host 127.0.0.1 --master-bind-port PORT --master-port PORT"
FURTHER = [f"{PLAN} --workers 2", FLEET, f"{LOCUST} --details", f"{PLAN} --details"]


@pytest.mark.usefixtures("without_details")
@pytest.mark.parametrize("command", [LOCUST, *(pytest.param(words, marks=pytest.mark.extended) for words in FURTHER)])
def test_a_traceback_is_printed_once(tmp_path, command):
    (tmp_path / "users.py").write_text(SCRIPT)
    name, *words = f"{command} -u 20 -r 20 -t 2s --threshold p99<1s".replace("PORT", str(*free_ports(1))).split()
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    done = module(name).run(*words, cwd=tmp_path, timeout=90, **streams)
    output = done.stdout
    (tmp_path / "output.txt").write_text(output)
    assert done.returncode == 2, output
    if "--details" in command:
        assert output.count('{}["token"]') >= 9
        assert output.index("\nchecks ") < output.index("\nverdict ")
        return
    assert output.count('{}["token"]') == 1, output
    assert output.count("1 / 0") == (0 if command.startswith(PLAN) else 1), "a plan has Locust's messages in its log"
    assert "× KeyError at users.py:23" in output
    assert "9 users gave up" in answers_in(output)["test"]
