"""What a power cut leaves: everything that was synced, and nothing else."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest

from swarmproof.targets.fuse.disk import Disk, Lost
from swarmproof.targets.runtime.guard import Guard
from tests.support.components import require_disks
from tests.support.processes import wait_until
from tests.targets.fuse.pages import PAGE, write


def sync_folder(path: Path) -> None:
    folder = os.open(path, os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)


def test_what_was_synced_stays_and_the_rest_is_gone(disk: Disk) -> None:
    kept, lost = disk.mount_point / "kept", disk.mount_point / "lost"
    write(kept, b"hello", synced=True)
    write(lost, b"hello", synced=False)
    with kept.open("r+b") as file:
        file.write(b"J")
        file.seek(0, os.SEEK_END)
        file.write(b" again")
    what = disk.cut()
    assert (what.files, what.bytes, what.pages, what.names) == (1, 6, 1, 1)
    assert 0 < what.oldest_s < 60
    assert os.listdir(disk.mount_point) == ["kept"]
    assert kept.read_bytes() == b"hello"


def test_nothing_is_lost_of_what_was_synced(disk: Disk) -> None:
    write(disk.mount_point / "file", b"hello", synced=True)
    assert disk.cut() == Lost(0, 0, 0, 0, 0.0)
    assert not disk.cut()
    assert (disk.mount_point / "file").read_bytes() == b"hello"


def test_strict_names_ask_for_a_sync_of_the_directory(new_disk: Callable[..., Disk]) -> None:
    disk = new_disk(names="strict")
    for synced, expected in ((False, []), (True, ["file"])):
        write(disk.mount_point / "file", b"hello", synced=True)
        if synced:
            sync_folder(disk.mount_point)
        disk.cut()
        assert os.listdir(disk.mount_point) == expected


def test_a_folder_that_a_file_was_moved_out_of_takes_it_back(disk: Disk) -> None:
    """Both are new, and both are gone: the one cannot be undone without the other."""
    folder = disk.mount_point / "folder"
    folder.mkdir()
    (folder / "file").touch()
    (folder / "file").rename(disk.mount_point / "moved")
    folder.rmdir()
    assert disk.cut().names == 4
    assert os.listdir(disk.mount_point) == []


def test_a_torn_cut_leaves_whole_pages_and_the_same_ones_for_the_same_seed(disk: Disk) -> None:
    path, pages = disk.mount_point / "file", 64
    left = []
    for seed in (1, 1, 2):
        write(path, b"o" * pages * PAGE, synced=True)
        with path.open("r+b") as file:
            file.write(b"n" * pages * PAGE)
        lost = disk.cut(seed, torn=True)
        content = path.read_bytes()
        found = [content[at : at + PAGE] for at in range(0, len(content), PAGE)]
        assert {bytes(set(page)) for page in found} == {b"o", b"n"}
        assert len(found) == pages
        assert lost.pages == sum(page[:1] == b"o" for page in found)
        left.append(content)
    assert left[0] == left[1] != left[2]


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(("names", "left"), [("journal", b"new"), ("strict", b"old")])
def test_a_file_that_replaces_another_is_written_out_as_ext4_does(
    new_disk: Callable[..., Disk], names: str, left: bytes
) -> None:
    disk = new_disk(names=names)
    path, other = disk.mount_point / "file", disk.mount_point / "other"
    write(path, b"old", synced=True)
    sync_folder(disk.mount_point)
    write(other, b"new", synced=False)
    other.rename(path)
    write(disk.mount_point / "journal", b"", synced=True)  # commits the names there
    disk.cut()
    assert path.read_bytes() == left


def test_what_nobody_syncs_is_durable_after_a_while(guard: Guard, tmp_path: Path) -> None:
    require_disks()
    disk = Disk(tmp_path, guard=guard, durable_after_s=0.1)
    disk.mount()
    try:
        write(tmp_path / "file", b"hello", synced=False)
        wait_until(lambda: disk.counts().unsynced == 0, "what was written to be durable")
        assert not disk.cut()
        assert (tmp_path / "file").read_bytes() == b"hello"
    finally:
        disk.close()


@pytest.mark.further
def test_a_torn_cut_loses_something_where_there_is_anything_to_lose(disk: Disk) -> None:
    write(disk.mount_point / "file", b"hello", synced=True)
    for seed in range(8):
        with (disk.mount_point / "file").open("ab") as file:
            file.write(b" again")
        assert disk.cut(seed, torn=True).bytes == 6
        assert not disk.cut(seed, torn=True)
