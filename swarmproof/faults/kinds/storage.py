"""Faults of a node's disk while the node runs: full, broken, slow.

The node's data is on a virtual disk that fails or delays calls (swarmproof/targets/fuse). Nodes with the
DISK_FAULT_FILE capability need none: they read a control file and fail their own calls.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import ClassVar, Final

from swarmproof.core.redaction.logs import quote_output
from swarmproof.faults.fault import (
    Fault,
    Injection,
    NoEffect,
    disk_of,
    has_caught_up,
    keep_originals,
    names_of,
    not_running,
)
from swarmproof.faults.kinds.open_files import describe_files, files_of
from swarmproof.faults.options import Option
from swarmproof.faults.recipes import BROKEN_DISK, Recipe
from swarmproof.records.periods import parse_duration_s, show_s
from swarmproof.targets.base import Member
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.disks import JOURNAL, Names, settle_disks
from swarmproof.targets.fuse.disk import Disk
from swarmproof.targets.runtime.process import State
from swarmproof.targets.stores.systems import DATA, DISK_FAULT_FILE

DEFAULT_DELAY: Final = "200ms"
MAX_DELAY_S: Final = 3600.0
DISK_FAULTS_NAME: Final = "disk-faults"
# A node that has met an error of its disk may need a moment to end.
STOPS_WITHIN_S: Final = 1.0
# How long a node may take to work again when its disk does; some never do until they are started again.
WORKS_AGAIN_WITHIN_S: Final = 5.0
_SLOW_SYNC: Final = re.compile(r"WARNING disk_fault ")


def read_delay_s(text: str) -> float:
    """Seconds. Errors: ValueError."""
    delay_s = parse_duration_s(text)
    if not 0 < delay_s <= MAX_DELAY_S:
        raise ValueError(f"it must be above 0 and at most {show_s(MAX_DELAY_S)}")
    return delay_s


DELAY: Final = Option("delay", read_delay_s, example=DEFAULT_DELAY, default=DEFAULT_DELAY, help="Added to each fsync.")


class _OnDisk(Fault):
    requires = (DATA,)
    simulated_by = DISK_FAULT_FILE
    selectors: ClassVar[Sequence[str]] = ("leader", "follower", "node")
    effect_within_s = 15.0
    without_effect: ClassVar[str]  # what the node did not do then

    def disk_for(self, kind: str, options: Mapping[str, str]) -> Names | None:
        return JOURNAL

    def unseen(self, injection: Injection, seen: Sequence[str | None]) -> str:
        names = super().unseen(injection, seen)
        on_ours = all(member.disk is not None for member in injection.choice.members)
        return f"{names}: {self.without_effect}" if on_ours else names

    def before_injection(self, injection: Injection) -> None:
        for member in injection.members:  # the fault may end it
            if member.disk is not None:
                files_of(member, injection)

    def why_unseen(self, injection: Injection) -> str:
        return "; ".join(injection.memory.get("missed", {}).values())

    def _on_data(self, injection: Injection, member: Member, effect: str) -> str | None:
        """The evidence, once the node's disk has hit more than its standard output and error."""
        if not (hit := disk_of(member).hit()):
            return None
        files = files_of(member, injection)
        if data := [path for path in hit if path not in files.output]:
            return effect + describe_files(member, files, data)
        missed = f"{member.name} wrote only log output{describe_files(member, files, hit)}"
        injection.memory.setdefault("missed", {})[member] = missed
        return None


