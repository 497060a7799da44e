"""One program starts Locust, from a job that other users cannot read."""

import os
from pathlib import Path

import grimp
import pytest

from swarmproof.load.options.plan_context import PlanContext
from swarmproof.load.startup.arguments import Question
from swarmproof.load.startup.jobs import (
    InspectJob,
    Job,
    LoadJob,
    ReadJob,
    RolesJob,
    job_environment,
    take_job,
)
from tests.support.programs import swarmproof

CONTEXT = PlanContext(["tcp://127.0.0.1:8000"], True, {8000: 9000})
SCRIPT = """
import json, os, pathlib, psutil
from locust import User, constant, events, task

@events.init_command_line_parser.add_listener
def _(parser):
    parser.add_argument("--word", is_secret=True)

class Looker(User):
    wait_time = constant(0.1)

    @task
    def look(self):
        shown = " ".join([*psutil.Process().cmdline(), *psutil.Process().parent().cmdline()])
        pathlib.Path("seen").write_text(f"{self.environment.parsed_options.word[::-1]} {shown}")
        events.request.fire(request_type="x", name="x", response_time=1, response_length=0)
"""


@pytest.mark.parametrize(
    "job",
    [
        InspectJob(Question(["-u", "2"], {"-u": 1}, "a.py", plan_options={"depth": 2}), 5),
        LoadJob("own", ["--tags", "é"], CONTEXT, "settings.json"),
        ReadJob("main", [], CONTEXT),
        RolesJob("own", [], CONTEXT, ["127.0.0.1:1"], [], is_loaded=True),
    ],
)
def test_a_job_arrives_unchanged_and_is_not_passed_on(job: Job, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "environ", job_environment(job))
    assert (take_job(), take_job()) == (job, None)


@pytest.mark.extended
def test_an_option_reaches_locust_through_neither_its_command_line_nor_a_file(tmp_path: Path) -> None:
    secret = "open-sesame-4711"
    (tmp_path / "look.py").write_text(SCRIPT)
    swarmproof("run", "look.py", "-H", "http://127.0.0.1:1", "-t", "1s", "--word", secret, directory=tmp_path)
    assert (tmp_path / "seen").read_text().startswith(secret[::-1])
    assert [path for path in tmp_path.rglob("*") if path.is_file() and secret.encode() in path.read_bytes()] == []


@pytest.mark.further
def test_the_extension_has_no_import_cycle() -> None:
    graph = grimp.build_graph("swarmproof", cache_dir=None)
    packages = "web load.process load.final_reading load.setups load.fleet load.control load.script load.startup"
    modules = {one for package in packages.split() for one in graph.find_descendants(f"swarmproof.{package}")}
    assert [one for one in modules if modules & _both_ways(graph, one)] == []


def _both_ways(graph: grimp.ImportGraph, module: str) -> set[str]:
    return graph.find_upstream_modules(module) & graph.find_downstream_modules(module)
