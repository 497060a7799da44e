"""Run as a script: start a command and stay above it, so that nothing that it starts is ever lost.

    python -I -S keeper.py SOCKET_FD

Programs fork, make sessions and groups of their own, and leave children behind whose parent has ended. On Linux such a
child is adopted by the next subreaper above it (prctl(2), PR_SET_CHILD_SUBREAPER): so all of them stay below a keeper,
and can be found by their parents alone. When the command ends, its keeper kills what is left below it, removes the
System V shared memory that they made, and ends in the same way as the command did.

There are two keepers, one above the other, because anything may be killed: what loses the lower one is adopted by the
upper one, and the lower one hears of the upper one's death, as the upper one does of the supervisor's. SIGTERM tells a
keeper to kill everything below it. SIGUSR1 gives what the command leaves behind time to finish; SIGUSR2 revokes that.

Over the socket come a line of JSON, [PARENT_PID, USER or "", COMMAND, LEAVES, REDIRECTS], and back the pids of the
lower keeper and of the command. So who looks for the command in a list of processes finds it once. With LEAVES a
command that ends by itself leaves behind what it has started. REDIRECTS is null, or the arguments of
`sockets.redirects.Redirector`. The lower keeper serves them: many systems let only an ancestor change a process's
memory. The lower keeper finally sends BACKGROUND if the command exited with code 0 while descendants were running.
"""

import contextlib
import ctypes
import json
import os
import signal
import socket
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple, NoReturn

PR_SET_PDEATHSIG = 1  # <linux/prctl.h>
PR_SET_CHILD_SUBREAPER = 36
EXIT_NOT_FOUND = 127  # as launcher.py
IPC_RMID = 0  # <linux/ipc.h>
SHARED_MEMORY = "/proc/sysvipc/shm"
MAX_STAT_BYTES = 4096  # a short name and about 50 numbers
DRAIN_S = 5.0
BACKGROUND = b"&"
# Between two looks at what is left: SIGKILL takes effect within microseconds, or after a wait for a disk.
LOOK_AGAIN_S = 0.001
if sys.platform != "win32":  # the supervisor imports this module everywhere
    ALLOW_DRAIN, FORBID_DRAIN = signal.SIGUSR1, signal.SIGUSR2
    AWAITED = (signal.SIGCHLD, signal.SIGTERM, ALLOW_DRAIN, FORBID_DRAIN)
    KEPT_BACK = (*AWAITED, signal.SIGINT, signal.SIGHUP)
    libc = ctypes.CDLL(None, use_errno=True)


class Entry(NamedTuple):
    """A process as /proc shows it. `started` (clock ticks since boot) tells it from another one with its number."""

    pid: int
    state: str
    parent: int
    started: int


def entry_of(pid: int) -> Entry | None:
    """None when there is no such process."""
    try:
        descriptor = os.open(f"/proc/{pid}/stat", os.O_RDONLY)  # `open` makes three times as many system calls
        try:
            fields = os.read(descriptor, MAX_STAT_BYTES).rpartition(b")")[2].split()
        finally:
            os.close(descriptor)
    except OSError:
        return None
    return Entry(pid, fields[0].decode(), int(fields[1]), int(fields[19]))


def all_processes(is_wanted: Callable[[int], bool] = bool) -> Iterator[Entry]:
    for name in os.listdir("/proc"):
        entry = entry_of(int(name)) if name.isdecimal() and is_wanted(int(name)) else None
        if entry is not None:
            yield entry


def main() -> None:
    asker = socket.socket(fileno=int(sys.argv[1]))
    asker.set_inheritable(False)
    parent_pid, user, command, leaves, redirects = json.loads(asker.makefile("r").readline())
    launcher = _load("launcher.py")
    before = signal.pthread_sigmask(signal.SIG_BLOCK, KEPT_BACK)
    become_keeper(parent_pid)
    upper = os.getpid()
    began_s = int(time.time())
    lower = fork_for(command)
    if lower:
        asker.close()
        keep(lower, began_s, leaves=leaves)
    os.setsid()  # who kills the group of one keeper does not hit the other
    become_keeper(upper)
    lower = os.getpid()
    redirector = _install_redirects(redirects, command) if redirects else None
    child = fork_for(command)
    if child:
        if redirector:
            redirector.start()
        keep(child, began_s, leaves=leaves, asker=asker)
    os.setsid()
    asker.sendall(f"{lower} {os.getpid()}\n".encode())  # its group can be signalled from here on
    signal.pthread_sigmask(signal.SIG_SETMASK, before)
    launcher.launch(lower, user, command)


