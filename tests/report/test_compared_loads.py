"""`compare` names the differences in the load of real runs, wherever their options came from."""

from pathlib import Path

import pytest

from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.comparing import compare
from swarmproof.report.reading import read_contents
from tests.support.real_runs import RealRun

SCRIPT = """
from locust import constant, events, tag, task
from swarmproof import FastHttpUser

@events.init_command_line_parser.add_listener
def add_options(parser):
    parser.add_argument("--basket", type=int, default=1)
    parser.add_argument("--phrase", default="")

class Reader(FastHttpUser):
    wait_time = constant(0.1)

    @tag("read")
    @task
    def read(self):
        self.environment.events.request.fire(request_type="GET", name="/", response_time=1, response_length=0)

class Writer(Reader):
    pass
"""


def run_of(folder: Path, *arguments: str, settings: str = "") -> RunDirectory:
    folder.mkdir()
    (folder / "shop.py").write_text(SCRIPT)
    (folder / "locust.conf").write_text(settings)
    with RealRun(folder) as run:
        judged = ("--threshold", "fail_ratio < 1%", "-H", "http://127.0.0.1:1")
        run.start("shop.py", *judged, *arguments, command="locust", users=2, rate=None)
        run.finish()
        return run.directory


@pytest.mark.extended
def test_options_from_the_command_line_and_from_a_file_are_compared(tmp_path: Path) -> None:
    a = run_of(tmp_path / "a", "-t", "2s")
    b = run_of(tmp_path / "b", "-t", "3s", "Reader", settings="basket = 5\ntags = read\nphrase = open-sesame\n")
    found = {entry.what: entry.b for entry in compare(read_contents(a), read_contents(b)).differences}
    assert found == {"run time": "3 s", "classes": "Reader", "--basket": "5", "--tags": "read", "--phrase": "***"}
    assert "open-sesame" not in b.file("run.json").read_text()
