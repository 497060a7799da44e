"""On PYTHONPATH it takes away what Windows lacks, in every Python process.

Locust and its libraries choose their Unix code by `os.name`, which cannot be faked. So they keep the modules and
attributes that they ask for, and the code of swarmproof and of the locustfile is refused them.
"""

import builtins
import importlib
import mmap
import os
import select
import signal
import socket
import sys
import time
import types

MODULES = {"pwd", "grp", "fcntl", "resource", "termios", "tty", "pty", "posix", "syslog"}
ATTRIBUTES = {
    signal: "SIGHUP SIGKILL SIGSTOP SIGCONT SIGCHLD SIGPIPE SIGQUIT SIGUSR1 SIGUSR2 SIGALRM SIGVTALRM SIGPROF SIGWINCH "
    "ITIMER_REAL ITIMER_VIRTUAL ITIMER_PROF setitimer getitimer alarm pause pthread_kill pthread_sigmask siginterrupt",
    os: "fork register_at_fork getuid geteuid getgid getegid setsid getpgid killpg nice uname sysconf getloadavg wait "
    "waitid WNOHANG pread pwrite readv writev fdatasync fchmod chown mkfifo statvfs sched_getaffinity sched_yield "
    "sched_setaffinity posix_spawn pidfd_open eventfd O_NONBLOCK O_CLOEXEC O_DIRECTORY O_NOFOLLOW O_SYNC",
    socket: "AF_UNIX SO_REUSEPORT SO_PEERCRED MSG_DONTWAIT MSG_NOSIGNAL CMSG_SPACE TCP_QUICKACK TCP_CORK TCP_INFO",
    select: "epoll poll",
    mmap: "MAP_PRIVATE MAP_SHARED MAP_ANONYMOUS PROT_READ PROT_WRITE",
    time: "clock_gettime clock_gettime_ns CLOCK_MONOTONIC tzset",
}
_OURS = ("swarmproof", "locustfile", "__main__")


def _is_ours(namespace):  # type: ignore[no-untyped-def]
    return namespace.get("__name__", "").partition(".")[0] in _OURS


def _hide(module, names):  # type: ignore[no-untyped-def]
    class Reduced(types.ModuleType):
        def __getattribute__(self, name):  # type: ignore[no-untyped-def]
            if name in names and _is_ours(sys._getframe(1).f_globals):
                raise AttributeError(name)
            return super().__getattribute__(name)

    module.__class__ = Reduced


def _refusing(importer):  # type: ignore[no-untyped-def]
    def checked(name, *arguments, **options):  # type: ignore[no-untyped-def]
        if name in MODULES and _is_ours(sys._getframe(1).f_globals):
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)
        return importer(name, *arguments, **options)

    return checked


for _module, _names in ATTRIBUTES.items():
    _hide(_module, frozenset(_names.split()))  # type: ignore[no-untyped-call]
builtins.__import__ = _refusing(builtins.__import__)  # type: ignore[no-untyped-call]
importlib.import_module = _refusing(importlib.import_module)  # type: ignore[no-untyped-call]


class _NotLinux(str):
    """`sys.platform`, which is "linux" for all but our code."""

    __slots__ = ()
    __hash__ = str.__hash__

    def __eq__(self, other: object) -> bool:
        return not _is_ours(sys._getframe(1).f_globals) and str.__eq__(self, other)  # type: ignore[no-untyped-call]


sys.platform = _NotLinux(sys.platform)  # type: ignore[assignment]
