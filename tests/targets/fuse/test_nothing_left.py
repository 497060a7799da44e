"""Whatever is killed, no disk stays: not its process, not its mount."""

import errno
import os
import re
import secrets
import signal
import stat
import subprocess
import sys
import time
from pathlib import Path

import pytest

from swarmproof.targets.fuse.disk import ANSWER_WITHIN_S, DEVICE, Disk, DiskError
from swarmproof.targets.fuse.program import disk_program
from swarmproof.targets.runtime.guard import Guard
from tests.support.components import require_disks
from tests.support.leftovers import MARK, await_nothing_left, processes_with
from tests.support.processes import Process, wait_until

# Has a disk, and a program that writes to it.
SUPERVISOR = """
import os, sys, time
from pathlib import Path
from swarmproof.targets.fuse.disk import Disk
from swarmproof.targets.runtime.guard import Guard
guard = Guard()
disk = Disk(Path(sys.argv[1]), guard=guard)
disk.mount()
writer = "echo x > removed; rm removed; while :; do echo x >> file; done"
guard.spawn(["sh", "-c", writer], output=open(os.devnull, "ab"), cwd=disk.mount_point)
while not (disk.mount_point / "file").exists():
    time.sleep(0.01)
print("ready", flush=True)
time.sleep(300)
"""


class Supervisor(Process):
    def __init__(self, folder: Path) -> None:
        require_disks()
        self.mark = secrets.token_hex(8)
        super().__init__([sys.executable, "-c", SUPERVISOR, str(folder)], env={MARK: self.mark})
        assert self.read_line() == "ready"


def is_mounted(folder: Path) -> bool:
    return f" {folder} " in Path("/proc/self/mounts").read_text()


def daemon_of(disk: Disk) -> int:
    assert disk._tree is not None
    return disk._tree.pid


def test_a_killed_supervisor_leaves_no_disk(tmp_path: Path) -> None:
    supervisor = Supervisor(tmp_path)
    assert is_mounted(tmp_path)
    supervisor.signal(signal.SIGKILL)
    supervisor.wait()
    await_nothing_left(supervisor.mark)
    wait_until(lambda: not is_mounted(tmp_path), "the disk to be unmounted")
    assert os.listdir(tmp_path) == ["file"]
    supervisor.close()


@pytest.mark.further
def test_the_next_disk_clears_what_a_run_left_that_was_killed_as_a_whole(tmp_path: Path, guard: Guard) -> None:
    left, other = tmp_path / "left", tmp_path / "other"
    left.mkdir()
    other.mkdir()
    supervisor = Supervisor(left)
    # The disk and the watchdog first: each would begin to clean up when the supervisor ends.
    daemon = f"{disk_program()} {left} "
    lines = sorted(processes_with(supervisor.mark), key=lambda line: (daemon not in line, "watchdog.py" not in line))
    assert daemon in lines[0]
    for line in lines:
        try:
            os.kill(int(line.split()[0]), signal.SIGKILL)
        except ProcessLookupError:  # the end of another one has ended it
            pass
    supervisor.wait()
    await_nothing_left(supervisor.mark)
    disk = Disk(other, guard=guard)  # or that of another test, which has come first
    disk.mount()
    disk.close()
    assert not is_mounted(left)
    wait_until(lambda: os.listdir(left) == ["file"], "the removal of the disk's folder")
    supervisor.close()


@pytest.mark.further
def test_nobody_goes_on_without_a_disk_that_was_killed(disk: Disk) -> None:
    (disk.mount_point / "file").write_text("x")
    os.kill(daemon_of(disk), signal.SIGKILL)
    wait_until(lambda: not disk.is_healthy(), "the end of the disk to be noticed")
    with pytest.raises(OSError, match=re.escape(f"[Errno {errno.ENOTCONN}]")):
        (disk.mount_point / "file").write_text("y")
    with pytest.raises(DiskError, match=f"the simulated disk at {disk.mount_point} is gone"):
        disk.cut()
    disk.mount()
    assert disk.is_healthy()
    assert (disk.mount_point / "file").read_text() == "x"


@pytest.mark.further
def test_a_disk_of_a_living_run_is_not_taken_away(disk: Disk, guard: Guard) -> None:
    second = Disk(disk.mount_point, guard=guard)
    with pytest.raises(DiskError, match="another run uses"):
        second.mount()
    second._forget()
    assert disk.is_healthy()


@pytest.mark.root
def test_a_copy_of_the_mount_elsewhere_holds_nobody_up(disk: Disk, guard: Guard) -> None:
    """As programs have one that were started meanwhile with `unshare -m`."""
    (disk.mount_point / "file").write_text("x")
    daemon = daemon_of(disk)
    script = ["unshare", "-m", "sh", "-c", f"cat {disk.mount_point}/file; exec sleep 300"]
    with (disk.mount_point.parent / "said").open("wb") as output:
        elsewhere = guard.spawn(script, output=output)
    wait_until(lambda: (disk.mount_point.parent / "said").read_text() == "x", "the other namespace")
    began = time.monotonic()
    disk.unmount()
    assert time.monotonic() - began < ANSWER_WITHIN_S, "it was killed"
    assert not Path(f"/proc/{daemon}").exists()
    assert os.listdir(disk.mount_point) == ["file"]
    elsewhere.end()


# For a while, and for itself alone, a device for everybody: many machines keep theirs for root.
AS_NOBODY = 'mount --bind "$0" /dev/fuse && exec setpriv --reuid nobody --regid nogroup --clear-groups "$@"'


@pytest.mark.root
def test_a_disk_needs_no_root(tmp_path: Path, guard: Guard) -> None:
    """fusermount3 mounts it for everybody, and takes it away."""
    require_disks()
    place, program, device = tmp_path / "data", tmp_path / "program", tmp_path / "fuse"
    program.write_bytes(disk_program().read_bytes())
    program.chmod(0o755)
    place.mkdir()
    place.chmod(0o777)
    os.mknod(device, stat.S_IFCHR, DEVICE.stat().st_rdev)
    device.chmod(0o666)
    said = tmp_path / "said"
    with said.open("wb") as output:  # no socket: nobody gives orders, and it ends at once
        command = [str(device), str(program), str(place), "journal", "30", str(os.getpid())]
        assert guard.spawn(["unshare", "-m", "sh", "-c", AS_NOBODY, *command], output=output).wait(30) == 0
    assert said.read_text() == '{"mounted": true}\n'
    assert subprocess.run(["ls", "-A", place], capture_output=True, check=True).stdout == b""
