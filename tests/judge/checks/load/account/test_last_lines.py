"""The line `test` of a real run says which users never got to their tasks, and which replies were checked."""

import pytest

from tests.support.console import answers_in
from tests.support.programs import swarmproof

PLAN = """
[[target]]
kind = "envelope"

[load]
locustfile = "script.py"
"""
SCRIPT = """
import itertools, time
from locust import constant, task
from swarmproof import EnvelopeUser

numbers = itertools.count()

class Caller(EnvelopeUser):
    wait_time = constant(0.1)

    def on_start(self):
        if next(numbers) < {stuck}:
            time.sleep(600)

    @task
    def call(self):
        self.client.{method}(b"hello")
"""


@pytest.mark.extended
@pytest.mark.usefixtures("without_details")
@pytest.mark.parametrize(("method", "stuck"), [("echo", 0), ("request", 2)])
def test_the_line_has_only_what_happened(tmp_path, method, stuck):
    (tmp_path / "plan.toml").write_text(PLAN)
    (tmp_path / "script.py").write_text(SCRIPT.format(method=method, stuck=stuck))
    done = swarmproof("run", "plan.toml", "-u", "5", "-r", "5", "-t", "4s", directory=tmp_path)
    print(done.stdout, done.stderr)
    line = answers_in(done.stdout)["test"]
    assert (f"({stuck} still in on_start" in line, "payloads" in line) == (stuck > 0, method == "echo")
