"""Processes, files and the shell on Windows. `unix` documents the public names.

A process group is a job object, which the kernel ends when the parent's handle closes. It also holds the real Python
behind the python.exe of a virtual environment, which has another pid. Windows cannot send SIGTERM, so the parent sets
an event, and a thread of the child raises the signal.
"""

import contextlib
import errno
import hashlib
import os
import re
import signal
import subprocess
import time
from _thread import allocate_lock, interrupt_main, start_new_thread  # gevent replaces them in that module
from collections.abc import Callable, Iterator, Mapping, Sequence
from importlib import import_module
from pathlib import Path
from types import FrameType
from typing import Any, Final, NamedTuple

from swarmproof.core.portable import kernel32
from swarmproof.core.portable.kernel32 import call, checked, information

# From the headers of Windows.
_CREATE_SUSPENDED, _CREATE_NEW_PROCESS_GROUP, _CREATE_NO_WINDOW = 0x4, 0x200, 0x8000000
_PROCESS_TERMINATE, _PROCESS_SET_QUOTA, _PROCESS_SUSPEND_RESUME, _SYNCHRONIZE = 0x1, 0x100, 0x800, 0x100000
_FILE_APPEND_DATA, _FILE_READ_ATTRIBUTES, _GENERIC_READ = 0x4, 0x80, 0x80000000
_FILE_SHARE_ALL, _OPEN_EXISTING, _OPEN_ALWAYS, _O_NOINHERIT = 0x7, 3, 4, 0x80
_SILENT_BREAKAWAY_OK, _KILL_ON_JOB_CLOSE, _IGNORE_TIMER_RESOLUTION = 0x1000, 0x2000, 0x4
_ERROR_ALREADY_EXISTS, _INFINITE, _SIGBREAK = 183, 0xFFFFFFFF, 21

IS_UNIX: bool = False
#: It is never raised, and only stands for SIGKILL.
KILL: Final = signal.SIGABRT
#: Ctrl-Break raises it too.
HANGUP: Final = signal.Signals(_SIGBREAK)
#: As a Unix shell reports SIGKILL and SIGALRM. Python's `kill` gives 1, which for Locust means failed requests.
_KILLED: Final = 137
TIMED_OUT: Final = 142
DETACHED: Final[Mapping[str, Any]] = {"creationflags": _CREATE_NEW_PROCESS_GROUP | _CREATE_NO_WINDOW}

_EVENT_VARIABLE: Final = "SWARMPROOF_SIGTERM_EVENT"
#: How long a killed process, a reader or a virus scanner may keep a file open.
_RELEASED_WITHIN_S: Final = 2.0
_RETRY_MS: Final = 2
_POLL_S: Final = 0.1


class _Group(NamedTuple):
    #: Its handle keeps the pid from being reused.
    leader: subprocess.Popen[bytes]
    job: int
    event: int
    handles: contextlib.ExitStack


_groups: Final[dict[int, _Group]] = {}
_groups_lock: Final = allocate_lock()


@contextlib.contextmanager
def _handle(function: str, *arguments: object) -> Iterator[int]:
    handle = checked(function, *arguments)
    try:
        yield handle
    finally:
        call("CloseHandle", handle)


def _attempts() -> Iterator[None]:
    """Pause between them without gevent, since the caller may be its event loop."""
    deadline = time.monotonic() + _RELEASED_WITHIN_S
    while time.monotonic() < deadline:
        yield
        call("Sleep", _RETRY_MS)


# Processes, as their parent sees them.


