"""A disk that is slow, full or failing, healthy again, and the ways in which programs use it."""

import errno
import fcntl
import mmap
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from swarmproof.targets.fuse import disk as disks
from swarmproof.targets.fuse import program
from swarmproof.targets.fuse.disk import Disk, DiskError, why_unavailable
from swarmproof.targets.runtime.guard import Guard
from tests.support.components import require_disks
from tests.support.processes import wait_until

PAGE = 4096
FIEMAP = 0xC020660B  # FS_IOC_FIEMAP of <linux/fs.h>


def refused(what: int) -> pytest.RaisesExc[OSError]:
    return pytest.raises(OSError, match=re.escape(f"[Errno {what}]"))


def test_a_full_disk_lets_no_file_grow_and_has_room_again(disk: Disk) -> None:
    path = disk.mount_point / "file"
    path.write_bytes(b"hello")
    disk.full(True)
    with path.open("r+b", buffering=0) as file:
        assert file.write(b"J") == 1
        file.seek(0, os.SEEK_END)
        with refused(errno.ENOSPC):
            file.write(b" again")
    with refused(errno.ENOSPC):
        (disk.mount_point / "folder").mkdir()
    assert os.statvfs(disk.mount_point).f_bavail == 0
    assert disk.counts().refused == 2
    disk.full(False)
    path.write_bytes(b"hello again")


def test_a_full_disk_has_no_blocks_for_holes_but_those_that_were_reserved(disk: Disk) -> None:
    with (disk.mount_point.parent / "beside").open("wb") as file:
        try:
            fcntl.ioctl(file, FIEMAP, bytes(8) + b"\xff" * 8 + bytes(16))  # all of it
        except OSError:
            pytest.skip("this file system does not tell which blocks a file has")
    with (disk.mount_point / "file").open("w+b", buffering=0) as file:
        os.posix_fallocate(file.fileno(), 0, 4 * PAGE)
        file.truncate(8 * PAGE)
        disk.full(True)
        assert os.pwrite(file.fileno(), b"reserved", 2 * PAGE) == 8
        with refused(errno.ENOSPC):
            os.pwrite(file.fileno(), b"a hole", 6 * PAGE)
        disk.full(False)
        assert os.pwrite(file.fileno(), b"a hole", 6 * PAGE) == 6


def test_a_failing_disk_refuses_writes_and_syncs_and_recovers(disk: Disk) -> None:
    with (disk.mount_point / "file").open("wb", buffering=0) as file:
        disk.failing(True)
        with refused(errno.EIO):
            file.write(b"hello")
        with refused(errno.EIO):
            os.fsync(file.fileno())
        assert disk.is_healthy()  # it does as it was told
        disk.failing(False)
        file.write(b"hello")
        os.fsync(file.fileno())
    assert not disk.cut()


def test_a_slow_disk_delays_syncs_only(disk: Disk) -> None:
    with (disk.mount_point / "file").open("wb", buffering=0) as file:
        disk.slow(0.3)
        began = time.monotonic()
        file.write(b"hello")
        written = time.monotonic()
        os.fsync(file.fileno())
        assert time.monotonic() - written >= 0.3
        assert disk.counts().slowed == 1
        disk.slow(0)
        os.fsync(file.fileno())
        assert disk.counts().slowed == 1
    assert written - began < 0.3 or os.getloadavg()[0] > (os.cpu_count() or 1)


# Its handler runs while it waits for the disk. Python itself would repeat the sync after EINTR.
SIGNALLED = """
import ctypes, os, signal, sys
libc = ctypes.CDLL(None, use_errno=True)
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
os.write(fd, b"hello")
seen = []
signal.signal(signal.SIGALRM, lambda *_: seen.append(1))
signal.setitimer(signal.ITIMER_REAL, 0.1, 0.1)
print(libc.fsync(fd), os.strerror(ctypes.get_errno()), bool(seen), flush=True)
"""


@pytest.mark.further
def test_signals_interrupt_no_sync_but_sigkill_ends_it(disk: Disk) -> None:
    command = [sys.executable, "-c", SIGNALLED, str(disk.mount_point / "file")]
    disk.slow(0.5)
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.stdout == "0 Success True\n"
    disk.slow(3600)
    waiting = subprocess.Popen(command)
    wait_until(lambda: disk.counts().slowed == 2, "the sync")
    waiting.kill()
    assert waiting.wait(5) == -signal.SIGKILL


