"""A power failure: what a program had synced is there when it comes back, and the rest is gone."""

import contextlib
import os
import re
import shutil
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Literal

import pytest

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.faults.applicability import check_fit
from swarmproof.faults.kinds.power import LIMITS
from swarmproof.faults.needs import Victim
from swarmproof.faults.schedule import FaultMistake, ScheduledFault, parse_fault
from swarmproof.judge import UNKNOWN, VALID
from swarmproof.judge.checks.availability import faults
from swarmproof.protocols.kv import GET, OK, PUT, KvRequest
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.supervisor.run_facts import facts_at_start
from swarmproof.supervisor.services import start_all, stop_all
from swarmproof.systems.command.target import CommandTarget
from swarmproof.systems.raft.target import RaftTarget
from swarmproof.targets.base import Context, Target
from swarmproof.targets.fuse.disk import Disk
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.process import State
from tests.faults.conftest import Harness
from tests.judge.outages.cases.curves import Load
from tests.support.components import require_disks
from tests.support.processes import process_with, wait_until
from tests.support.programs import SWARMPROOF

# Writes ten lines and syncs them; a careless one then goes on without a sync, a busy one with a sync after each.
WRITER = """
import os, sys, time
with open("data/lines", "a") as file:
    file.write("kept\\n" * 10)
    file.flush()
    os.fsync(file.fileno())
    print("ready", flush=True)
    while sys.argv[1] == "careless":
        file.write("lost\\n")
        file.flush()
        time.sleep(0.01)
    while sys.argv[1] == "busy":
        file.write("more\\n")
        file.flush()
        os.fsync(file.fileno())
        time.sleep(0.02)
time.sleep(300)
"""


@pytest.fixture
def around(guard: Guard, run: RunDirectory) -> Context:
    require_disks()
    return Context(guard, run.nodes_dir, disk="journal")


def writer(around: Context, home: Path, how: str) -> CommandTarget:
    with contextlib.suppress(FileExistsError):
        (home / "data").mkdir()
    command = [sys.executable, "-c", WRITER, how]
    return CommandTarget(command, around, name="writer", ready="log:ready", cwd=home, data="data")


def test_a_program_comes_back_with_what_it_had_synced(
    around: Context, tmp_path: Path, harness: Callable[..., Harness]
) -> None:
    target = writer(around, tmp_path, "careless")
    target.start()
    lines = tmp_path / "data" / "lines"
    wait_until(lambda: lines.read_text().count("lost") > 100, "a hundred lines")
    record = harness(target).engine.inject("power", "writer")
    assert record.took_effect, record.error
    assert re.match(r"writer lost \d+ bytes that had not been synced, up to [\d.]+ s old", record.observed)
    assert target.members[0].process.state is State.EXITED
    left = lines.read_text()
    assert left.startswith("kept\n" * 10)
    assert left.count("lost") < 100
    target.stop()
    assert lines.read_text() == left, "it stays without the disk"


@pytest.mark.further
def test_where_all_was_synced_there_was_nothing_to_lose(
    around: Context, tmp_path: Path, harness: Callable[..., Harness]
) -> None:
    target = writer(around, tmp_path, "careful")
    target.start()
    seen = harness(target)
    record = seen.engine.inject("power", "writer", 0.1)
    assert not record.took_effect
    assert record.error == "all that writer had written was synced: there was nothing to lose"
    wait_until(lambda: not seen.engine.active(), "the restart")
    assert target.members[0].process.starts == 2
    target.stop()


@pytest.mark.further
def test_who_syncs_each_write_loses_the_one_under_way_also_on_a_disk_that_was_slow(
    around: Context, tmp_path: Path, harness: Callable[..., Harness]
) -> None:
    target = writer(around, tmp_path, "busy")
    target.start()
    disk = target.members[0].disk
    assert disk is not None
    disk.slow(0.001)
    wait_until(lambda: disk.counts().slowed > 0, "a slow sync")
    disk.slow(0)
    record = harness(target).engine.inject("power", "writer")
    assert record.took_effect, record.error
    target.stop()


