"""Processes, files and the shell on Linux and macOS."""

import contextlib
import fcntl
import os
import posix
import shlex
import signal
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from types import FrameType
from typing import Any, Final
lazy import subprocess

IS_UNIX: bool = True
#: The signal that ends a process at once, and the one that it gets when its terminal is closed.
KILL: Final = signal.SIGKILL
HANGUP: Final = signal.SIGHUP
#: The exit code of a process that `exit_after` has ended.
TIMED_OUT: Final = -signal.SIGALRM
#: Options of `Popen` for a process that neither Ctrl-C nor the end of the terminal reaches.
DETACHED: Final[Mapping[str, Any]] = {"start_new_session": True}
_POLL_S: Final = 0.1

# Processes, as their parent sees them.


def start_group(command: Sequence[str], **options: Any) -> subprocess.Popen[bytes]:
    """Start a detached process that leads a group of its descendants. End the group with KILL in any case."""
    return subprocess.Popen(command, **DETACHED, **options)


def signal_group(pid: int, number: int) -> None:
    """Only SIGTERM and KILL are portable. Raises ProcessLookupError or PermissionError."""
    os.killpg(pid, number)


def signal_process(pid: int, number: int) -> None:
    """As `signal_group`, for this process or one that it has started."""
    os.kill(pid, number)


def wait_for(process: subprocess.Popen[bytes], timeout_s: float | None = None) -> int:
    """As `Popen.wait`. Ctrl-C interrupts it."""
    return process.wait(timeout_s)


def spawn(command: Sequence[str], env: Mapping[str, str], stdin: int, output: int) -> int:
    """Start a process that may outlive this one, from any program, and return its pid. It must call `detach`.

    gevent's `subprocess` and `os` take over SIGCHLD, reap every child, and fail in native threads.
    """
    files = [(os.POSIX_SPAWN_DUP2, file, to) for to, file in enumerate((stdin, output, output))]
    defaults = (signal.SIGCHLD, signal.SIGTERM)
    return posix.posix_spawn(command[0], list(command), env, file_actions=files, setsigmask=(), setsigdef=defaults)


def reap(pid: int) -> bool:
    """Return whether a process from `spawn` has exited. After that, its pid has no meaning."""
    try:
        return posix.waitpid(pid, os.WNOHANG)[0] != 0
    except ChildProcessError:  # the program's handler of SIGCHLD has reaped it
        return True


# This process.


def accept_signals() -> None:
    """Let the parent's SIGTERM reach this process. Call it before gevent patches anything."""


def detach() -> None:
    """Leave the parent's process group and close its files. conda's `posix_spawn` has no `setsid`."""
    os.setsid()
    for descriptor in map(int, os.listdir("/dev/fd")):
        with contextlib.suppress(OSError):
            if descriptor > 2 and os.get_inheritable(descriptor):
                os.close(descriptor)


def wait_for_parent(pid: int) -> None:
    """Wait until the caller of `spawn` has exited. A pipe would be kept open by any process that it has forked."""
    while os.getppid() == pid:
        time.sleep(_POLL_S)


def exit_after(seconds: int) -> None:
    """End this process then, unless an earlier call is pending."""
    signal.alarm(signal.alarm(0) or seconds)


@contextlib.contextmanager
def interrupting(handler: Callable[[int, FrameType | None], None], after_s: float, every_s: float) -> Iterator[None]:
    """Call a signal handler repeatedly within the block, even if the main thread never waits."""
    signal.signal(signal.SIGALRM, handler)
    signal.setitimer(signal.ITIMER_REAL, after_s, every_s)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)


def request_precise_timers() -> None:
    """Have this process woken within about a millisecond of its timers."""


def user_id() -> int:
    """Return the `st_uid` of the files that this process creates."""
    return os.geteuid()


# Files.


def open_for_appending(path: Path | str, *, creates: bool = True) -> int:
    """Return a descriptor for `os.write`. Several processes can append to the file at the same time."""
    return os.open(path, os.O_WRONLY | os.O_APPEND | (os.O_CREAT if creates else 0), 0o644)


def read_at(descriptor: int, size_bytes: int, offset: int) -> bytes:
    """Read from a file that only this process and its forks use."""
    return os.pread(descriptor, size_bytes, offset)


def write_at(descriptor: int, data: bytes, offset: int) -> int:
    return os.pwrite(descriptor, data, offset)


def read_shared(descriptor: int, size_bytes: int, offset: int) -> bytes:
    """Read without moving the position, at which a child may be writing."""
    return os.pread(descriptor, size_bytes, offset)


def when_unused[T](operation: Callable[[], T]) -> T:
    """Replace or delete a file that another process may be reading, or read one that it may be replacing."""
    return operation()


@contextlib.contextmanager
def folder_lock(folder: Path) -> Iterator[None]:
    """Hold an advisory lock, which ends with this process. Raises BlockingIOError if it is taken, or OSError."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    finally:
        os.close(descriptor)


def link_folder(link: Path, folder: Path) -> None:
    """Create or move a link to a folder below the link's parent. Raises OSError."""
    temporary = link.with_name(f".{link.name}.{os.getpid()}")
    temporary.unlink(missing_ok=True)
    try:
        temporary.symlink_to(folder.relative_to(link.parent))
        os.replace(temporary, link)
    finally:
        temporary.unlink(missing_ok=True)


# Text for the user.


def socket_error(number: int) -> OSError:
    return OSError(number, os.strerror(number))


def quote(word: str) -> str:
    """Quote an argument of a command that the user is advised to type."""
    return shlex.quote(word)
