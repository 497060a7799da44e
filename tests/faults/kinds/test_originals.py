"""A fault keeps a copy of a data folder that the run did not create, before it damages anything there."""

import errno
import os
import shutil
import signal
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from swarmproof.faults.schedule import parse_fault
from swarmproof.records.run.faults import read_faults
from swarmproof.supervisor.search.disk_limit import DiskLimit
from swarmproof.systems.command.target import CommandTarget
from swarmproof.targets.base import Context
from swarmproof.targets.originals import NotKept, Originals
from tests.support.components import require_disks
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun

FILES = {"log": b"1\n2\n3\n" * 100, "old/segment": b"0\n"}
IDLE = "import time; print('ready', flush=True); time.sleep(300)"
# It rewrites its log in place, so a write that fails or is not synced destroys it.
REWRITER = """
import time
print("ready", flush=True)
while True:
    with open("db/log", "wb") as log:
        log.write(b"new\\n" * 2000)
    time.sleep(0.005)
"""
REPAIRER = f"""
import os
if os.path.exists("started"):
    open("db/log", "wb").write(b"repaired")
open("started", "w").close()
{IDLE}
"""


def contents(folder) -> dict[str, bytes]:
    return {str(path.relative_to(folder)): path.read_bytes() for path in Path(folder).rglob("*") if path.is_file()}


@pytest.fixture
def db(tmp_path):
    (tmp_path / "db/old").mkdir(parents=True)
    for name, data in FILES.items():
        (tmp_path / "db" / name).write_bytes(data)
    os.utime(tmp_path / "db/old/segment", (1, 1))
    return (tmp_path / "db").resolve()


@pytest.fixture
def strike(guard, run, harness, tmp_path, monkeypatch):
    """Start a program, inject and heal a fault, and stop it. Returns the record and the number of starts."""
    monkeypatch.setattr("swarmproof.faults.kinds.damage.SETTLED_AFTER_S", 0.1)

    def strike(kind, program=IDLE, *, disk=None, data="db", before=()):
        if disk:
            require_disks()
        around, command = Context(guard, run.nodes_dir, disk=disk), [sys.executable, "-c", program]
        target = CommandTarget(command, around, name="app", ready="log:ready", cwd=tmp_path, data=data, before=before)
        target.start()
        try:
            seen = harness(target)
            record = seen.engine.inject_spec(parse_fault(f"{kind} app @0s for 0.05s"))
            wait_until(lambda: not seen.engine.active(), "the end of the fault")
            return record, target.members[0].process.starts
        finally:
            target.stop()

    return strike


@pytest.mark.parametrize("kind", ["bit-flip", "log-truncate"])
def test_a_damaged_log_leaves_a_private_copy_of_its_folder(kind, db, run, strike) -> None:
    record, _ = strike(kind)
    assert contents(db) != FILES
    assert contents(record.originals[str(db)]) == FILES
    (private,) = run.originals
    assert (Path(record.originals[str(db)]).parent, private.stat().st_mode & 0o077) == (private.resolve(), 0)


@pytest.mark.extended(keep=["power"])
@pytest.mark.further
@pytest.mark.parametrize("kind", ["power", "disk-full", "io-error"])
def test_a_fault_of_the_disk_keeps_the_data_from_before_the_start(kind, db, strike) -> None:
    record, _ = strike(kind, REWRITER, disk="journal")
    assert contents(db) != FILES
    assert contents(record.originals[str(db)]) == FILES


@pytest.mark.further
def test_a_fault_that_damages_nothing_leaves_no_copy(db, run, strike) -> None:
    record, _ = strike("pause", disk="journal")
    assert (record.took_effect, record.originals, run.originals, contents(db)) == (True, {}, [], FILES)


def test_a_node_keeps_the_log_that_it_has_repaired(db, strike) -> None:
    record, _ = strike("bit-flip", REPAIRER)
    assert contents(db) == FILES | {"log": b"repaired"}
    assert contents(record.originals[str(db)]) == FILES


