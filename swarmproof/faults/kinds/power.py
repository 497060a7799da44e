"""Power failure: kills all victims at the same moment, and discards their unsynced writes.

SIGKILL alone loses nothing, because the page cache survives it. So the data is on a virtual disk
(swarmproof/targets/fuse).
"""

import signal
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from swarmproof.faults.fault import Injection, NoEffect, disk_of, keep_originals, names_of, not_running
from swarmproof.faults.kinds.open_files import OpenFiles, describe_files, files_of, has_changed
from swarmproof.faults.kinds.processes import EndsTheProcess
from swarmproof.faults.options import Option, read_yes
from swarmproof.faults.recipes import ALL_DOWN, Recipe
from swarmproof.records.periods import show_s
from swarmproof.records.run.faults import ALL_SYNCED, NOTHING_WRITTEN, WAITED_S
from swarmproof.targets.base import Member
from swarmproof.targets.disks import JOURNAL, STRICT, Names
from swarmproof.targets.fuse.disk import KERNEL_WRITES_AFTER_S, Disk, Lost
from swarmproof.targets.runtime.process import KILL_WITHIN_S
from swarmproof.targets.stores.systems import DATA

POWER: Final = "power"
# A disk without power: whoever waits for a sync is killed meanwhile.
NEVER_S: Final = 3600.0
SYNC_WITHIN_S: Final = 0.1
LOOK_AGAIN_S: Final = 0.001
#: Under load, the cut waits this long for a write. Much longer, and a fixed run time would end before the recovery.
_WRITE_WITHIN_S: Final = 5.0
#: Long enough for a blocked sync to see that the disk works again.
_POLL_S: Final = 0.01
#: Where the disk differs from ext4. The kernel passes neither these calls nor the ranges to a FUSE file system.
LIMITS: Final = (
    "durability through sync() or syncfs(): the power fault cannot see these calls and discards what they synced",
    "the range of an msync() or of an O_DIRECT|O_DSYNC write: the power fault keeps the whole file",
)


def read_names(text: str) -> Names:
    """Errors: ValueError."""
    if text not in (JOURNAL, STRICT):
        raise ValueError(f"{text!r} is neither {JOURNAL} nor {STRICT}")
    return STRICT if text == STRICT else JOURNAL


TORN: Final = Option(
    "torn", read_yes, example="yes", default="no", types=(bool, int), help="Parts of the unsynced writes survive."
)
NAMES: Final = Option(
    "names",
    read_names,
    example=STRICT,
    default=JOURNAL,
    help="With `strict`, new files and renames are lost unless their directory was synced.",
)


class Power(EndsTheProcess):
    name = POWER
    summary = "power failure: kills the processes and discards their unsynced writes"
    is_crash = cuts_power = True
    recipes = (
        Recipe("{main}", rank=60),
        Recipe("{several}", optional=ALL_DOWN, rank=520),
    )
    requires = (DATA,)
    accepts = (TORN, NAMES)

    def disk_for(self, kind: str, options: Mapping[str, str]) -> Names:
        return read_names(options.get("names", JOURNAL))

    def before_injection(self, injection: Injection) -> None:
        """Let the load's first write complete. The one that the cut interrupts need not survive."""
        if injection.load_start_ns is None or _has_unsynced_data(injection, _files(injection)):
            return
        for _ in _polls(injection, SYNC_WITHIN_S):
            if _has_written(injection):
                injection.wait(SYNC_WITHIN_S)
                return
        injection.memory["is_idle"] = True

    def inject(self, injection: Injection) -> None:
        members = injection.choice.members
        disks = [disk_of(member) for member in members]
        keep_originals(injection, members)
        files = _files(injection)
        before = [disk.counts().slowed for disk in disks]  # another fault may have slowed some, too
        for disk in disks:
            disk.slow(NEVER_S)
        if injection.load_start_ns is not None and "is_idle" not in injection.memory:
            before = _await_write(injection, files, before)
        await_syncs(disks, before)
        dead = [member for member in members if not member.process.signal(signal.SIGKILL, ends_it=True)]
        for member in members:
            if not member.process.wait_for_exit(KILL_WITHIN_S):
                raise NoEffect(f"{member.name} did not exit")
        torn = injection.value(TORN)
        seeds = [injection.rng.randrange(1 << 31) for _ in disks]
        with ThreadPoolExecutor(len(disks)) as pool:
            lost = list(pool.map(Disk.cut, disks, seeds, [torn] * len(disks)))
        if dead:
            raise NoEffect("; ".join(not_running(member) for member in dead))
        losses = [_describe(*one) for one in zip(members, lost, files, strict=True)]
        if not any(map(_has_data, lost, files)):
            if injection.load_start_ns is not None:
                injection.figures[ALL_SYNCED if _has_written(injection) else NOTHING_WRITTEN] = 1
            elif any(lost) or any(one.elsewhere for one in files):
                raise NoEffect(f"no data was discarded{', only log output' if any(lost) else ''}: {'; '.join(losses)}")
            else:
                raise NoEffect(f"all that {names_of(members)} had written was synced: there was nothing to lose")
        injection.memory.update(zip((member.name for member in members), losses, strict=True))

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        return [injection.memory.get(member.name) for member in injection.choice.members]


