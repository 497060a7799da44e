"""The workflows in docs/guides/ci.md are YAML of the right shape, and their shell steps run as they are written."""

import os
import re
import subprocess
import sysconfig
import venv
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.documents.commands import all_blocks, files_of, steps_of
from tests.support.components import require
from tests.support.processes import ROOT

PAGE = "docs/guides/ci.md"
STEP_DEADLINE_S = 240
PLAN = """
[[target]]
kind = "command"
command = "python server.py {port}"

[load]
locustfile = "locustfile.py"
users = 70
run_time = "1m"
"""
LOCUSTFILE = """
from locust import constant_pacing, task
from swarmproof import FastHttpUser

class Visitor(FastHttpUser):
    wait_time = constant_pacing(0.5)

    @task
    def home(self):
        self.client.get("/", expect=200)
"""
SERVER = """
import sys, gevent.pywsgi

def application(environment, start_response):
    gevent.sleep({delay_s})
    start_response("200 OK", [])
    return []

gevent.pywsgi.WSGIServer(("127.0.0.1", int(sys.argv[1])), application, log=None).serve_forever()
"""


class Runner:
    """A checkout of a pull request that changes a server's delay, and a Python without swarmproof."""

    def __init__(self, folder: Path, *, before_s: float, after_s: float) -> None:
        require("git")
        if not (ROOT / ".git").exists():
            pytest.skip("the workflows install from a git repository")
        self._environment = {
            "PATH": f"{_python_with_dependencies(folder)}{os.pathsep}{os.defpath}",
            "HOME": str(folder),
            "PIP_NO_INDEX": "1",
            "PIP_NO_BUILD_ISOLATION": "0",  # pip inverts this one: it builds with the installed setuptools
            "PIP_COMPILE": "0",
        }
        (folder / ".gitconfig").write_text("[user]\nname = Test\nemail = test@example.com\n")
        self.checkout = folder / "checkout"
        self.checkout.mkdir()
        (self.checkout / "plan.toml").write_text(PLAN)
        (self.checkout / "locustfile.py").write_text(LOCUSTFILE)
        self.run("git init")
        for delay_s in (before_s, after_s):
            (self.checkout / "server.py").write_text(SERVER.format(delay_s=delay_s))
            self.run("git add . && git commit -m 'Set the delay'")
        self.base_sha = self.run("git rev-parse HEAD~").strip()

    def run(self, command: str, variables: dict[str, str] | None = None, *, code: int | None = 0) -> str:
        """Return the output of a step, which must exit with `code` unless that is None."""
        done = subprocess.run(
            ["bash", "-euc", command],
            cwd=self.checkout,
            env=self._environment | (variables or {}),
            capture_output=True,
            text=True,
            timeout=STEP_DEADLINE_S,
            check=False,
        )
        assert code in (None, done.returncode), f"$ {command}\n{done.stdout}{done.stderr}"
        return done.stdout


def test_every_command_of_the_workflows_is_where_a_runner_looks_for_it() -> None:
    github, gitlab = [block for block in all_blocks() if block.document == PAGE and block.info[:4] == "yaml"]
    assert [step["run"] for step in _of_github(yaml.safe_load(github.text))] == [
        shown.command for shown in steps_of(github)
    ]
    assert _of_gitlab(yaml.safe_load(gitlab.text)) == [shown.command for shown in steps_of(gitlab)]


@pytest.mark.extended
@pytest.mark.timeout(600)
def test_the_github_workflow_passes_a_faster_version(tmp_path: Path) -> None:
    runner = Runner(tmp_path, before_s=0.4, after_s=0.1)
    context = {"vars.SWARMPROOF_GIT_URL": ROOT.as_uri(), "github.event.pull_request.base.sha": runner.base_sha}
    workflow = re.sub(r"\$\{\{ (\S+) }}", lambda match: context[match[1]], files_of(PAGE)["load.yml"])
    summary = tmp_path / "summary"
    for step in _of_github(yaml.safe_load(workflow)):
        summary.write_text("")  # each step gets an empty file
        variables = {"GITHUB_STEP_SUMMARY": str(summary), **step.get("env", {})}
        runner.run(step["run"], variables, code=None if step.get("continue-on-error") else 0)
    assert "| request | figure |" in summary.read_text("utf-8")


@pytest.mark.extended
@pytest.mark.timeout(600)
def test_the_gitlab_workflow_fails_a_slower_version(tmp_path: Path) -> None:
    runner = Runner(tmp_path, before_s=0.1, after_s=0.4)
    workflow = yaml.safe_load(files_of(PAGE)["gitlab-ci.yml"])
    variables = {"SWARMPROOF_GIT_URL": ROOT.as_uri(), "CI_MERGE_REQUEST_DIFF_BASE_SHA": runner.base_sha}
    variables |= workflow["load"]["variables"]
    *steps, comparison = _of_gitlab(workflow)
    for step in steps:
        runner.run(step, variables)
    runner.run(comparison, variables, code=4)
    artifacts = workflow["load"]["artifacts"]
    for pattern in (*artifacts["paths"], artifacts["reports"]["junit"]):
        assert len(list(runner.checkout.glob(pattern))) == 1, pattern


def _python_with_dependencies(folder: Path) -> Path:
    """Return the `bin` of a new environment that borrows all our packages but swarmproof, so pip downloads nothing."""
    borrowed = folder / "borrowed"
    borrowed.mkdir()
    for package in Path(sysconfig.get_path("purelib")).iterdir():
        if "swarmproof" not in package.name:
            (borrowed / package.name).symlink_to(package)
    venv.create(folder / "venv", symlinks=True)
    (packages,) = folder.glob("venv/lib/*/site-packages")
    (packages / "borrowed.pth").write_text(f"{borrowed}\n")
    pip = folder / "venv/bin/pip"
    pip.write_text('#!/bin/sh\nexec python -m pip "$@"\n')
    pip.chmod(0o755)
    return pip.parent


def _of_github(workflow: dict[str, Any]) -> list[dict[str, Any]]:
    (job,) = workflow["jobs"].values()
    return [step for step in job["steps"] if "run" in step]


def _of_gitlab(workflow: dict[str, Any]) -> list[str]:
    (job,) = workflow.values()
    return [*job["before_script"], *job["script"]]
