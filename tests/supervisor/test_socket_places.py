"""Runs work wherever their directory is: the Unix sockets depend neither on its path nor on its file system."""

import errno
import json
import os
import signal
import socket
import stat
import subprocess
import tempfile
from pathlib import Path

import pytest

from swarmproof.records.run_directory import CONTROL_SOCKET, RunDirectory
from swarmproof.targets.runtime.control import ControlError, ControlServer, ask
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.programs import ServerPrograms
from swarmproof.targets.runtime.sockets import unix_sockets
from tests.support.leftovers import await_nothing_left
from tests.support.processes import ROOT, wait_until
from tests.support.programs import SWARMPROOF

HERE = Path(__file__).parent


def environment(machine: str, plain_folder: Path | str, **more: str) -> dict[str, str]:
    path = os.pathsep.join((str(HERE / machine), str(ROOT)))
    return {"PYTHONPATH": path, "PLAIN_FOLDER": str(plain_folder), **more}


def swarmproof(env: dict[str, str], *arguments: str | Path, cwd: Path = ROOT) -> subprocess.CompletedProcess[str]:
    return SWARMPROOF.run(*arguments, env=os.environ | env, cwd=cwd, timeout=120)


def destination(pointer: Path) -> Path:
    return pointer.readlink() if pointer.is_symlink() else Path(pointer.read_text())


@pytest.mark.extended
@pytest.mark.slow
@pytest.mark.parametrize("machine", ["without_sockets", pytest.param("without_linux", marks=pytest.mark.extended)])
def test_commands_reach_the_supervisor_and_a_kill_leaves_no_socket(machine: str, tmp_path: Path) -> None:
    long = tmp_path / ("a" * 120)
    (long / "tmp").mkdir(parents=True)
    env = environment(machine, tmp_path, TMPDIR=str(long / "tmp"), SWARMPROOF_TEST_MARK=str(tmp_path))
    up = SWARMPROOF.start("up", "--links", "raft", "--out", str(long / "runs"), env=env)
    try:
        while "stop with Ctrl-C" not in up.read_line(90):
            pass
        (run,) = (long / "runs").glob("*-up")
        pointers = [run / CONTROL_SOCKET, run / "nodes" / "links" / "links.sock"]
        sockets = [destination(pointer) for pointer in pointers]
        for path in sockets:
            assert path.is_socket()
            assert (stat.S_IMODE(path.stat().st_mode), stat.S_IMODE(path.parent.stat().st_mode)) == (0o600, 0o700)
        fault = swarmproof(env, "fault", "partition", "follower", "--run", run)
        assert fault.returncode == 0, fault
        status = swarmproof(env, "status", "--json", cwd=long)
        assert [fault["kind"] for fault in json.loads(status.stdout)["faults"]] == ["partition"]
        up.signal(signal.SIGKILL)
        up.wait()
    finally:
        up.close()
    await_nothing_left(str(tmp_path))
    left = [*pointers, *(path.parent for path in sockets)]
    wait_until(lambda: not any(map(os.path.lexists, left)), "the sockets to be removed")
    assert not list((long / "tmp").iterdir())


@pytest.mark.extended
@pytest.mark.slow
def test_without_any_socket_a_run_is_judged_and_up_is_refused(tmp_path: Path) -> None:
    env = environment("without_sockets", "/")
    plan = '[[target]]\nkind = "envelope"\n[load]\nlocustfile = "envelope"\nusers = 2\nrun_time = "1s"\n'
    (tmp_path / "p.toml").write_text(plan)
    done = swarmproof(env, "run", "p.toml", "--out", tmp_path, cwd=tmp_path)
    (run,) = tmp_path.glob("*-p")
    assert json.loads((run / "run.json").read_text())["harness_problems"] == []
    assert (run / "verdict.json").exists()
    assert "TMPDIR" in done.stdout
    refused = swarmproof(env, "up", "envelope", "--out", tmp_path)
    assert (refused.returncode, refused.stderr.count("\n")) == (3, 1)
    assert "TMPDIR" in refused.stderr


def test_closing_removes_the_private_folder(tmp_path: Path) -> None:
    server = ControlServer(RunDirectory.create(tmp_path, "test"), lambda request: {})
    folder = destination(server.path).parent
    assert folder.parent in (Path(tempfile.gettempdir()), Path("/tmp"))
    server.close()
    assert not folder.exists()
    assert not os.path.lexists(server.path)


@pytest.mark.root
def test_a_socket_that_another_user_put_at_a_stale_pointer_gets_no_request(tmp_path: Path) -> None:
    run = RunDirectory.create(tmp_path, "test")
    requests: list[object] = []
    server = ControlServer(run, lambda request: requests.append(request) or {})  # type: ignore[func-returns-value]
    try:
        os.chown(destination(server.path), 12345, -1)
        with pytest.raises(ControlError, match="another user"):
            ask(run, {"command": "down"})
    finally:
        server.close()
    assert requests == []


@pytest.mark.parametrize("content", [b"", b"\0\xff" * 999, b"/", b"/nowhere/control.sock"])
def test_a_pointer_that_leads_nowhere_means_no_supervisor(content: bytes, tmp_path: Path) -> None:
    run = RunDirectory.create(tmp_path, "test")
    run.file(CONTROL_SOCKET).write_bytes(content)
    with pytest.raises(ControlError, match="no supervisor runs"):
        ask(run, {})


def test_a_database_keeps_its_data_where_it_can_create_its_socket(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> None:
        raise OSError(errno.EOPNOTSUPP, "Operation not supported")

    with Guard() as guard:
        programs = ServerPrograms(guard, tmp_path, None, {})
        assert programs.folder_for_data(tmp_path, "galera") == tmp_path
        monkeypatch.setattr(socket.socket, "bind", refuse)
        assert unix_sockets.refuses_sockets(tmp_path)
        elsewhere = programs.folder_for_data(tmp_path, "galera")
        assert not elsewhere.is_relative_to(tmp_path)
    assert not elsewhere.exists()
    assert not list(tmp_path.iterdir())