def _start(command: Sequence[str], limits: int, **options: Any) -> subprocess.Popen[bytes]:
    # A process can write only to the console that it is attached to.
    shares_console = isinstance(output := options.get("stdout"), int) and output >= 0 and os.isatty(output)
    flags = _CREATE_NEW_PROCESS_GROUP if shares_console else DETACHED["creationflags"]
    name = f"swarmproof-{os.urandom(16).hex()}"
    options["env"] = {**(options.get("env") or os.environ), _EVENT_VARIABLE: name}
    with contextlib.ExitStack() as handles:
        event = handles.enter_context(_handle("CreateEventW", None, False, False, name))
        job = handles.enter_context(_handle("CreateJobObjectW", None, None))
        checked("SetInformationJobObject", job, *information(kernel32.JobLimits(flags=limits)))
        # Suspended, so that it starts nothing before it is in the job.
        leader = subprocess.Popen(command, creationflags=flags | _CREATE_SUSPENDED, **options)
        try:
            access = _PROCESS_TERMINATE | _PROCESS_SET_QUOTA | _PROCESS_SUSPEND_RESUME
            with _handle("OpenProcess", access, False, leader.pid) as process:
                checked("AssignProcessToJobObject", job, process)
                if call("NtResumeProcess", process) < 0:
                    raise OSError("Windows does not let the new process run")
        except BaseException:
            leader.kill()
            raise
        _groups[leader.pid] = _Group(leader, job, event, handles.pop_all())
    return leader


def start_group(command: Sequence[str], **options: Any) -> subprocess.Popen[bytes]:
    return _start(command, _KILL_ON_JOB_CLOSE, **options)


def signal_group(pid: int, number: int) -> None:
    with _groups_lock:
        if (group := _groups.get(pid)) is None:
            raise ProcessLookupError(errno.ESRCH, os.strerror(errno.ESRCH))
        if number == signal.SIGTERM:
            checked("SetEvent", group.event)
        elif number == KILL:
            with _groups.pop(pid).handles:
                _end_job(group.job)
        else:
            raise ValueError(f"Windows cannot send the signal {number}")


def _end_job(job: int) -> None:
    """Wait for its processes, because their files cannot be deleted before they are gone."""
    checked("TerminateJobObject", job, _KILLED)
    counts = kernel32.JobAccounting()
    for _ in _attempts():
        checked("QueryInformationJobObject", job, *information(counts), None)
        if not counts.active:
            return


def signal_process(pid: int, number: int) -> None:
    if pid != os.getpid():
        signal_group(pid, number)
    elif number == KILL:
        os._exit(_KILLED)
    else:
        signal.raise_signal(number)


def wait_for(process: subprocess.Popen[bytes], timeout_s: float | None = None) -> int:
    while timeout_s is None:  # signal handlers run only between two waits
        with contextlib.suppress(subprocess.TimeoutExpired):
            return process.wait(_POLL_S)
    return process.wait(timeout_s)


def spawn(command: Sequence[str], env: Mapping[str, str], stdin: int, output: int) -> int:
    """Its children stay outside the job, so that its watchdog can clean up after KILL."""
    return _start(command, _SILENT_BREAKAWAY_OK, env=env, stdin=stdin, stdout=output, stderr=output).pid


def reap(pid: int) -> bool:
    with _groups_lock:
        if pid in _groups and _groups[pid].leader.poll() is not None:
            _groups.pop(pid).handles.close()
        return pid not in _groups


# This process.


def accept_signals() -> None:
    def relay(event: int) -> None:
        while call("WaitForSingleObject", event, _INFINITE) == 0:
            signal.raise_signal(signal.SIGTERM)

    if name := os.environ.pop(_EVENT_VARIABLE, ""):
        signal.signal(HANGUP, signal.SIG_IGN)  # in a shared console, Ctrl-Break is for the parent
        start_new_thread(relay, (checked("CreateEventW", None, False, False, name),))


def detach() -> None:
    """`spawn` has done it."""


def wait_for_parent(pid: int) -> None:
    with contextlib.suppress(OSError), _handle("OpenProcess", _SYNCHRONIZE, False, pid) as process:
        call("WaitForSingleObject", process, _INFINITE)


def exit_after(seconds: int) -> None:
    def wait_and_exit() -> None:
        call("Sleep", seconds * 1000)
        os._exit(TIMED_OUT)

    start_new_thread(wait_and_exit, ())


