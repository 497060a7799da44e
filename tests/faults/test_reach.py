"""A fault counts only if it reached the process that serves, and that process's data."""

import shlex
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from swarmproof.faults.schedule import FaultSpec
from swarmproof.records.run_directory import RunDirectory
from swarmproof.systems.command.target import CommandTarget
from swarmproof.targets.base import Context
from swarmproof.targets.runtime.guard import Guard
from tests.faults.conftest import Harness
from tests.support.components import require_clocks, require_disks
from tests.support.processes import wait_until

SERVER = """
import signal, socket, sys, time
signal.signal(signal.SIGHUP, lambda *_: None)
listener = socket.create_server(("127.0.0.1", 0))
print("ready", flush=True)
while sys.argv[1] == "reads":
    time.time(), time.sleep(0.02)
time.sleep(300)
"""
# Syncs its standard output, which is in the data folder, after the files that it is given.
WRITER = """
import contextlib, os, sys, time
files = [os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND) for path in sys.argv[1:]]
output = os.open("data/out.log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
print("ready", flush=True)
os.dup2(output, 1)
for _ in range(30000):
    for file in (*files, 1):
        with contextlib.suppress(OSError):
            os.write(file, b"line")
            os.fsync(file)
    time.sleep(0.01)
"""


def server(how: str) -> str:
    return shlex.join([sys.executable, "-c", SERVER, how])


@pytest.mark.further
@pytest.mark.parametrize(
    ("start", "took_effect"),
    [(server("reads"), True), (f"env -u LD_PRELOAD {server('reads')}", False), (server("idle"), False)],
    ids=["reached", "without the library", "idle"],
)
def test_a_script_that_reads_the_clock_does_not_speak_for_its_server(
    *,
    guard: Guard,
    run: RunDirectory,
    harness: Callable[..., Harness],
    monkeypatch: pytest.MonkeyPatch,
    start: str,
    took_effect: bool,
) -> None:
    require_clocks()
    if not took_effect:
        monkeypatch.setattr("swarmproof.faults.kinds.clock.Clock.effect_within_s", 0.5)
    command = ["sh", "-c", f"{start} & while sleep 0.05; do date; done"]
    target = CommandTarget(command, Context(guard, run.nodes_dir, clock=True), name="app", ready="log:ready")
    target.start()
    record = harness(target).engine.inject("clock", "app")
    target.stop()
    assert record.took_effect == took_effect, record.error


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(("script", "took_effect"), [("exec {}", True), ("trap : HUP; {}; :", False)])
def test_a_signal_that_stays_with_the_script_has_no_effect(
    guard: Guard, run: RunDirectory, harness: Callable[..., Harness], script: str, took_effect: bool
) -> None:
    command = ["sh", "-c", script.format(server("idle"))]
    target = CommandTarget(command, Context(guard, run.nodes_dir), name="app", ready="log:ready")
    target.start()
    options = (("signal", "HUP"), ("exit_within", "200ms"))
    record = harness(target).engine.inject_spec(FaultSpec("signal", "app", at_s=0.0, options=options))
    wait_until(lambda: record.error or "kept running" in record.observed, "the end of the fault")
    target.stop()
    assert record.took_effect == took_effect, record.error


@pytest.mark.further
@pytest.mark.parametrize(
    "kind",
    ["disk-full", "bit-flip", "log-truncate"]
    + [pytest.param(kind, marks=pytest.mark.extended) for kind in ("io-error", "slow-fsync")],
)
@pytest.mark.parametrize("paths", [["data/wal"], [], ["data/wal", "binlog"]], ids=["data", "output", "elsewhere"])
def test_a_disk_fault_counts_only_if_it_reached_the_data(
    *,
    guard: Guard,
    run: RunDirectory,
    tmp_path: Path,
    harness: Callable[..., Harness],
    monkeypatch: pytest.MonkeyPatch,
    kind: str,
    paths: list[str],
) -> None:
    require_disks()
    if not paths:
        monkeypatch.setattr("swarmproof.faults.kinds.storage._OnDisk.effect_within_s", 0.5)
    monkeypatch.setattr("swarmproof.faults.kinds.storage.STOPS_WITHIN_S", 0.0)
    (tmp_path / "data").mkdir()
    around = Context(guard, run.nodes_dir, disk="journal")
    command = [sys.executable, "-c", WRITER, *paths]
    target = CommandTarget(command, around, name="app", ready="log:ready", cwd=tmp_path, data="data")
    target.start()
    log = tmp_path / "data" / "out.log"
    size = log.stat().st_size
    wait_until(lambda: log.stat().st_size > size + 20, "some lines")
    record = harness(target).engine.inject(kind, "app")
    target.stop()
    assert record.took_effect == bool(paths), record.error
    assert all(Path(path).name in record.observed for path in paths)
    assert record.figures.get("files_elsewhere", 0) == ("binlog" in paths)
