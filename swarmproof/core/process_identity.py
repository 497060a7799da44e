"""Recognizes a process later, even if its pid has been reused: by the pid and the start time."""

import hashlib
import os
from pathlib import Path
from typing import Final

#: Where the start time stands in /proc/<pid>/stat, counted after the name in brackets (proc(5): field 22).
_START_FIELD: Final = 19


def this_process() -> str:
    """This process, as `is_here` knows it again; "" where there is no /proc."""
    began = _began(os.getpid())
    return f"{os.getpid()} {began}" if began else ""


def is_here(process: str) -> bool:
    """Whether that process is one of this machine (and of this container) and runs."""
    pid, _, began = process.partition(" ")
    return pid.isdecimal() and bool(began) and _began(int(pid)) == began


def _began(pid: int) -> str:
    try:
        fields = Path(f"/proc/{pid}/stat").read_text(encoding="ascii", errors="replace").rpartition(")")[2].split()
    except OSError:
        return ""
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