@pytest.mark.extended
@pytest.mark.parametrize("disk", ["journal", None])
def test_a_dead_disk_of_a_killed_run_is_cleared_away(
    around: Context, tmp_path: Path, disk: Literal["journal"] | None
) -> None:
    writer(around, tmp_path, "careful")
    with Guard() as guard:
        data = tmp_path / "data"
        left = Disk(data, guard=guard)
        left.mount()
        (data / "lines").write_text("old\n")
        daemon = process_with(str(data))
        daemon.kill()
        daemon.wait()
        with pytest.raises(OSError, match="not connected"):
            os.stat(data)
        target = writer(around._replace(disk=disk), tmp_path, "careful")
        target.start()
        assert (data / "lines").read_text() == "old\n" + "kept\n" * 10
        target.stop()


@pytest.mark.further
def test_a_program_does_not_start_again_without_its_disk(around: Context, tmp_path: Path) -> None:
    target = writer(around, tmp_path, "careless")
    target.start()
    (member,) = target.members
    assert member.disk is not None
    member.process.kill()
    member.disk.unmount()
    with pytest.raises(TargetNotStarted, match=r"cannot start writer: the simulated disk at .*data is gone"):
        member.start()
    target.stop()


@pytest.mark.extended
@pytest.mark.parametrize(("nodes", "careless"), [(3, False), (1, True)])
def test_a_cluster_keeps_what_it_acknowledged_unless_it_does_not_sync(
    around: Context, harness: Callable[..., Harness], nodes: int, careless: bool
) -> None:
    cluster = RaftTarget(nodes, around, arguments=["--no-fsync"] if careless else [])
    cluster.start()
    try:
        keys = [f"key{number}" for number in range(50)]
        leader = cluster.leader()
        assert leader is not None
        connection = cluster.member_of(leader.node).connect()
        for key in keys:
            assert connection.call(KvRequest(PUT, key, "value")).result == OK
        connection.close()
        seen = harness(cluster)
        seen.engine.inject("power", "all", 0.1)
        wait_until(lambda: not seen.engine.active(), "the restart")
        found = cluster.wait_for_leader()
        connection = cluster.member_of(found.node).connect()
        kept = [connection.call(KvRequest(GET, key)).value for key in keys]
        connection.close()
        assert (kept == ["value"] * len(keys)) is not careless
    finally:
        cluster.stop()


@pytest.mark.extended
def test_a_disk_is_needed(sleeper: CommandTarget, cluster: RaftTarget, harness: Callable[..., Harness]) -> None:
    without: list[tuple[Target, str, str]] = [
        (sleeper, "sleeper", "power sleeper: .*`data`"),
        (cluster, "n2", "raft.*`disk = true`"),
    ]
    for target, name, said in without:
        with pytest.raises(FaultMistake, match=said):
            harness(target).engine.inject("power", name)


@pytest.mark.further
def test_all_of_the_data_has_to_be_on_the_disk(around: Context, tmp_path: Path) -> None:
    target = writer(around, tmp_path, "careful")
    (tmp_path / "data" / "wal").symlink_to(tmp_path)
    with pytest.raises(TargetNotStarted, match=r"data/wal links outside its data folder; keep all data in one folder"):
        target.start()
    (tmp_path / "data" / "wal").unlink()
    above = CommandTarget("sleep 300", around, name="above", ready="log:^", cwd=tmp_path, data=".")
    with pytest.raises(TargetNotStarted, match=r"the run directory is inside .*; use a separate data folder"):
        above.start()
    (tmp_path / "data" / "wal").mkdir()
    with Guard() as guard:
        other = Disk(tmp_path / "data" / "wal", guard=guard)
        other.mount()
        with pytest.raises(TargetNotStarted, match=r"data/wal is a mount point inside its data folder"):
            target.start()
        other.unmount()
    target.start()
    target.stop()


