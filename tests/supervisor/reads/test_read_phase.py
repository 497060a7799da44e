"""Invariants and stores share one phase of final reads, which a new process completes if Locust cannot."""

import signal
from pathlib import Path
from typing import Any

import pytest

from swarmproof.records.run_directory import RunDirectory
from tests.support.leftovers import await_nothing_left
from tests.support.processes import wait_until
from tests.support.programs import Command, swarmproof

#: The store is a folder. `readers` gets a line for each final read: what was read, and whether the load's process did.
SCRIPT = """
import os, pathlib, signal, time
from locust import constant, events
from locust.runners import MasterRunner
from swarmproof import StoreUser, invariant

data, pool, stage = pathlib.Path("data"), {"is_open": True}, ["new"]
data.mkdir(exist_ok=True)
when_read = lambda: None

def note(what):
    with open("readers", "a") as file:
        print(what, stage[0], file=file)

@events.test_start.add_listener
def _(**_):
    stage[0] = "loaded"
    pathlib.Path("began").touch()

class Folder(StoreUser):
    wait_time = constant(0.005)

    def connect(self, node):
        assert pool["is_open"] or not os.path.exists("began")
        return object()

    def disconnect(self):
        pass

    def put(self, key, value):
        (data / "new").write_text(value)
        (data / "new").rename(data / key.replace("/", "-"))

    def get(self, key):
        if os.path.exists("began") and not self.environment.runner.user_count:
            note("store")
            when_read()
        file = data / key.replace("/", "-")
        return file.read_text() if file.exists() else None
"""
INVARIANT = """
@invariant
def holds():
    note("invariant")
"""
KILLED_DURING_THE_LOAD = """
import gevent
def die_after_two_seconds_are_recorded():
    while pathlib.Path("runs/latest/progress.jsonl").read_text().count('"at_ns"') < 2:
        gevent.sleep(0.05)
    os.kill(os.getpid(), signal.SIGKILL)
events.spawning_complete.add_listener(lambda **_: gevent.spawn_later(0.5, die_after_two_seconds_are_recorded))
"""
CLOSES_ITS_POOL = "events.test_stop.add_listener(lambda **_: pool.update(is_open=False))"
NO_POOL_IN_THE_MASTER = (
    "events.init.add_listener(lambda runner, **_: pool.update(is_open=not isinstance(runner, MasterRunner)))"
)
ARGUMENTS = ("run", "folder.py", "-u", "1", "-H", "tcp://127.0.0.1:9", "-t")


def _run(folder: Path, addition: str, *arguments: str) -> int:
    (folder / "folder.py").write_text(SCRIPT + addition)
    return swarmproof(*ARGUMENTS, *arguments, directory=folder).returncode


def _readers(folder: Path) -> list[str]:
    return list(dict.fromkeys((folder / "readers").read_text().splitlines()))


def _stored(folder: Path, name: str) -> Any:
    return RunDirectory.open(folder / "runs" / "latest").read_json(name)


@pytest.mark.extended
def test_the_process_of_the_load_reads_the_application_and_then_the_stores(tmp_path: Path) -> None:
    assert _run(tmp_path, INVARIANT, "2s") == 0
    assert _readers(tmp_path) == ["invariant loaded", "store loaded"]


@pytest.mark.extended
def test_a_new_process_reads_the_stores_of_a_killed_locust(tmp_path: Path) -> None:
    assert _run(tmp_path, INVARIANT + KILLED_DURING_THE_LOAD, "60s") == 3
    facts = _stored(tmp_path, "run.json")
    found = facts["final_reads"]["store"]
    assert (_readers(tmp_path), facts["invariants"][0]["outcome"]) == (["store new"], "undecided")
    assert found["nodes"]["n1"] == found["keys"] > 0


@pytest.mark.extended
@pytest.mark.parametrize(
    ("addition", "workers"), [(CLOSES_ITS_POOL, "0"), (NO_POOL_IN_THE_MASTER, "1")], ids=["closed", "master"]
)
def test_a_new_process_reads_where_the_script_has_left_no_client(tmp_path: Path, addition: str, workers: str) -> None:
    assert _run(tmp_path, INVARIANT + addition, "2s", "--workers", workers) == 0
    assert _readers(tmp_path) == ["invariant loaded", "store new"]


@pytest.mark.extended
def test_reads_that_have_begun_are_not_repeated_after_a_crash(tmp_path: Path) -> None:
    assert _run(tmp_path, "when_read = lambda: os._exit(7)", "2s") == 3
    assert _readers(tmp_path) == ["store loaded"]
    assert "problem" in _stored(tmp_path, "run.json")["final_reads"]["store"]


@pytest.mark.extended
@pytest.mark.parametrize("is_reading", [False, True])
def test_the_first_ctrl_c_leaves_the_final_reads_complete(tmp_path: Path, is_reading: bool) -> None:
    (tmp_path / "folder.py").write_text(SCRIPT + "when_read = lambda: time.sleep(0.1)")
    command = Command(*ARGUMENTS, "2s" if is_reading else "60s", directory=tmp_path)
    try:
        command.read_until(" failed ")
        if is_reading:
            wait_until((tmp_path / "readers").exists, "the first final read")
        command.signal(signal.SIGINT)
        command.read_until("verdict VALID")
        await_nothing_left(command.mark)
    finally:
        command.close()
    assert (_readers(tmp_path), _stored(tmp_path, "run.json")["interrupted"]) == (["store loaded"], not is_reading)