def test_a_program_may_write_past_the_page_cache(disk: Disk) -> None:
    fd = os.open(disk.mount_point / "file", os.O_CREAT | os.O_RDWR | os.O_DIRECT)
    with mmap.mmap(-1, PAGE) as aligned:
        aligned[:] = b"x" * PAGE
        assert os.write(fd, aligned) == PAGE
        os.fsync(fd)
        assert os.write(fd, aligned) == PAGE
    os.close(fd)
    assert disk.cut().bytes == PAGE  # O_DIRECT alone makes nothing durable
    assert (disk.mount_point / "file").read_bytes() == b"x" * PAGE


@pytest.mark.root
def test_files_belong_to_who_made_them(disk: Disk, guard: Guard, tmp_path: Path) -> None:
    disk.mount_point.chmod(0o777)
    secret = disk.mount_point / "secret"
    secret.write_text("x")
    secret.chmod(0o600)
    script = f"cd {disk.mount_point} && touch file && mkdir folder && ln -s x link && ! cat secret"
    assert guard.spawn(["sh", "-c", script], output=subprocess.DEVNULL, user="nobody").wait(30) == 0
    owners = {path.name: path.lstat().st_uid for path in disk.mount_point.iterdir()}
    nobody = owners["file"]
    assert owners == {"secret": 0, "file": nobody, "folder": nobody, "link": nobody}
    assert nobody != 0


def test_what_was_there_before_stays_and_what_was_written_is_there_after_unmounting(guard: Guard, disk: Disk) -> None:
    disk.unmount()
    (disk.mount_point / "old").write_text("old")
    disk.mount()
    (disk.mount_point / "new").write_text("new")
    disk.unmount()
    disk.unmount()
    assert {path.name: path.read_text() for path in disk.mount_point.iterdir()} == {"old": "old", "new": "new"}
    with pytest.raises(DiskError, match="is not mounted"):
        disk.cut()


@pytest.mark.parametrize(
    ("lacks", "sentence"),
    [
        ("device", r"there is no .*/fuse: load the kernel's module `fuse`, or start the container with --device"),
        (
            "programs",
            r"disk fault injection needs missing packages: install gcc, pkg-config, fuse3, lib",
        ),
        ("permission", r"this user may not open (.*/fuse): run this as root, or `chmod 666 \1`"),
        ("cache", r"cannot store a compiled program in .*; set XDG_CACHE_HOME"),
    ],
)
def test_a_machine_that_cannot_have_a_disk_says_what_to_do(
    lacks: str, sentence: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    if lacks == "cache":
        require_disks()  # missing packages are reported first
    why_unavailable.cache_clear()
    program.disk_program.cache_clear()
    (device := tmp_path / "fuse").touch()
    monkeypatch.setattr(disks, "DEVICE", device)
    if lacks == "device":
        device.unlink()
    elif lacks == "permission":
        monkeypatch.setattr(os, "access", lambda path, mode: False)
    elif lacks == "programs":
        monkeypatch.setenv("PATH", str(tmp_path))
    else:
        (tmp_path / "file").touch()
        monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "file"))
    try:
        assert re.match(sentence, why_unavailable())
    finally:
        why_unavailable.cache_clear()
        program.disk_program.cache_clear()


@pytest.mark.extended
def test_two_who_compile_at_the_same_time_get_the_same_program(tmp_path: Path) -> None:
    require_disks()
    script = "from swarmproof.targets.fuse.program import disk_program; print(disk_program())"
    environment = {**os.environ, "XDG_CACHE_HOME": str(tmp_path)}
    both = [
        subprocess.Popen([sys.executable, "-c", script], stdout=subprocess.PIPE, text=True, env=environment)
        for _ in range(2)
    ]
    first, second = [process.communicate(timeout=120)[0].strip() for process in both]
    assert first == second
    assert [str(path) for path in (tmp_path / "swarmproof").iterdir()] == [first]