@pytest.mark.extended
def test_without_a_compiler_nothing_starts_and_the_package_is_named(tmp_path: Path) -> None:
    require_disks()
    for program in ("pkg-config", "fusermount3"):
        (tmp_path / program).symlink_to(str(shutil.which(program)))
    plan = 'claims = "no lost writes"\n[[target]]\nkind = "raft"\n[load]\nlocustfile = "raft_kv"\nrun_time = "5s"\n'
    (tmp_path / "plan.toml").write_text(plan + '[[fault]]\nkind = "power"\ntarget = "all"\nat = "1s"\n')
    environment = {**os.environ, "PATH": str(tmp_path), "XDG_CACHE_HOME": str(tmp_path / "cache")}
    done = SWARMPROOF.run("run", "plan.toml", "--out", "runs", cwd=tmp_path, env=environment)
    assert done.returncode == EXIT_HARNESS
    assert "error: cannot start raft with disk" in done.stderr
    assert "install gcc" in done.stderr
    assert not list((tmp_path / "runs").glob("*/nodes/*"))


@pytest.mark.further
def test_what_an_init_step_wrote_counts_as_synced(around: Context, tmp_path: Path) -> None:
    command = ["sh", "-c", "echo schema > data/init; echo ready; sleep 300"]
    store = writer(around, tmp_path, "quiet")
    init = CommandTarget(command, around._replace(disk=None), name="init", ready="log:ready", cwd=tmp_path)
    start_all([store, init], print)
    try:
        (member,) = store.members
        member.process.kill()
        assert member.disk is not None
        assert not member.disk.cut()
        assert (tmp_path / "data" / "init").read_text() == "schema\n"
    finally:
        stop_all([store, init])


@pytest.mark.extended
def test_a_run_that_cuts_the_power_of_a_program_records_the_limits(around: Context, tmp_path: Path) -> None:
    target, plan = writer(around, tmp_path, "quiet"), parse_plan('[load]\nlocustfile = "raft_kv"', "plan")
    target.start()
    try:
        for kind, limits in (("power", list(LIMITS)), ("kill", [])):
            schedule = [ScheduledFault(1, 1.0, parse_fault(f"{kind} writer @1s"))]
            assert facts_at_start("run", plan, "", schedule, [target])["limits"] == limits
    finally:
        target.stop()


def test_power_for_all_names_the_target_without_data() -> None:
    victims = [Victim("command", 1, has_data=True, name="db"), Victim("command", 1, has_data=False, name="init")]
    with pytest.raises(FaultMistake, match="files of init"):
        check_fit(parse_fault("power all @1s"), victims, None)


# Logs to its standard output, which is in the data folder, and appends to the files that it is given without a sync.
SCATTERED = """
import os, sys, time
files = [open(path, "ab", 0) for path in sys.argv[1:]]
print("ready", flush=True)
os.dup2(os.open("data/out.log", os.O_WRONLY | os.O_CREAT), 1)
os.fsync(1)
for _ in range(30000):
    for file in files:
        file.write(b"row")
    print("line", flush=True)
    time.sleep(0.01)
"""


@pytest.mark.further
@pytest.mark.parametrize(
    ("paths", "took_effect", "is_complete"),
    [(["data/wal"], True, True), ([], False, False), (["binlog"], False, False), (["data/wal", "binlog"], True, False)],
)
def test_a_power_failure_counts_only_if_it_reached_the_data(
    *,
    around: Context,
    tmp_path: Path,
    harness: Callable[..., Harness],
    paths: list[str],
    took_effect: bool,
    is_complete: bool,
) -> None:
    (tmp_path / "data").mkdir()
    command = [sys.executable, "-c", SCATTERED, *paths]
    target = CommandTarget(command, around, name="writer", ready="log:ready", cwd=tmp_path, data="data")
    target.start()
    log = tmp_path / "data" / "out.log"
    wait_until(lambda: log.exists() and log.read_text().count("line") > 5, "some lines")
    record = harness(target).engine.inject("power", "writer")
    target.stop()
    assert record.took_effect == took_effect, record.error
    assert all(Path(path).name in record.observed + record.error for path in (*paths, log))
    load = Load(0).send("GET /", 20)
    load.faults[0].took_effect, load.faults[0].figures = record.took_effect, record.figures
    assert faults.assess(load.case()).verdict == (VALID if is_complete else UNKNOWN)
