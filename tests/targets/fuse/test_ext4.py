"""Ways to sync a file, and what a power failure leaves of each: on our disk, and on a real ext4."""

import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from swarmproof.targets.fuse.disk import Disk
from tests.support.components import require
from tests.targets.fuse.pages import PAGE, write

OLD, NEW, HEADER = b"o" * PAGE, b"n" * PAGE, b"h" * PAGE


def put(path: Path, content: bytes, offset: int, flags: int = 0, *, fsync: bool = False) -> None:
    handle = os.open(path, os.O_WRONLY | flags)
    os.pwrite(handle, content, offset)
    if fsync:
        os.fsync(handle)
    os.close(handle)


def rewrite(path: Path) -> None:
    path.write_bytes(NEW)


def dsync_append(path: Path) -> None:
    put(path, NEW, PAGE, os.O_DSYNC)


def dsync_header(path: Path) -> None:
    put(path, NEW, PAGE)
    put(path, HEADER, 0, os.O_DSYNC)


def dsync_header_then_fsync(path: Path) -> None:
    put(path, NEW, PAGE)
    put(path, HEADER, 0, os.O_DSYNC, fsync=True)


def dsync_trailer(path: Path) -> None:
    put(path, NEW, PAGE)
    put(path, HEADER, 2 * PAGE, os.O_DSYNC)


LEFT = {
    rewrite: OLD,
    dsync_append: OLD + NEW,
    dsync_header: HEADER,
    dsync_header_then_fsync: HEADER + NEW,
    dsync_trailer: OLD + bytes(PAGE) + HEADER,
}


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("change", LEFT)
def test_our_disk_keeps_only_what_was_synced(disk: Disk, change: Callable[[Path], None]) -> None:
    path = disk.mount_point / "file"
    write(path, OLD, synced=True)
    change(path)
    disk.cut()
    assert path.read_bytes() == LEFT[change]


@pytest.mark.stores  # a sync() by any other program on the machine changes the result
@pytest.mark.parametrize("change", LEFT)
def test_ext4_keeps_the_same(tmp_path: Path, change: Callable[[Path], None]) -> None:
    image, copy, folder = tmp_path / "image", tmp_path / "copy", tmp_path / "mounted"
    folder.mkdir()
    subprocess.run([require("mkfs.ext4"), "-q", "-b", str(PAGE), image, "16M"], check=True)
    if subprocess.run(["mount", "-o", "loop,commit=300", image, folder], check=False).returncode:
        pytest.skip("this user cannot mount a loop device")
    try:
        write(folder / "file", OLD, synced=True)
        change(folder / "file")
        shutil.copy(image, copy)  # what has reached the device
    finally:
        subprocess.run(["umount", folder], check=True)
    subprocess.run([require("e2fsck"), "-fy", copy], check=False)  # replays the journal
    assert subprocess.check_output([require("debugfs"), "-R", "cat file", copy]) == LEFT[change]
