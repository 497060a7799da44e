"""Recognizes a process later, even if its pid has been reused: by the pid and the start time."""

import errno
import hashlib
import os
from pathlib import Path
from typing import Final

#: Where the start time stands in /proc/<pid>/stat, counted after the name in brackets (proc(5): field 22).
_START_FIELD: Final = 19
#: These errors are about the process that asks, and say nothing of the other one.
_SHORTAGES: Final = (errno.EMFILE, errno.ENFILE, errno.ENOMEM)


def this_process() -> str:
    """This process, as `is_here` knows it again; "" where there is no /proc."""
    began = _began(os.getpid())
    return f"{os.getpid()} {began}" if began else ""


def is_here(process: str) -> bool:
    """Whether that process is one of this machine (and of this container) and runs. True if that cannot be read now."""
    pid, _, began = process.partition(" ")
    try:
        return pid.isdecimal() and bool(began) and _read_began(int(pid)) == began
    except OSError as error:
        return error.errno in _SHORTAGES


def _began(pid: int) -> str:
    try:
        return _read_began(pid)
    except OSError:
        return ""


def _read_began(pid: int) -> str:
    fields = Path(f"/proc/{pid}/stat").read_text(encoding="ascii", errors="replace").rpartition(")")[2].split()
    # A zombie has ended; its parent has only not looked yet.
    return fields[_START_FIELD] if len(fields) > _START_FIELD and fields[0] not in "ZX" else ""


def identify(pid: int) -> str:
    """A process, as `is_here` takes it."""
    return f"{pid} {_began(pid)}"


def process_namespace() -> str:
    """Equal in processes that can see each other in /proc; "" where there is none."""
    try:
        boot = Path("/proc/sys/kernel/random/boot_id").read_text("ascii")
        # With hidepid, the processes of another user look as if they had ended.
        identity = f"{boot} {os.readlink('/proc/self/ns/pid')} {os.getuid()}"
    except OSError:
        return ""
    return hashlib.blake2s(identity.encode(), digest_size=8).hexdigest()
