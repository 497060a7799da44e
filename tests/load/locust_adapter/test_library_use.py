"""A program that uses Locust as a library observes the same with and without swarmproof."""

import json
import sys
from pathlib import Path
from typing import Any

import pytest
from gevent import subprocess  # the server runs in a greenlet

from tests.users.http.differential.server import RecordingServer

PROGRAM = Path(__file__).with_name("library_program.py")
WITH_LIMIT = """
import sys, locust, gevent, swarmproof
from locust.argument_parser import get_parser
from locust.env import Environment

class Reader(swarmproof.FastHttpUser):
    host, wait_time = sys.argv.pop(), locust.constant(0.1)

    @locust.task
    def read(self):
        self.client.get("/")
        self.client.get("/status-500", name="/")

options = get_parser().parse_args(["--threshold", "fail_ratio<1%"])
environment = Environment(user_classes=[Reader], events=locust.events, parsed_options=options)
runner = environment.create_local_runner()
locust.events.init.fire(environment=environment, runner=runner)
runner.start(1, 1)
gevent.sleep(2)
runner.quit()
locust.events.quitting.fire(environment=environment, reverse=True)
sys.exit(environment.process_exit_code)
"""


def run(folder: Path, *arguments: Any) -> Any:
    command = [sys.executable, "-P", *arguments]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=60, check=False)


def observations(folder: Path, module: str) -> dict[str, Any]:
    with RecordingServer() as server:
        done = run(folder, PROGRAM, module, server.url)
    ways = dict(map(json.loads, done.stdout.splitlines()))
    assert len(ways) == 18, done.stderr
    for way, observed in ways.items():
        assert observed["requests"] == [seen.target for seen in server.seen].count(f"/{way}") == 3, way
    return ways


@pytest.mark.further
def test_runners_behave_as_without_the_import(tmp_path: Path) -> None:
    plain = observations(tmp_path, "locust")
    differences = [
        f"{way}: {name} is {value}, not {plain[way][name]}"
        for way, observed in observations(tmp_path, "swarmproof").items()
        for name, value in observed.items()
        if value != plain[way][name]
    ]
    assert not differences, "\n".join(differences)


@pytest.mark.further
def test_a_program_that_asks_for_a_verdict_gets_it(tmp_path: Path) -> None:
    with RecordingServer() as server:
        done = run(tmp_path, "-c", WITH_LIMIT, server.url)
    assert done.returncode == 4, done.stdout + done.stderr