@contextlib.contextmanager
def interrupting(handler: Callable[[int, FrameType | None], None], after_s: float, every_s: float) -> Iterator[None]:
    def repeat(wait_s: float) -> None:
        while not running.acquire(timeout=wait_s):
            interrupt_main(HANGUP)  # the only signal that a detached process has to spare
            wait_s = every_s

    running = allocate_lock()
    signal.signal(HANGUP, handler)
    with running:
        start_new_thread(repeat, (after_s,))
        yield


def request_precise_timers() -> None:
    """The default is 15.6 ms, and Windows 11 keeps that for a process without a window unless it objects."""
    call("timeBeginPeriod", 1)
    state = kernel32.PowerThrottling(version=1, controlled=_IGNORE_TIMER_RESOLUTION, enabled=0)
    with contextlib.suppress(AttributeError):  # Wine 8 lacks the function
        call("SetProcessInformation", call("GetCurrentProcess"), *information(state))


def user_id() -> int:
    """Python reports no owners. Each user has a separate temporary folder."""
    return 0


# Files.


def _descriptor(handle: int) -> int:
    return int(import_module("msvcrt").open_osfhandle(handle, _O_NOINHERIT))


def open_for_appending(path: Path | str, *, creates: bool = True) -> int:
    """With O_APPEND, the C library would seek and then write, possibly over another process's record."""
    access, mode = _FILE_APPEND_DATA | _FILE_READ_ATTRIBUTES, _OPEN_ALWAYS if creates else _OPEN_EXISTING
    return _descriptor(checked("CreateFileW", os.fspath(path), access, _FILE_SHARE_ALL, None, mode, 0, None))


def read_at(descriptor: int, size_bytes: int, offset: int) -> bytes:
    os.lseek(descriptor, offset, os.SEEK_SET)
    return os.read(descriptor, size_bytes)


def write_at(descriptor: int, data: bytes, offset: int) -> int:
    os.lseek(descriptor, offset, os.SEEK_SET)
    return os.write(descriptor, data)


def read_shared(descriptor: int, size_bytes: int, offset: int) -> bytes:
    handle = import_module("msvcrt").get_osfhandle(descriptor)
    with open(_descriptor(checked("ReOpenFile", handle, _GENERIC_READ, _FILE_SHARE_ALL, 0)), "rb") as file:
        file.seek(offset)
        return file.read(size_bytes)


def when_unused[T](operation: Callable[[], T]) -> T:
    for _ in _attempts():
        with contextlib.suppress(PermissionError):
            return operation()
    return operation()


@contextlib.contextmanager
def folder_lock(folder: Path) -> Iterator[None]:
    """The lock is the existence of a named object. A locked file would keep the folder from being deleted."""
    digest = hashlib.sha256(os.fsencode(os.path.normcase(folder.resolve()))).hexdigest()
    with _handle("CreateEventW", None, False, False, rf"Global\swarmproof-{digest}"):
        if kernel32.last_error() == _ERROR_ALREADY_EXISTS:
            raise BlockingIOError(errno.EAGAIN, "the folder is locked")
        yield


def link_folder(link: Path, folder: Path) -> None:
    """A junction, because a symbolic link needs a privilege."""
    link.unlink(missing_ok=True)
    try:
        import_module("_winapi").CreateJunction(str(folder.resolve()), str(link))
    except OSError:
        link.rmdir()  # it begins as an empty folder
        raise


# Text for the user.


def socket_error(number: int) -> OSError:
    return OSError(number, kernel32.error_text(number))


def quote(word: str) -> str:
    """cmd.exe knows only double quotes. PowerShell also needs them for braces and commas."""
    if re.fullmatch(r"[\w+=:./\\-]+", word):
        return word
    return '"' + re.sub(r'(\\*)("|\Z)', r"\1\1\2\2", word) + '"'