def _files(injection: Injection) -> list[OpenFiles]:
    return [files_of(member, injection) for member in injection.members]


def _polls(injection: Injection, every_s: float) -> Iterator[None]:
    """Yield until it is too late for a write, or the load ends."""
    deadline = time.monotonic() + _WRITE_WITHIN_S
    yield
    while time.monotonic() < deadline and not injection.healing.wait(every_s):
        yield


def _await_write(injection: Injection, files: Sequence[OpenFiles], slowed: list[int]) -> list[int]:
    """Wait with syncs blocked, which also catches a program that replies just before it syncs.

    Takes and returns each disk's count of the slowed syncs that are not blocked now.
    """
    disks, began_ns = list(map(disk_of, injection.members)), time.monotonic_ns()
    for _ in _polls(injection, _POLL_S):
        counts = [disk.counts().slowed for disk in disks]
        if _has_unsynced_data(injection, files):
            break
        if counts != slowed:  # a sync without data, such as a timer's, must not stall the program
            for disk in disks:
                disk.slow(0)
            time.sleep(_POLL_S)
            slowed = [disk.counts().slowed for disk in disks]
            for disk in disks:
                disk.slow(NEVER_S)
        injection.postponed_to_ns = time.monotonic_ns()
        injection.figures[WAITED_S] = round((injection.postponed_to_ns - began_ns) / 1e9, 3)
    return slowed


def _has_unsynced_data(injection: Injection, files: Sequence[OpenFiles]) -> bool:
    return any(
        disk.counts().unsynced > sum(path.is_relative_to(disk.mount_point.resolve()) for path in opened.output)
        for disk, opened in zip(map(disk_of, injection.members), files, strict=True)
    )


def _has_written(injection: Injection) -> bool:
    """Whether a victim wrote data under load, and so recently that only a sync can have made it durable."""
    load_s = (time.monotonic_ns() - (injection.load_start_ns or 0)) / 1e9
    since_s = time.time() - min(load_s, KERNEL_WRITES_AFTER_S)
    victims = zip(injection.members, _files(injection), strict=True)
    return any(has_changed(disk_of(member).mount_point, since_s, files.output) for member, files in victims)


def _has_data(lost: Lost, files: OpenFiles) -> bool:
    """Whether more was lost than standard output and error."""
    return lost.names > 0 or lost.files > sum(path in files.output for path in lost.paths)


def _describe(member: Member, lost: Lost, files: OpenFiles) -> str:
    return f"{member.name} lost {told(lost)}{describe_files(member, files, lost.paths, lost.files)}"


def await_syncs(disks: Sequence[Disk], before: Sequence[int]) -> None:
    """Until one of them is asked for a sync, which it will never do; some programs do without for seconds."""
    deadline = time.monotonic() + SYNC_WITHIN_S
    while time.monotonic() < deadline:
        if any(disk.counts().slowed > count for disk, count in zip(disks, before, strict=True)):
            return
        time.sleep(LOOK_AGAIN_S)


def told(lost: Lost) -> str:
    """`38,122 bytes and 2 names that were not synced, up to 0.93 s old`."""
    counts = {"byte": lost.bytes, "page": lost.pages, "name": lost.names}
    parts = [f"{count:,} {word}{'s' if count > 1 else ''}" for word, count in counts.items() if count]
    if not parts:
        return "nothing"
    return f"{' and '.join(parts)} that had not been synced, up to {show_s(lost.oldest_s)} old"
