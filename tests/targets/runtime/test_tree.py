"""A program with everything that it starts, whatever sessions and groups that makes and whoever its parents are."""

import os
import secrets
import signal
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from swarmproof.systems.postgres.target import PostgresTarget
from swarmproof.targets.base import Context
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.process import ChildProcess, State
from tests.support.components import require, require_postgres
from tests.support.leftovers import MARK, await_nothing_left, processes_with
from tests.support.processes import Process, wait_until

pytestmark = pytest.mark.skipif(not sys.platform.startswith("linux"), reason="only Linux has subreapers")

# Below it: a child, a child with a session, one whose parent has ended (a daemon), and one that keeps forking. Each
# writes its pid and then counts in a file of its own, so that standing still shows.
FAMILY = """
import os, signal, sys, time
folder = sys.argv[1]

def work(name):
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    with open(f"{folder}/{name}", "ab", 0) as file:
        file.write(b"%d\\n" % os.getpid())
        while True:
            file.write(b".")
            time.sleep(0.002)

if os.fork() == 0:
    work("child")
if os.fork() == 0:
    os.setsid()
    work("session")
if os.fork() == 0:
    os.setsid()
    if os.fork() == 0:
        work("daemon")
    os._exit(0)
if os.fork() == 0:
    os.setpgid(0, 0)
    while True:
        if os.fork() == 0:
            time.sleep(0.01)
            os._exit(0)
        time.sleep(0.001)
        try:
            while os.waitpid(-1, os.WNOHANG)[0]:
                pass
        except ChildProcessError:
            pass
while True:
    time.sleep(0.01)
"""
NAMES = ("child", "session", "daemon")


@pytest.fixture
def guard() -> Iterator[Guard]:
    with Guard() as guard:
        yield guard


@pytest.fixture
def family(guard: Guard, tmp_path: Path) -> ChildProcess:
    process = ChildProcess("family", [sys.executable, "-c", FAMILY, str(tmp_path)], directory=tmp_path, guard=guard)
    process.start()
    wait_until(lambda: len(pids(tmp_path)) == len(NAMES), "the whole family")
    return process


def pids(folder: Path) -> list[int]:
    lines = [path.read_text().partition("\n") for name in NAMES if (path := folder / name).exists()]
    return [int(pid) for pid, newline, _ in lines if newline]


def sizes(folder: Path) -> list[int]:
    return [(folder / name).stat().st_size for name in NAMES]