def test_without_room_for_the_copy_the_node_is_not_even_killed(db, run, strike, monkeypatch) -> None:
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=100))
    record, starts = strike("bit-flip")
    assert (record.is_withdrawn, starts, contents(db), run.originals) == (True, 1, FILES, [])


@pytest.mark.parametrize(
    ("kind", "disk"), [("log-truncate", None), pytest.param("power", "journal", marks=pytest.mark.further)]
)
def test_a_copy_that_fails_refuses_the_fault(kind, disk, *, db, run, strike, monkeypatch) -> None:
    def fail(*_, **__):
        raise OSError(5, "Input/output error")

    monkeypatch.setattr(shutil, "copy2", fail)
    record, _ = strike(kind, disk=disk)
    assert (record.took_effect, record.is_withdrawn, contents(db), run.originals) == (False, False, FILES, [])
    assert "no copy of it could be kept" in record.error


@pytest.mark.parametrize("name", ["lost+found", "old/lost+found", "private"])
def test_only_the_volumes_own_folder_may_be_unreadable(name, db, run, monkeypatch) -> None:
    (closed := db / name).mkdir()
    iterdir = Path.iterdir

    def entries(path):  # no mode keeps root out
        if path == closed:
            raise OSError(errno.EACCES, "Permission denied", str(path))
        return iterdir(path)

    monkeypatch.setattr(Path, "iterdir", entries)
    monkeypatch.setattr(os, "access", lambda path, _: path != closed)
    originals = Originals(db, run.nodes_dir / "app")
    if name == "lost+found":
        assert contents(originals.keep()) == FILES
    else:
        with pytest.raises(NotKept, match="can read") as refusal:
            originals.keep()
        assert "--out" not in str(refusal.value)


def test_a_lack_of_room_names_the_option(db, run, monkeypatch) -> None:
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=100))
    with pytest.raises(NotKept, match="--out"):
        Originals(db, run.nodes_dir / "app").check()


def test_the_runs_own_folder_is_not_copied_and_no_link_is_followed_out_of_it(db, run, strike) -> None:
    fill = ["sh", "-c", "echo own > {data}/own; sleep 0.05; touch db/log; ln -s $PWD/db/log {data}/theirs"]
    record, _ = strike("bit-flip", data="{data}", before=[fill])
    assert (record.took_effect, contents(db), run.originals) == (True, FILES, [])


def test_a_search_that_is_short_of_space_keeps_the_copy(db, run, strike, monkeypatch) -> None:
    record, _ = strike("bit-flip")
    monkeypatch.setattr("swarmproof.supervisor.search.disk_limit.worst_of", lambda _: SimpleNamespace(directory=None))
    DiskLimit(0).apply([SimpleNamespace(directory=run.path, severity=0)])
    assert contents(record.originals[str(db)]) == FILES


@pytest.mark.extended
@pytest.mark.parametrize("is_killed", [False, True])
def test_the_result_says_where_the_copy_is(db, tmp_path, is_killed) -> None:
    (tmp_path / "look.py").write_text(
        "from locust import HttpUser, task\n\nclass Look(HttpUser):\n    @task\n    def look(self):\n"
        "        self.client.get('/')\n"
    )
    server = f"{sys.executable} -m http.server -b 127.0.0.1 {{port}}"
    plan = {
        "target": [{"kind": "command", "name": "app", "command": server, "data": "db"}],
        "load": {"locustfile": "look.py"},
    }
    with RealRun(tmp_path) as run:
        run.start(plan, until_stopped=True)
        run.after(10, run.requests)
        run.fault("bit-flip app")
        console = run.stop(signal.SIGKILL if is_killed else signal.SIGINT).console
    copy = read_faults(run.directory)[0].originals[str(db)]
    assert (contents(db) != FILES, contents(copy)) == (True, FILES)
    assert console.count(Path(copy).parent.name) >= (1 if is_killed else 2)
    assert is_killed or copy in run.directory.file("report.html").read_text()
