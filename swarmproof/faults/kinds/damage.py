"""Damages a stopped node's most recently written log (`Member.logs`), ignoring the zeros of preallocation.

Stores do not promise to survive the loss of acknowledged data, so the victim is a follower, whose writes the others
have. A node that detects the damage must refuse to run; healing then restores its log. One that goes on
keeps what it has made of the damage.
"""

import os
import shutil
import signal
from collections.abc import Sequence
from pathlib import Path
from typing import ClassVar, Final

from swarmproof.core.redaction.logs import quote_output
from swarmproof.core.stack_traces import SEARCHED_LINES, ending
from swarmproof.faults.fault import Fault, Injection, NoEffect, has_caught_up, keep_originals, signal_to
from swarmproof.faults.kinds.open_files import OpenFiles, describe_files, files_of
from swarmproof.faults.options import Option
from swarmproof.faults.recipes import BROKEN_DISK, Recipe
from swarmproof.records.periods import show_s
from swarmproof.targets.base import Member
from swarmproof.targets.originals import NotKept
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.process import KILL_WITHIN_S, State
from swarmproof.targets.stores.systems import DATA

_SAVED_FOLDER: Final = "before-damage"
MAX_CUT_BYTES: Final = 1 << 40
# Enough to reach into the last record, not more: it may hold a single entry of some bytes.
DEFAULT_CUT_BYTES: Final = 7
# Behind the header record, so that the flip hits entries; well before the end, which may be a torn write.
FLIP_AT_SHARE: Final = 0.5
REFUSED_WITHIN_S: Final = 20.0
# A node that runs for so long has heard from its leader, and lives with what it has.
SETTLED_AFTER_S: Final = 2.0
CATCHES_UP_WITHIN_S: Final = 10.0
_PIECE_BYTES: Final = 1 << 20


def read_cut_bytes(text: str) -> int:
    """Errors: ValueError."""
    if not (text.isascii() and text.isdecimal()) or not 0 < int(text[:20]) <= MAX_CUT_BYTES:
        raise ValueError(f"{text!r} is not a number of bytes from 1 to {MAX_CUT_BYTES}")
    return int(text)


BYTES: Final = Option(
    "bytes", read_cut_bytes, example="7", default=str(DEFAULT_CUT_BYTES), help="How much is cut off the log."
)


class _Damage(Fault):
    """Kill, change a file, start again; heal puts back what the node refused."""

    requires = (DATA,)
    selectors: ClassVar[Sequence[str]] = ("follower", "node")
    effect_within_s = 30.0
    heal_word = "restart"

    def before_injection(self, injection: Injection) -> None:
        """Do not even kill a node whose data there is no room to keep."""
        for originals in filter(None, (member.originals for member in injection.members)):
            try:
                originals.check()
            except NotKept as error:
                raise NoEffect(str(error)) from error

    def why_in_vain(self, injection: Injection) -> str:
        try:
            for member in injection.members:
                last_written(member, files_of(member, injection))
        except NoEffect as error:
            return str(error)
        return ""

    def inject(self, injection: Injection) -> None:
        for member in injection.choice.members:
            files = files_of(member, injection)
            signal_to(member, signal.SIGKILL, ends_it=True)
            if not member.process.wait_for_exit(KILL_WITHIN_S):
                raise NoEffect(f"{member.name} did not exit")
            path = last_written(member, files)
            keep_originals(injection, [member])  # now that nothing writes to them
            _saved(member, path).parent.mkdir(mode=0o700, exist_ok=True)
            shutil.copy2(path, _saved(member, path))
            injection.memory[f"{member.name} log"] = path
            damage = self._damage(injection, path)
            injection.memory[member.name] = damage and damage + describe_files(member, files)

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        return [injection.memory.get(member.name) for member in injection.choice.members]

    def heal_one(self, injection: Injection, member: Member) -> None:
        """Start on the damaged file; when the node refuses it, start on the file as it was."""
        process, path = member.process, injection.memory.get(f"{member.name} log")
        if process.state is not State.EXITED:
            return
        if path is None:
            member.start()
            return
        on_death, process.on_death = process.on_death, None  # a refusal is what is expected of it
        try:
            started = True
            try:
                member.start(REFUSED_WITHIN_S)
            except TargetError:
                started = False
            # It may notice only when the leader tells it what it had acknowledged.
            process.expect_end()
            if started and not process.wait_for_exit(SETTLED_AFTER_S):
                since = _since(injection, member)
                if process.pid is not None:
                    injection.memory["after"] = f"; {member.name} started with it{since}"
                    return
            refusal = quote_output(" | ".join(ending(process.last_lines(SEARCHED_LINES), 1))) or "no output"
            process.stop()
            _put_back(member, path)
            member.start()
            injection.memory["after"] = (
                f"; {member.name} refused the damaged log ({refusal}) and the original was restored"
            )
        finally:
            process.expect_end(False)
            process.on_death = on_death
            shutil.rmtree(_saved(member, path).parent, ignore_errors=True)

    def _damage(self, injection: Injection, path: Path) -> str | None:
        raise NotImplementedError


