"""The plan decides what load it is, whatever Locust's settings on this machine say and whatever lies around."""

import os
from pathlib import Path
from typing import Any

import pytest

from swarmproof.load.startup.settings import BUILT_IN, USER_SCRIPT, Settings
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from tests.support.console import assert_exit
from tests.support.processes import ROOT
from tests.support.programs import module

FOREIGN = {"LOCUST_TAGS": "nothing", "LOCUST_USERS": "7", "SWARMPROOF_RATE": "5", "LOCUST_USER_CLASSES": "Nobody"}
LOCUST_CONF = "master = true\nusers = 3\nstop-timeout = 2\n"
OWN_LOAD = """
from locust import User, constant, task

import beside


class Mine(User):
    wait_time = constant(0.02)

    @task
    def go(self):
        self.environment.events.request.fire(
            request_type="own", name="request", response_time=1, response_length=1, exception=None, context={}
        )
"""


def run(directory: Path, *arguments: str, **variables: str) -> tuple[str, dict[str, Any]]:
    """What a run says, and its run.json."""
    done = module("swarmproof", "-P").run(
        *("run", *arguments),
        cwd=directory,
        env={**os.environ, "PYTHONPATH": str(ROOT), "HOME": str(directory), **variables},
        timeout=90,
    )
    assert_exit(done, 0)
    facts: dict[str, Any] = RunDirectory.open(directory / "runs" / "latest").read_json(RUN_JSON)
    return done.stdout, facts


@pytest.mark.extended
def test_a_built_in_scenario_is_what_its_plan_says(tmp_path: Path) -> None:
    (tmp_path / "locust.conf").write_text(LOCUST_CONF)
    (tmp_path / ".locust.conf").write_text("exclude-tags = everything\n")
    for name in ("users", "servers", "records", "locustfiles", "swarmproof"):
        (tmp_path / f"{name}.py").write_text("raise SystemExit('a module of the user was imported')\n")
    said, facts = run(tmp_path, "envelope", "-t", "2s", "-u", "4", **FOREIGN)
    settings = facts["locust_settings"]
    assert settings["applied"] == []
    assert {"tags (LOCUST_TAGS)", "users (locust.conf)", "rate (SWARMPROOF_RATE)"} <= set(settings["ignored"])
    assert "not used" in said
    assert not facts["load"]["rate"]


@pytest.mark.extended
def test_a_locustfile_of_ones_own_keeps_its_settings_but_not_against_the_plan(tmp_path: Path) -> None:
    (tmp_path / "locust.conf").write_text(LOCUST_CONF)
    (tmp_path / "beside.py").write_text("")
    (tmp_path / "own.py").write_text(OWN_LOAD)
    (tmp_path / "plan.toml").write_text(
        '[load]\nlocustfile = "own.py"\nhost = "http://127.0.0.1:1"\nusers = 2\nrun_time = "2s"\n'
    )
    said, facts = run(tmp_path, "plan.toml", LOCUST_LOGLEVEL="DEBUG")
    assert facts["locust_settings"] == {
        "applied": ["loglevel (LOCUST_LOGLEVEL)", "stop-timeout (locust.conf)"],
        "ignored": ["master (locust.conf)", "users (locust.conf)"],
    }
    assert "Locust's own settings apply too: loglevel (LOCUST_LOGLEVEL), stop-timeout (locust.conf)" in said


@pytest.mark.parametrize(("source", "tags"), [(USER_SCRIPT, True), (BUILT_IN, False)])
def test_options_are_known_however_they_are_written(source: str, tags: bool, tmp_path: Path) -> None:
    settings = Settings(source, tmp_path / "settings.json")
    assert settings.applies("--tags", "locust.conf") is tags
    assert not settings.applies("run_time", "locust.conf")
    assert not settings.applies("--master", "LOCUST_MODE_MASTER")