def lives(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


def test_a_pause_stops_all_of_it_and_a_resume_continues_all_of_it(family: ChildProcess, tmp_path: Path) -> None:
    assert not family.is_stopped_by_kernel()
    family.pause()
    assert family.is_stopped_by_kernel(), "it returns when everything stands still"
    stood = sizes(tmp_path)
    time.sleep(0.1)
    assert sizes(tmp_path) == stood
    family.resume()
    wait_until(
        lambda: all(now > then for now, then in zip(sizes(tmp_path), stood, strict=True)), "all of them to go on"
    )
    assert not family.is_stopped_by_kernel()


@pytest.mark.extended
def test_one_that_runs_is_enough_not_to_count_as_paused(family: ChildProcess, tmp_path: Path) -> None:
    family.pause()
    os.kill(pids(tmp_path)[-1], signal.SIGCONT)
    wait_until(lambda: not family.is_stopped_by_kernel(), "the daemon to run")


@pytest.mark.extended
@pytest.mark.parametrize("end", ["kill", "stop", "own end", "paused"])
def test_it_has_ended_when_all_of_it_is_gone(end: str, family: ChildProcess, tmp_path: Path) -> None:
    everybody = pids(tmp_path)
    ends: dict[str, Callable[[], object]] = {
        "kill": family.kill,
        "stop": family.stop,
        "own end": lambda: os.kill(family.pid or 0, signal.SIGKILL),
        "paused": lambda: (family.pause(), family.kill()),
    }
    ends[end]()
    assert family.wait_for_exit(30)
    assert not [pid for pid in everybody if lives(pid)]
    assert (family.state, family.describe_end()) == (
        State.EXITED,
        f"was killed by {'SIGTERM' if end == 'stop' else 'SIGKILL'}",
    )


@pytest.mark.extended
@pytest.mark.parametrize("which", [0, 1])
def test_nothing_is_left_when_a_keeper_is_killed(which: int, family: ChildProcess, tmp_path: Path) -> None:
    tree = family._tree
    assert tree is not None
    keepers = [tree.root.pid, tree._keeper or 0]
    everybody = pids(tmp_path)
    os.kill(keepers[which], signal.SIGKILL)
    assert family.wait_for_exit(30)
    wait_until(lambda: not [pid for pid in (*everybody, *keepers) if lives(pid)], "all of it to be gone")


SUPERVISOR = """
import sys, time
from swarmproof.targets.runtime.guard import Guard
Guard().spawn([sys.executable, "-c", sys.argv[1], sys.argv[2]], output=open("/dev/null", "wb"))
print("ready", flush=True)
time.sleep(300)
"""


@pytest.mark.extended
@pytest.mark.parametrize("watched", [True, False])
def test_nothing_is_left_when_the_supervisor_is_killed(watched: bool, tmp_path: Path) -> None:
    mark = secrets.token_hex(8)
    supervisor = Process([sys.executable, "-c", SUPERVISOR, FAMILY, str(tmp_path)], env={MARK: mark})
    try:
        supervisor.read_line()
        wait_until(lambda: len(pids(tmp_path)) == len(NAMES), "the whole family")
        if not watched:
            (watchdog,) = [line for line in processes_with(mark) if "watchdog.py" in line]
            os.kill(int(watchdog.split()[0]), signal.SIGKILL)
        supervisor.signal(signal.SIGKILL)
        supervisor.wait()
        await_nothing_left(mark)
    finally:
        supervisor.close()


SHARED_MEMORY = """
import ctypes, time
libc = ctypes.CDLL(None)
libc.shmat.restype = ctypes.c_void_p
identity = libc.shmget(0, 4096, 0o1600)
libc.shmat(identity, None, 0)
print("segment", identity, flush=True)
time.sleep(300)
"""


def test_shared_memory_that_a_killed_program_leaves_is_removed(guard: Guard, tmp_path: Path) -> None:
    process = ChildProcess("segment", [sys.executable, "-c", SHARED_MEMORY], directory=tmp_path, guard=guard)
    process.start()
    process.wait_until(lambda: "segment" in process.log_path.read_text(), 30, "make its segment")
    identity = process.log_path.read_text().split()[1]
    assert identity in segments()
    process.kill()
    assert identity not in segments()


def segment_lines() -> list[str]:
    return Path("/proc/sysvipc/shm").read_text().splitlines()[1:]


def segments() -> list[str]:
    return [line.split()[1] for line in segment_lines()]


@pytest.mark.extended
def test_a_postgresql_server_stands_still_with_all_of_its_processes(around: Context) -> None:
    require_postgres()
    cluster = PostgresTarget(1, around)
    cluster.start()
    try:
        (server,) = cluster.members
        tree = server.process._tree
        assert tree is not None
        with server.connect() as connection:
            connection.node_status()
            assert len({os.getsid(entry.pid) for entry in tree.members()}) > 1, "groups of their own"
            server.process.pause()
            assert server.process.is_stopped_by_kernel()
            assert {entry.state for entry in tree.members()} == {"T"}
            server.process.resume()
            connection.node_status()
        made = [line.split()[1] for line in segment_lines() if int(line.split()[4]) == server.process.pid]
        assert made, "PostgreSQL marks its data as in use by a segment of shared memory"
        server.process.kill()
        assert not set(made) & set(segments())
    finally:
        cluster.stop()


def test_without_keepers_the_process_group_is_signalled(
    guard: Guard, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    require("ps")
    monkeypatch.setattr("swarmproof.targets.runtime.guard.HAS_KEEPERS", False)  # as where there are no subreapers
    pid_file = tmp_path / "pid"
    process = ChildProcess(
        "group", ["sh", "-c", f"sleep 300 & echo $! > {pid_file}; wait"], directory=tmp_path, guard=guard
    )
    process.start()
    child = int(wait_until(lambda: pid_file.exists() and pid_file.read_text().strip(), "the child"))
    process.pause()
    wait_until(process.is_stopped_by_kernel, "the program to stand still")
    process.resume()
    wait_until(lambda: not process.is_stopped_by_kernel(), "it to go on")
    os.kill(process.pid or 0, signal.SIGKILL)
    assert process.wait_for_exit(30)
    wait_until(lambda: not lives(child), "its child to be gone")
