"""The disk below a node's data, for faults that need one: there before the node starts, and taken away after its end.

What was on it before is safe: it counts as synced, and so does what a node writes until all targets are ready.
"""

import contextlib
import errno
import os
import re
import shutil
import signal
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING, Final, Literal
from weakref import WeakSet

from swarmproof.targets.fuse.disk import Disk, DiskError, why_unavailable
from swarmproof.targets.runtime.errors import TargetError, TargetNotStarted
from swarmproof.targets.runtime.guard import Guard

if TYPE_CHECKING:
    from swarmproof.targets.base import Member
    from swarmproof.targets.runtime.node import Node

Names = Literal["journal", "strict"]
#: Any sync makes all names durable, as on ext4; or only that of their directory.
JOURNAL: Final = "journal"
STRICT: Final = "strict"
MOUNTS: Final = Path("/proc/self/mounts")
LEAST_FREE_BYTES: Final = 1 << 20
WATCH_EVERY_S: Final = 0.5

# Disks whose failure was reported in place of their node's death.
_reported: Final[WeakSet[Disk]] = WeakSet()


def refuse_without_disks(name: str) -> None:
    """Errors: TargetNotStarted, with what has to be installed or allowed."""
    why = why_unavailable()
    if why:
        raise TargetNotStarted(f"cannot start {name} with disk fault injection: {why}")


def put_on_disks(members: Sequence[Member], names: Names | None, guard: Guard) -> None:
    """Put the data of each on a disk of its own; without `names` only clear dead ones. Errors: TargetNotStarted."""
    for member in members:
        folder = member.data
        if folder is not None and is_dead(folder):  # what is below it is whole
            _mounted(member, Disk(folder, guard=guard)).unmount()
        if names is None:
            continue
        if folder is None:
            raise TargetNotStarted(f"cannot start {member.name}: its data folder is unknown")
        folder.mkdir(parents=True, exist_ok=True)
        why = _why_unfit(folder, member.process.directory)
        if why:
            raise TargetNotStarted(f"cannot start {member.name} with disk fault injection: {why}")
        member.disk, member.disk_names = _mounted(member, Disk(folder, guard=guard, names=names)), names
        _watch(member, member.disk)


def _watch(member: Member, disk: Disk) -> None:
    """End the node when our file system fails, and report that failure as ours, not as a crash of the node."""
    report = member.process.on_death

    def on_death(child: Node, sentence: str) -> None:
        if not disk.is_healthy() and member.disk is disk:
            _reported.add(disk)
            sentence = _failure(member)
        if report is not None:
            report(child, sentence)

    def watch() -> None:
        with contextlib.suppress(DiskError):
            while member.disk is disk:
                disk.counts()
                time.sleep(WATCH_EVERY_S)
        if member.disk is disk:
            member.process.signal(signal.SIGKILL)

    member.process.on_death = on_death
    threading.Thread(target=watch, name=f"disk-{member.name}", daemon=True).start()


def _failure(member: Member) -> str:
    return (
        f"the simulated disk at {member.data} is gone: swarmproof's own file system ended or stopped answering, "
        f"which is not a failure of {member.name}"
    )


def is_dead(folder: Path) -> bool:
    """Whether a run that was killed with all its helpers has left its disk there, which answers nothing."""
    try:
        folder.stat()
    except OSError as error:
        return error.errno == errno.ENOTCONN
    return False


def _mounted(member: Member, disk: Disk) -> Disk:
    try:
        disk.mount()
    except DiskError as error:
        raise TargetNotStarted(f"cannot start {member.name}: {error}") from error
    return disk


def _why_unfit(folder: Path, records: Path) -> str:
    """What a disk over this folder would not have, or no room for, or should not have; "" when it is fit."""
    free = shutil.disk_usage(folder).free
    if free < LEAST_FREE_BYTES:
        return f"there are only {free:,} bytes left on the file system of {folder}; free some space"
    home = folder.resolve()
    if home in records.resolve().parents:
        return f"the run directory is inside {folder}; use a separate data folder"
    for mount in _mount_points():
        if home in mount.parents:
            return f"{mount} is a mount point inside its data folder; keep all data on one file system"
    for entry in folder.iterdir():
        if entry.is_symlink() and home not in entry.resolve().parents:
            return f"{entry} links outside its data folder; keep all data in one folder"
    return ""


def _mount_points() -> list[Path]:
    """As the kernel tells them: blanks and the like are written as \\040."""
    lines = MOUNTS.read_text("utf-8", "replace").splitlines() if MOUNTS.exists() else []
    return [Path(re.sub(r"\\([0-7]{3})", lambda found: chr(int(found[1], 8)), line.split()[1])) for line in lines]


def settle_disks(members: Sequence[Member]) -> None:
    """What they have written until now is durable, as with a store that has been there for long.

    Some never sync what they write only once: ZooKeeper without its first snapshot refuses to start.
    """
    disks = [member.disk for member in members if member.disk is not None]
    for member in members:
        member.settled_at_s = time.time()
    if disks:
        with ThreadPoolExecutor(len(disks)) as pool:
            list(pool.map(_sync_all, [disk.mount_point for disk in disks]))


def _sync_all(folder: Path) -> None:
    for place, _, names in os.walk(folder):
        for path in (*(os.path.join(place, name) for name in names), place):
            with contextlib.suppress(OSError):  # it is gone, or no file
                handle = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_NOFOLLOW)
                try:
                    os.fsync(handle)
                finally:
                    os.close(handle)


def check_disk(member: Member) -> None:
    """Errors: TargetNotStarted when its disk is gone: it must not write to what lies below."""
    if member.disk is not None and not member.disk.is_healthy():
        raise TargetNotStarted(f"cannot start {member.name}: {_failure(member)}")


def is_disk_failure(member: Member) -> bool:
    """Whether the member's exit was reported as a failure of its simulated disk."""
    return member.disk is not None and member.disk in _reported


def lost_disks(members: Sequence[Member]) -> list[str]:
    """A sentence for each whose file system has failed, unless `on_death` has reported that."""
    lost = [member for member in members if member.disk is not None and not member.disk.is_healthy()]
    return [_failure(member) for member in lost if member.disk not in _reported]


def remove_disks(members: Sequence[Member]) -> None:
    """Leave the data as plain files. Idempotent. Errors: TargetError, after all were tried."""
    problems = []
    for member in members:
        disk, member.disk = member.disk, None
        try:
            if disk is not None:
                disk.unmount()
        except DiskError as error:
            problems.append(f"the disk of {member.name}: {error}")
    if problems:
        raise TargetError("; ".join(problems))
