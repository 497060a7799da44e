"""What `core.portable` promises on every system, with real processes."""

import json
import os
import socket
import subprocess
import sys
import time
from itertools import pairwise
from pathlib import Path

import pytest

from swarmproof.core.portable import system
from swarmproof.core.portable.text import shell_command
from swarmproof.load.fleet.joining.archive import within
from swarmproof.load.fleet.joining.ignored import ignored_among
from swarmproof.records.clock import read_clock
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.targets.runtime import control
from swarmproof.targets.runtime.sockets import token_sockets
from tests.platforms.project import IS_WINDOWS, IS_WINE

WRITER = """
import os, sys
from pathlib import Path
from swarmproof.core.portable import system
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage import locking
locking.WAIT_S = 200
run = RunDirectory(Path(sys.argv[1]))
log = system.open_for_appending(run.file("log"))
print(flush=True)
sys.stdin.read()
for _ in range(1000):
    os.write(log, b"line\\n")
for _ in range(30):
    run.read_json("count")
    with locking.locked(run.path):
        run.write_json("count", run.read_json("count") + 1)
"""


def test_concurrent_processes_lose_no_line_and_no_update(tmp_path: Path) -> None:
    (tmp_path / "count").write_text("0")
    command = [sys.executable, "-c", WRITER, str(tmp_path)]
    writers = [subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) for _ in range(3)]
    for writer in writers:
        with writer.stdout:
            writer.stdout.readline()
    for writer in writers:
        writer.stdin.close()
    assert [writer.wait() for writer in writers] == [0, 0, 0]
    assert (tmp_path / "count").read_bytes() == b"90\n"
    if not IS_WINE:  # it appends by asking for the size and then writing there
        assert (tmp_path / "log").read_bytes() == b"line\n" * 3000


@pytest.mark.parametrize("clock", ["monotonic_ns", "time_ns"])
def test_the_clocks_resolve_a_fast_request(clock: str) -> None:
    readings = sorted({getattr(time, clock)() for _ in range(10_000)})
    assert min(later - earlier for earlier, later in pairwise(readings)) < 100_000


def test_processes_share_their_clocks() -> None:
    script = "from swarmproof.records.clock import read_clock; print(read_clock())"
    readings = read_clock(), json.loads(subprocess.check_output([sys.executable, "-c", script])), read_clock()
    assert all(before < theirs < after for before, theirs, after in zip(*readings, strict=True))


def test_other_programs_keep_their_clocks_and_agree_on_the_date() -> None:
    script = "import time; assert time.monotonic is not time.perf_counter; print(time.time())"
    assert time.time() - 1 < float(subprocess.check_output([sys.executable, "-c", script])) < time.time() + 1


def test_a_process_ends_at_its_time_limit() -> None:
    script = "from swarmproof.core.portable import system; system.exit_after(1); import time; time.sleep(200)"
    assert subprocess.call([sys.executable, "-c", script]) == system.TIMED_OUT


def test_the_shell_reads_an_advised_command() -> None:
    words = ["runs\\a b\\", "fail_ratio{GET /a&b} <= 0", "Jürgen's", 'say "a > b"', "", "plain"]
    command = shell_command([sys.executable, "-c", "import json, sys; print(json.dumps(sys.argv[1:]))", *words])
    assert json.loads(subprocess.check_output(command, shell=True)) == words


@pytest.mark.parametrize("path", ["/etc", "a/../../b", *["..\\b", "C:b", "\\b", "C:\\b"] * IS_WINDOWS])
def test_a_masters_path_stays_in_the_workers_folder(path: str) -> None:
    assert within("root", "a/b") == os.path.join("root", "a", "b")
    with pytest.raises(ValueError, match="leads out"):
        within("root", path)


def test_rules_for_git_apply_in_subfolders(tmp_path: Path) -> None:
    (tmp_path / ".gitignore").write_text("data/*.csv")
    assert ignored_among([tmp_path / "data/a.csv", tmp_path / "data/a.txt"]) == {tmp_path / "data/a.csv"}


def test_latest_names_the_newest_run_even_without_a_link(tmp_path: Path) -> None:
    with pytest.raises(RunDirectoryError):
        RunDirectory.open(tmp_path / "latest")
    RunDirectory.create(tmp_path, "shop")
    newest = RunDirectory.create(tmp_path, "shop").path.resolve()
    assert RunDirectory.open(tmp_path / "latest").path == newest
    (tmp_path / "latest").unlink(missing_ok=True)
    assert RunDirectory.open(tmp_path / "latest").path == newest


def test_a_control_port_answers_only_with_its_token(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(control, "_sockets", token_sockets)
    run, handled = RunDirectory(tmp_path), []
    server = control.ControlServer(run, lambda request: handled.append(request) or request)
    try:
        with socket.create_connection(server._listener.getsockname()) as other, other.makefile("rb") as replies:
            other.sendall(b" " * 32 + b'{"command": "down"}\n')
            assert "error" in json.loads(replies.readline())
        assert [control.ask(run, {"command": "status"})] == handled == [{"command": "status"}]
    finally:
        server.close()
    assert not list(tmp_path.iterdir())
