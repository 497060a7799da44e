"""Every job is scheduled, and `make release-check` passes only if all of them did."""

import os
import re
import signal
import subprocess
import sys
import tomllib
from contextlib import closing
from pathlib import Path

import pytest
import yaml

from scripts import release_check
from tests.support import resume
from tests.support.components import require
from tests.support.processes import ROOT, Process, wait_until

NAMES = ("run", "soak")


def commit(root: Path, name: str, text: str) -> None:
    (root / name).parent.mkdir(exist_ok=True)
    (root / name).write_text(text)
    (root / name).chmod(0o755)
    subprocess.run(["git", "add", "."], cwd=root, check=True)
    subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a@b", "commit", "-qm", name], cwd=root, check=True)


@pytest.fixture
def root(tmp_path: Path) -> Path:
    """Each job adds its name to `calls`, and fails while a file of that name exists."""
    root = tmp_path / "checkout"
    subprocess.run([require("git"), "init", "-q", root], check=True)
    commit(root, ".gitignore", "build/\n")
    for name in NAMES:
        commit(root, f".ci/{name}", f"#!/bin/sh\necho {name} >>{tmp_path}/calls\ntest ! -e {tmp_path}/{name}\n")
    return root


def check(root: Path, *selected: str) -> tuple[int, list[str]]:
    (calls := root.parent / "calls").write_text("")
    return release_check.check(root, selected or NAMES, [[NAMES]]), calls.read_text().split()


def test_only_the_jobs_that_failed_run_again(root: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (root.parent / "run").touch()
    assert check(root) == (1, ["run", "soak"])
    (root.parent / "run").unlink()
    assert check(root) == (0, ["run"])
    assert [line.split()[:4:3] for line in capsys.readouterr().out.splitlines()[-3:-1]] == [["run", "2"], ["soak", "1"]]
    assert check(root) == (0, [])


def test_a_job_that_did_not_run_fails_the_check(root: Path) -> None:
    assert check(root, "soak") == (1, ["soak"])


def test_lanes_run_side_by_side_and_each_has_one_clone(root: Path) -> None:
    scripts = {
        "sends": f"touch built; echo | timeout 20 tee {root.parent}/pipe",
        "receives": f"timeout 20 cat {root.parent}/pipe; test ! -e built",
        "follows": f"test -e built; touch {root.parent}/ended",
        "later": f"test -e {root.parent}/ended",
    }
    os.mkfifo(root.parent / "pipe")
    for name, script in scripts.items():
        commit(root, f".ci/{name}", f"#!/bin/sh -e\n{script}\n")
    assert release_check.check(root, list(scripts), [[["sends", "follows"], ["receives"]], [["later"]]]) == 0
    assert not list(root.glob("build/*/*/source"))


@pytest.mark.extended
def test_an_interrupted_job_is_no_attempt_and_no_other_starts(root: Path) -> None:
    commit(root, ".ci/run", f"#!/bin/sh\ntouch {root.parent}/began\nwhile sleep 0.1; do :; done\n")
    commit(root, "scripts/release_check.py", Path(release_check.__file__).read_text())
    with closing(Process([sys.executable, str(root / "scripts/release_check.py"), *NAMES])) as process:
        wait_until((root.parent / "began").exists, "the first job")
        os.killpg(process.pid, signal.SIGINT)
        assert (process.wait(), "Traceback" in process.log()) == (1, False)
    assert not (root.parent / "calls").exists()
    assert not [*root.glob("build/*/*/attempts.json"), *root.glob("build/*/*/source")]


@pytest.mark.further
@pytest.mark.parametrize(("changed", "again"), [("a.py", ["run", "soak"]), ("docs/a.png", ["run"]), ("A.md", ["run"])])
def test_a_change_outdates_the_jobs_that_depend_on_it(root: Path, changed: str, again: list[str]) -> None:
    check(root)
    commit(root, changed, "new")
    assert check(root) == (0, again)


CONFTEST = """
from tests.support import resume

def pytest_addoption(parser): parser.addoption("--job"); parser.addoption("--variant")
def pytest_configure(config): resume.begin(config)
def pytest_collection_modifyitems(config, items): resume.select(config, items)
"""
MODULE = """
import pathlib, pytest

@pytest.fixture
def outside():
    yield pathlib.Path("..")
    assert not pathlib.Path("../{0}-teardown").exists()

def test_it(outside):
    with (outside / "calls").open("a") as calls: calls.write("{0} ")
    assert not (outside / "{0}").exists()
"""


@pytest.mark.extended
@pytest.mark.parametrize("workers", ["0", "1"])
def test_a_job_repeats_only_the_tests_that_have_not_passed(root: Path, workers: str) -> None:
    commit(root, "conftest.py", CONFTEST)
    for name in "abc":
        commit(root, f"cases/test_{name}.py", MODULE.format(name))
    env = os.environ | {release_check.PASSED_TESTS: str(root.parent / "passed"), "PYTHONPATH": str(ROOT)}

    def run(*failing: str, option: str = "--job=main") -> tuple[int, list[str]]:
        (calls := root.parent / "calls").write_text("")
        for name in failing:
            (root.parent / name).touch()
        command = [sys.executable, "-m", "pytest", "-p", "no:locust", option, "-n", workers]
        code = subprocess.run(command, cwd=root, env=env, check=False).returncode
        for name in failing:
            (root.parent / name).unlink()
        return code, calls.read_text().split()

    assert run("a", "b-teardown") == (1, ["a", "b", "c"])
    failures = (root.parent / resume.FAILURES).read_text().splitlines()
    assert len([line for line in failures if line.startswith("=== ")]) == 2
    assert run() == (0, ["a", "b"])
    assert run() == (0, [])
    assert run("c", option="--variant=oldest") == (1, ["a", "b", "c"])
    assert run(option="--variant=newest") == (0, ["a", "b", "c"])
    assert run(option="--variant=oldest") == (0, ["c"])


def test_uncommitted_changes_are_refused(root: Path) -> None:
    (root / "a.py").touch()
    assert check(root) == (2, [])


def test_the_workflow_runs_every_job() -> None:
    workflow = yaml.safe_load((ROOT / ".github/workflows/ci.yml").read_text())
    scheduled = [name for job in workflow["jobs"].values() for name in job["strategy"]["matrix"].get("job", ())]
    assert sorted(scheduled) == sorted(release_check.JOBS)


def test_the_changelog_begins_with_this_version() -> None:
    version = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
    sections = re.findall(r"^## (\d\S+)", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE)
    assert sections[0] == version
