"""Moves this process into a new network namespace, the hub. Only for a supervisor's process: there is no way back.

There is no PID namespace, so pids, signals and exit codes mean what they always do. The kernel removes a namespace
when its last process has ended, which the guard ensures.
"""

import ctypes
import os
import socket
import struct
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Final

from swarmproof.targets.runtime.errors import TargetError

_NEW_MOUNTS, _NEW_USERS, _NEW_NETWORK = 0x20000, 0x10000000, 0x40000000  # <linux/sched.h>
_MS_BIND, _MS_REC, _MS_SLAVE = 0x1000, 0x4000, 0x80000  # <linux/mount.h>
_SIOCSIFFLAGS: Final = 0x8914
_IFF_UP: Final = 1
_CAPABILITIES: Final = (12, 13, 21)  # NET_ADMIN, NET_RAW, SYS_ADMIN
_CAPABILITY_VERSION: Final = 0x20080522
_PR_CAP_AMBIENT, _RAISE = 47, 2

_original: str | None = None
_hosts: int | None = None


def enter() -> None:
    """Call it before any thread starts. Errors: OSError."""
    import fcntl

    global _original
    if len(os.listdir("/proc/self/task")) > 1:
        raise OSError("the process already has threads; a plugin may have started one when it was imported")
    before, uid, gid = _current(), os.geteuid(), os.getegid()
    _call("unshare", _NEW_NETWORK | _NEW_MOUNTS | (_NEW_USERS if uid else 0))
    _original = _original or before
    if uid:  # not mapped to root, which programs such as PostgreSQL refuse
        for name, text in ("setgroups", "deny"), ("uid_map", f"{uid} {uid} 1"), ("gid_map", f"{gid} {gid} 1"):
            Path("/proc/self", name).write_text(text)
        _pass_on_capabilities()
    require_entered()
    with socket.socket() as handle:
        fcntl.ioctl(handle, _SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", _IFF_UP))
    with suppress(OSError):  # some containers forbid mounts; addresses work without names
        _replace_hosts_file()


def name_address(name: str, address: str) -> None:
    """Make `name` resolve within the run, in preference to the machine's entry of that name."""
    if _hosts is not None and name != "localhost":
        os.pwrite(_hosts, f"{address} {name}\n".encode() + os.pread(_hosts, os.fstat(_hosts).st_size, 0), 0)


def has_entered() -> bool:
    """Whether this thread is outside the network namespace in which the process started."""
    return _original is not None and _current() != _original


def require_entered() -> None:
    """Call it before changing the network or using a node's address. Errors: TargetError."""
    if not has_entered():
        raise TargetError("this process is not in a private network namespace, and leaves the machine's network alone")


def _replace_hosts_file() -> None:
    """Cover /etc/hosts with a copy that has no name, so that it disappears with the mount namespace."""
    global _hosts
    # First, or the mount would propagate to the machine.
    _call("mount", None, b"/", None, ctypes.c_ulong(_MS_SLAVE | _MS_REC), None)
    with tempfile.NamedTemporaryFile(buffering=0) as copy:
        copy.write(Path("/etc/hosts").read_bytes())
        os.fchmod(copy.fileno(), 0o644)
        _call("mount", os.fsencode(copy.name), b"/etc/hosts", None, ctypes.c_ulong(_MS_BIND), None)
        _hosts = os.dup(copy.fileno())


def _pass_on_capabilities() -> None:
    """Children need them to mount disks and join a node's namespace. They apply only within our namespaces."""
    header, sets = (ctypes.c_uint32 * 2)(_CAPABILITY_VERSION, 0), (ctypes.c_uint32 * 6)()
    _call("capget", header, sets)
    sets[2] = sum(1 << capability for capability in _CAPABILITIES)  # the inheritable set
    _call("capset", header, sets)
    for capability in _CAPABILITIES:
        _call("prctl", _PR_CAP_AMBIENT, *map(ctypes.c_ulong, (_RAISE, capability, 0, 0)))


def _call(name: str, *arguments: object) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _current() -> str:
    return os.readlink("/proc/thread-self/ns/net")