class LogTruncate(_Damage):
    name = "log-truncate"
    summary = "SIGKILL, and the end of the log is cut off while the node is down"
    recipes = (Recipe("{follower}", optional=BROKEN_DISK, rank=580),)
    accepts = (BYTES,)

    def _damage(self, injection: Injection, path: Path) -> str | None:
        cut = injection.value(BYTES)
        size, end = path.stat().st_size, end_of_content(path)
        left = max(end - cut, 0)
        if left == end:
            return None
        with path.open("r+b") as file:
            file.truncate(left)
            if end < size:  # what comes after the content stays: the store had reserved it
                file.truncate(size)
            os.fsync(file.fileno())
        return f"{path.name} was cut from {end} to {left} bytes"


class BitFlip(_Damage):
    name = "bit-flip"
    summary = "SIGKILL, and one bit of the log is flipped while the node is down; the node must notice"
    recipes = (Recipe("{follower}", optional=BROKEN_DISK, rank=590),)

    def _damage(self, injection: Injection, path: Path) -> str | None:
        size = end_of_content(path)
        if size == 0:
            return None
        place = int(size * FLIP_AT_SHARE)
        with path.open("r+b") as file:
            before = os.pread(file.fileno(), 1, place)
            after = bytes([before[0] ^ (1 << injection.rng.randrange(8))])
            os.pwrite(file.fileno(), after, place)
            os.fsync(file.fileno())
        return f"{path.name}: byte {place} of {size} was {before.hex()} and is {after.hex()}"


def _since(injection: Injection, member: Member) -> str:
    """What it made of what the others have."""
    if injection.choice.cluster is None or len(injection.choice.cluster.members) == 1:
        return ""
    if has_caught_up(injection, member, CATCHES_UP_WITHIN_S):
        return " and caught up"
    return f", and had not caught up after {show_s(CATCHES_UP_WITHIN_S)}"


def last_written(member: Member, files: OpenFiles | None = None) -> Path:
    """The log that it wrote last, preferably one that it held open, and never its output. Errors: NoEffect."""
    files = files or OpenFiles()
    data = member.data
    found = [path for path in data.glob(member.logs) if path.is_file()] if data is not None else []
    found = [path for path in found if path.stat().st_size > 0 and path.resolve() not in files.output]
    found = [path for path in found if _is_data(member, path.resolve())]
    written = [(path.resolve() in files.inside, path.stat().st_mtime_ns, path) for path in found]
    if not written:
        raise NoEffect(f"{member.name} has no log in {data}{describe_files(member, files)}")
    return max(written)[-1]


def _is_data(member: Member, path: Path) -> bool:
    """A link may lead out of the data folder, to a file of which no copy is kept."""
    if member.data is None or not path.is_relative_to(member.data.resolve()):
        return False
    return member.originals is None or not member.originals.is_of_a_run(path)


def end_of_content(path: Path) -> int:
    """Where only zeros follow."""
    with path.open("rb") as file:
        end = file.seek(0, os.SEEK_END)
        while end > 0:
            start = max(end - _PIECE_BYTES, 0)
            file.seek(start)
            content = file.read(end - start).rstrip(b"\0")
            if content:
                return start + len(content)
            end = start
    return 0


def _saved(member: Member, path: Path) -> Path:
    """Not among its data: the node must not find a file that it does not know."""
    return member.process.directory / _SAVED_FOLDER / path.name


def _put_back(member: Member, path: Path) -> None:
    """With its owner: the node may have removed the damaged one."""
    owner = path.parent.stat()
    shutil.copy2(_saved(member, path), path)
    os.chown(path, owner.st_uid, owner.st_gid)
    with path.open("rb") as file:  # a power failure must not bring the damage back
        os.fsync(file.fileno())
