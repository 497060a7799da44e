"""Pauses and kills the processes of one container, whose ID is the first argument.

The kernel ignores SIGSTOP and SIGKILL for PID 1 when they come from its own PID namespace, so both use ptrace. A tracee
continues when the tracing thread exits, or with PTRACE_O_EXITKILL gets a SIGKILL that cannot be ignored.
"""

import ctypes
import os
import select
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from swarmproof.systems.kubernetes.agent.inside.lease import serve

#: Requests. Each but KILL is answered with the number of processes that are stopped.
PAUSE, RESUME, KILL, COUNT = "pause", "resume", "kill", "count"
_SEIZE, _INTERRUPT, _EXITKILL, _WALL = 0x4206, 0x4207, 0x100000, 0x40000000
_STOP_WITHIN_S = 2.0
_POLL_S, _HELD_POLL_S = 0.002, 0.2
#: A task in an uninterruptible wait (D), such as the parent in a vfork, stops before it runs its own code again.
_STOPPED, _DEAD = "tTD", "ZX"


class _Task(NamedTuple):
    pid: int
    parent: int
    state: str


def _tasks_of(container: str) -> dict[int, _Task]:
    """By thread ID. The cgroup tells the container's processes from those of others in the same PID namespace."""
    tasks = {}
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # it has exited
            if container.encode() in (process / "cgroup").read_bytes():
                for thread in (process / "task").iterdir():
                    with suppress(OSError, ValueError):
                        state, parent = (thread / "stat").read_bytes().rpartition(b")")[2].split()[:2]
                        tasks[int(thread.name)] = _Task(int(process.name), int(parent), state.decode())
    return tasks


def _ptrace(request: int, tid: int, options: int) -> bool:
    return bool(ctypes.CDLL(None, use_errno=True).ptrace(*map(ctypes.c_long, (request, tid, 0, options))) == 0)


def _trace(container: str, tid: int, options: int) -> bool:
    """Make the calling thread its tracer, which does not stop it yet. False if it has exited. Errors: OSError."""
    if _ptrace(_SEIZE, tid, options):
        return True
    number, task = ctypes.get_errno(), _tasks_of(container).get(tid)
    if task and task.state not in _DEAD:
        reason = f"{os.strerror(number)}; it is being traced already, or the node forbids ptrace"
        raise OSError(number, f"cannot trace process {task.pid}: {reason}")
    return False


class _Tracer(threading.Thread):
    """Keeps the processes stopped until `finish`. It never collects their stops, so no signal is lost."""

    def __init__(self, container: str, options: int) -> None:
        super().__init__(daemon=True)
        self._container, self._options = container, options
        self._traced: set[int] = set()
        self._settled, self._finished = threading.Event(), threading.Event()
        self._error: OSError | None = None
        self.stopped = 0

    def begin(self) -> None:
        self.start()
        self._settled.wait(_STOP_WITHIN_S)
        if self._error:
            raise self._error

    def finish(self) -> None:
        self._finished.set()
        self.join()
        while os.path.exists(f"/proc/self/task/{self.native_id}"):  # `join` returns before the thread is gone
            time.sleep(_POLL_S)

    def run(self) -> None:
        try:
            self._seize(_tasks_of(self._container))
            while not self._finished.wait(_HELD_POLL_S if self._settled.is_set() else _POLL_S):
                self._follow()
        except OSError as error:
            self._error, self.stopped = error, 0
        finally:
            self._settled.set()

    def _follow(self) -> None:
        """Stop what was started in the meantime, except from outside, as the commands of probes are."""
        tasks = _tasks_of(self._container)
        ours = {tid: task for tid, task in tasks.items() if self._traced & {tid, task.pid, task.parent}}
        alive = {tid: task for tid, task in ours.items() if task.state not in _DEAD}
        for tid in self._traced - alive.keys():
            with suppress(ChildProcessError):  # its parent cannot see its exit before we have
                os.waitpid(tid, os.WNOHANG | _WALL)
        if new := {tid: task for tid, task in alive.items() if tid not in self._traced}:
            self._seize(new)
        elif all(task.state in _STOPPED for task in alive.values()):
            self.stopped = len({task.pid for task in alive.values()})
            self._settled.set()

    def _seize(self, tasks: dict[int, _Task]) -> None:
        for tid in tasks:
            if _trace(self._container, tid, self._options):
                _ptrace(_INTERRUPT, tid, 0)
                self._traced.add(tid)


class Processes:
    def __init__(self) -> None:
        self._container = sys.argv[1]
        self._pause: _Tracer | None = None
        self._kill: _Tracer | None = None
        if not (tasks := _tasks_of(self._container)):
            raise OSError("it cannot see the processes of the container")
        with ThreadPoolExecutor(1) as briefly:  # a refusal is to be found before the load
            briefly.submit(_trace, self._container, min(tasks), 0).result()

    def answer(self, request: str) -> int:
        if request in (RESUME, KILL):
            self.undo()
        if request == KILL:
            self._kill = _Tracer(self._container, _EXITKILL)
            self._kill.begin()
            return self._kill.stopped
        if request == PAUSE and self._pause is None:
            self._pause = _Tracer(self._container, 0)
            self._pause.begin()
        return self._pause.stopped if self._pause else 0

    def work_until_readable(self, descriptor: int, deadline_s: float) -> bool:
        if self._kill:  # only after the reply, because the end of PID 1 ends the agent too
            self._kill.finish()
            return False
        return bool(select.select([descriptor], [], [], max(deadline_s - time.monotonic(), 0))[0])

    def undo(self) -> None:
        if self._pause:
            self._pause.finish()
            self._pause = None


def main() -> None:
    serve(Processes)