def _load(path: str) -> Any:
    """Import a file beside this one, whose folder is not on the import path."""
    import importlib.machinery

    name = os.path.basename(path).removesuffix(".py")
    loader = importlib.machinery.SourceFileLoader(name, os.path.join(os.path.dirname(__file__), path))
    loader.exec_module(module := type(sys)(name))
    return module


def _install_redirects(arguments: list[Any], command: list[str]) -> Any:
    module = _load("sockets/redirects.py")
    try:
        return module.Redirector(*arguments)
    except OSError as error:
        print(f"cannot start {command[0]}: {error}", file=sys.stderr, flush=True)
        os._exit(EXIT_NOT_FOUND)


def fork_for(command: list[str]) -> int:
    """As os.fork; what the system says when it refuses is told as of the command."""
    try:
        return os.fork()
    except OSError as error:
        print(f"cannot start {command[0]}: {error.strerror}", file=sys.stderr, flush=True)
        os._exit(EXIT_NOT_FOUND)


def become_keeper(parent_pid: int) -> None:
    """Adopt orphans, and hear of the parent's death."""
    libc.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    libc.prctl(PR_SET_PDEATHSIG, signal.SIGTERM, 0, 0, 0)
    if os.getppid() != parent_pid:  # it died before
        os._exit(1)


def keep(child: int, began_s: int, *, leaves: bool, asker: socket.socket | None = None) -> NoReturn:
    """Wait for the end of `child` or for SIGTERM, kill what is left, and end as the child did.

    `leaves`: after the end of `child` nothing is killed.
    """
    os.chdir("/")
    ended: dict[int, int] = {}  # pid -> wait status
    may_drain = False
    while child not in ended and (number := signal.sigwait(AWAITED)) != signal.SIGTERM:
        if number != signal.SIGCHLD:
            may_drain = number == ALLOW_DRAIN
        reap(ended)
    if may_drain and child in ended:
        drain(ended)
    elif asker and ended.get(child) == 0 and reap(ended):
        with contextlib.suppress(OSError):
            os.write(asker.fileno(), BACKGROUND)
    while not (leaves and child in ended) and reap(ended) and kill_children():
        time.sleep(LOOK_AGAIN_S)
    remove_shared_memory(ended, began_s)
    end_like(ended.get(child, signal.SIGKILL))


def drain(ended: dict[int, int]) -> None:
    """Wait until the remaining processes have exited, for at most DRAIN_S."""
    deadline = time.monotonic() + DRAIN_S
    while reap(ended) and (left_s := deadline - time.monotonic()) > 0:
        received = signal.sigtimedwait(AWAITED, left_s)
        if received is not None and received.si_signo in (signal.SIGTERM, FORBID_DRAIN):
            return


def reap(ended: dict[int, int]) -> bool:
    """Note who has ended; whether there are children left."""
    while True:
        try:
            pid, status = os.waitpid(-1, os.WNOHANG)
        except ChildProcessError:
            return False
        if pid == 0:
            return True
        ended[pid] = status


def kill_children() -> bool:
    """Whether there was any that we may kill: `sudo` and its like are not ours."""
    found = False
    for entry in all_processes():
        if entry.parent == os.getpid():
            with contextlib.suppress(PermissionError):
                os.kill(entry.pid, signal.SIGKILL)  # its number is not given away before we have reaped it
                found = True
    return found


def remove_shared_memory(creators: dict[int, int], began_s: int) -> None:
    """The segments that these processes have made and nobody uses: PostgreSQL leaves one when it is killed."""
    try:
        with open(SHARED_MEMORY, "rb") as file:
            lines = file.readlines()
    except OSError:
        return
    for line in lines[1:]:
        fields = [int(word) for word in line.split()]
        identity, creator, users, created_s = fields[1], fields[4], fields[6], fields[13]
        if creator in creators and users == 0 and created_s >= began_s:
            libc.shmctl(identity, IPC_RMID, None)


def end_like(status: int) -> NoReturn:
    import resource

    if os.WIFSIGNALED(status):
        number = os.WTERMSIG(status)
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # the core is the command's
        if number != signal.SIGKILL:
            signal.signal(number, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, {number})
        os.kill(os.getpid(), number)
    os._exit(os.waitstatus_to_exitcode(status) if os.WIFEXITED(status) else 1)


if __name__ == "__main__":
    main()
