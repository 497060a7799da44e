"""A node's own wall clock, for faults that set it wrong: that of the machine stays right.

A small library of ours (wall_clock.c) is loaded into the node's programs, and answers them when they ask the C library
for the time. Programs that ask the kernel themselves are out of its reach, and are refused. The monotonic clock, on
which timeouts run, stays as it is.
"""

import contextlib
import functools
import mmap
import shutil
import struct
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from swarmproof.targets.runtime.compiled import compiled
from swarmproof.targets.runtime.errors import TargetError, TargetNotStarted
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.stores.systems import CLOCK, SYSTEMS

if TYPE_CHECKING:
    from swarmproof.targets.base import Member

SOURCE = Path(__file__).with_name("wall_clock.c")
FLAGS = ("-shared", "-fPIC", "-O2", "-Wall", "-Wextra")
LIBRARY_NAME = "wall_clock.so"
WHY_NOT_GO = "{} is written in Go, and does not read the time through the C library"
GO_MARK = b"\xff Go buildinf:"
ELF_MARK = b"\x7fELF"
LOADER_MARK = b"/ld-"  # near the beginning of each program that loads libraries: /lib64/ld-linux-x86-64.so.2
LOADER_WITHIN_BYTES = 4096
# As wall_clock.c has them: which setting holds; and each: how wrong it is, what it gains in a second, since when,
# and the programs that have read it.
CURRENT = struct.Struct("=q")
_READERS = 127
SETTING = struct.Struct(f"=3q{_READERS}Q")


class NodeClock:
    """The clock of one node. `command`: what goes before the node's own."""

    def __init__(self, guard: Guard) -> None:
        """Errors: TargetError."""
        # Not in the run directory, which a node that runs as a user of its own may not be able to read.
        folder = Path(tempfile.mkdtemp(prefix="swarmproof-clock-"))
        guard.protect(folder)
        folder.chmod(0o755)
        shutil.copy(clock_library(), folder / LIBRARY_NAME)
        path = folder / "clock"
        path.write_bytes(bytes(CURRENT.size + 2 * SETTING.size))
        path.chmod(0o666)
        with path.open("r+b") as file:
            self._memory = mmap.mmap(file.fileno(), 0)
        self.command = ["env", f"LD_PRELOAD={folder / LIBRARY_NAME}", f"SWARMPROOF_CLOCK={path}"]

    def set(self, ahead_s: float, drift: float = 0.0) -> None:
        """So many seconds before the machine's clock (below 0: behind it), and it gains `drift` seconds in each."""
        other = 1 - self._current()
        setting = (round(ahead_s * 1e9), round(drift * 1e9), time.monotonic_ns(), *[0] * _READERS)
        SETTING.pack_into(self._memory, self._place(other), *setting)
        CURRENT.pack_into(self._memory, 0, other)

    def was_asked(self) -> bool:
        """Whether the node has asked for the time since it was set."""
        return bool(self.readers())

    def readers(self) -> frozenset[int]:
        """The inodes of the executables that have asked for the time since it was set."""
        return frozenset(SETTING.unpack_from(self._memory, self._place(self._current()))[3:]) - {0}

    def _current(self) -> int:
        return int(CURRENT.unpack_from(self._memory)[0])

    @staticmethod
    def _place(setting: int) -> int:
        return CURRENT.size + setting * SETTING.size


def give_clocks(members: Sequence[Member], wanted: bool, guard: Guard) -> None:
    """Let each have a clock of its own from its next start on. Errors: TargetError."""
    for member in members if wanted else ():
        if member.clock is None:
            member.clock = NodeClock(guard)
            member.process.before = member.clock.command


def refuse_without_clocks(name: str, kind: str, program: str = "") -> None:
    """Errors: TargetNotStarted, with the reason or with what has to be installed. `program`: that of a command."""
    why = why_out_of_reach(kind, program)
    if not why:
        try:
            clock_library()
        except TargetError as error:
            why = str(error)
    if why:
        raise TargetNotStarted(f"cannot start {name} with clock skew: {why}")


def why_out_of_reach(kind: str, program: str = "") -> str:
    """Why a target would not notice that its clock is wrong; "" when it does."""
    if kind in SYSTEMS and CLOCK not in SYSTEMS[kind].capabilities:
        return f"{kind} does not read the time through the C library (programs written in Go do not)"
    path = shutil.which(program) if program else None
    if path is None or Path(path).stat().st_size == 0:
        return ""  # what is missing is told when it is to be started
    with open(path, "rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
        if content[: len(ELF_MARK)] != ELF_MARK:
            return ""
        if content.find(GO_MARK) >= 0:
            return WHY_NOT_GO.format(program)
        if content.find(LOADER_MARK, 0, LOADER_WITHIN_BYTES) < 0:
            return f"{program} is linked statically, and loads no library, so its clock cannot be skewed"
    return ""


def why_unaffected(pid: int, name: str) -> str:
    """Why a running process keeps the machine's time; "" if it does not, or has exited."""
    with contextlib.suppress(OSError):
        maps = Path(f"/proc/{pid}/maps").read_bytes()
        if maps and LIBRARY_NAME.encode() not in maps:
            return f"{name} has not loaded the clock library: it is linked statically, or LD_PRELOAD was removed"
        with open(f"/proc/{pid}/exe", "rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
            if content.find(GO_MARK) >= 0:
                return WHY_NOT_GO.format(name)
    return ""


@functools.cache
def clock_library() -> Path:
    """Errors: TargetError."""
    if not sys.platform.startswith("linux"):
        raise TargetError("it needs Linux")
    if shutil.which("cc") is None:
        raise TargetError("it needs a C compiler; install gcc")
    return compiled(LIBRARY_NAME, [SOURCE], FLAGS)