class _Refusing(_OnDisk):
    """The node must stop or refuse rather than acknowledge what it cannot write."""

    wish: ClassVar[str]  # as the file has it
    error: ClassVar[str]  # as the system calls it
    switch: ClassVar[Callable[[Disk, bool], None]]

    def inject(self, injection: Injection) -> None:
        keep_originals(injection, injection.members)  # a program that rewrites a file loses it if a write fails
        for member in injection.choice.members:
            if member.process.pid is None:
                raise NoEffect(not_running(member))
            member.process.expect_end()
            if member.disk is None:
                _control_file(member).write_text(f"{self.wish}\n")
            else:
                member.disk.forget_hits()
                type(self).switch(member.disk, True)

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        return [self._seen(injection, member) for member in injection.choice.members]

    def _seen(self, injection: Injection, member: Member) -> str | None:
        if member.disk is not None:
            return self._on_data(injection, member, f"the disk of {member.name} returned: {self.error}")
        if member.process.state is not State.EXITED:
            return None
        said = next((line for line in reversed(member.process.last_lines(20)) if self.error in line), None)
        return f"{member.name} stopped: it {member.process.describe_end()} ({quote_output(said)})" if said else None

    def heal_one(self, injection: Injection, member: Member) -> None:
        """Start again what has stopped, or does not work again by itself."""
        if member.disk is None:
            _control_file(member).unlink(missing_ok=True)
        else:
            type(self).switch(member.disk, False)
            ends = member.process.wait_for_exit(STOPS_WITHIN_S) or not member.survives_disk_errors
            if ends or not has_caught_up(injection, member, WORKS_AGAIN_WITHIN_S):
                after = f"it {member.process.describe_end()}" if member.process.pid is None else "it did not recover"
                injection.memory["after"] = f"{injection.memory.get('after', '')}; {member.name} was restarted: {after}"
                member.process.stop()
                settle_disks([member])  # the kernel tells its errors to the next who syncs: that is not to be the node
        if member.process.pid is None:
            member.start()
        else:
            member.process.expect_end(False)


class DiskFull(_Refusing):
    name = "disk-full"
    summary = "no file of the node can grow (ENOSPC); it must stop rather than acknowledge, then recover"
    recipes = (Recipe("{main}", optional=BROKEN_DISK, rank=560),)
    wish = "full"
    error = "No space left on device"
    without_effect = "no file grew"
    switch = Disk.full


class IoError(_Refusing):
    name = "io-error"
    summary = "the node's disk fails with EIO; the node must stop rather than acknowledge, then recover"
    recipes = (Recipe("{main}", optional=BROKEN_DISK, rank=570),)
    wish = "eio"
    error = "Input/output error"
    without_effect = "nothing was read or written"
    switch = Disk.failing


class SlowFsync(_OnDisk):
    name = "slow-fsync"
    only_slows = True
    summary = "every fsync of the node takes longer"
    recipes = (Recipe("{main} delay=200ms", rank=230),)
    accepts = (DELAY,)
    silences = False
    without_effect = "nothing was synced"

    def inject(self, injection: Injection) -> None:
        delay_s = injection.value(DELAY)
        for member in injection.choice.members:
            if member.disk is not None:
                member.disk.forget_hits()
                member.disk.slow(delay_s)
            else:
                injection.memory[member.name] = member.process.log_path.stat().st_size
                _control_file(member).write_text(f"slow {delay_s}\n")

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        return [self._seen(injection, member) for member in injection.choice.members]

    def _seen(self, injection: Injection, member: Member) -> str | None:
        effect = f"{member.name} waits {injection.options.get('delay', DEFAULT_DELAY)} more for each fsync"
        if member.disk is not None:
            return self._on_data(injection, member, effect)
        return effect if _was_slowed(injection, member) else None

    def heal(self, victim: Member) -> None:
        if victim.disk is not None:
            victim.disk.slow(0.0)
        else:
            _control_file(victim).unlink(missing_ok=True)

    def healed(self, members: Sequence[Member]) -> str:
        return f"the disk of {names_of(members)} is back to normal speed"


def _was_slowed(injection: Injection, member: Member) -> bool:
    before = injection.memory[member.name]
    with member.process.log_path.open("rb") as log:
        log.seek(before)
        return _SLOW_SYNC.search(log.read(64 * 1024).decode("utf-8", "replace")) is not None


def _control_file(victim: Member) -> Path:
    if not isinstance(victim, ClusterMember):
        raise NoEffect(f"{victim.name} has no disk that can be made to fail")
    return victim.data_dir.with_name(DISK_FAULTS_NAME)
