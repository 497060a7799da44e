"""CPU time, memory and states of all processes below a keeper.

/proc/PID/stat (see proc(5)) is read directly: psutil gives neither the ignored signals nor the status of a zombie.
"""

import contextlib
import os
import signal
import time
from functools import lru_cache
from pathlib import Path
from typing import Final, NamedTuple

import psutil

from swarmproof.records.run.resources import CpuDemand
from swarmproof.targets.runtime.cpu_demand import DemandMeter
from swarmproof.targets.runtime.keeper import all_processes, entry_of
from swarmproof.targets.runtime.node import Usage

#: Nodes that are sampled together share one scan of the process table.
SCAN_FRESH_S: Final = 0.2
#: The kernel walks the page tables to compute PSS. A large node is measured less often, to stay below this CPU share.
MEMORY_CPU_SHARE: Final = 0.005


class _Times(NamedTuple):
    """Clock ticks. `reaped` is the CPU time of the children that the process has waited for."""

    started: int
    own: int
    reaped: int
    is_zombie: bool = False
    ignores_children: bool = False
    is_runnable: bool = False


class Descendant(NamedTuple):
    """A process of a node other than its main one."""

    pid: int
    started_ticks: int
    #: On the monotonic clock.
    born_ns: int
    #: The name of its executable, which stays the same when it changes its title.
    program: str
    command: str
    cpu_ticks: int
    is_stopped: bool
    #: How it ended, while it is a zombie; None while it lives.
    wait_status: int | None

    @property
    def key(self) -> tuple[int, int]:
        """Unlike the id alone, it is never reused."""
        return self.pid, self.started_ticks


class UsageMeter:
    """Measures one start of a node. Not thread-safe."""

    def __init__(self, keeper: int) -> None:
        self._keeper = keeper
        self._last: dict[tuple[int, int], _Times] = {}
        self._ticks = 0
        self._ended_ticks = 0
        self._memory_bytes = 0
        self._memory_due = 0.0
        self._demand = DemandMeter()

    def read(self) -> Usage:
        pids = _tree(self._keeper)  # parents first, so that a child is never counted both alive and reaped
        now = {(pid, times.started): times for pid in pids if (times := _times(pid))}
        for pid, started in self._last.keys() - now.keys():  # a scan can miss a process whose parent is exiting
            if (times := _times(pid)) and times.started == started:
                now[pid, started] = times
        demand = self._read_demand(now)
        self._add_cpu(now)
        alive = [pid for (pid, _), times in now.items() if pid != self._keeper and not times.is_zombie]
        if time.monotonic() >= self._memory_due:
            began = time.thread_time()
            self._memory_bytes = _memory_bytes(alive)
            self._memory_due = time.monotonic() + (time.thread_time() - began) / MEMORY_CPU_SHARE
        is_partial = any(times.ignores_children for times in now.values())
        return Usage(self._ticks / os.sysconf("SC_CLK_TCK"), self._memory_bytes, len(alive), is_partial, demand)

    def _read_demand(self, now: dict[tuple[int, int], _Times]) -> CpuDemand | None:
        living = {key: times for key, times in now.items() if key[0] != self._keeper and not times.is_zombie}
        ticks = {key[0]: times.own - self._last.get(key, _Times(0, 0, 0)).own for key, times in living.items()}
        newly_runnable = sum(times.is_runnable for key, times in living.items() if key not in self._last)
        return self._demand.read({pid: used / os.sysconf("SC_CLK_TCK") for pid, used in ticks.items()}, newly_runnable)

    def _add_cpu(self, now: dict[tuple[int, int], _Times]) -> None:
        """An ended child's time reappears in its parent's total, where only the part not yet counted is new.

        It reappears in this sample or the next, or never if the parent ignores SIGCHLD.
        """
        reaped = 0
        for key, times in now.items():
            before = self._last.get(key, _Times(0, 0, 0))
            reaped += times.reaped - before.reaped
            if key[0] != self._keeper:
                self._ticks += times.own - before.own
        ended = sum(times.own + times.reaped for key, times in self._last.items() if key not in now)
        reaped = max(0, reaped - self._ended_ticks)
        self._ticks += max(0, reaped - ended)
        self._last, self._ended_ticks = now, max(0, ended - reaped)


def descendants(main: int) -> list[Descendant] | None:
    """Return what a node's main process has started, with orphans and zombies; None if that cannot be read."""
    if (entry := entry_of(main)) is None:
        return None
    root = main if entry.parent == os.getpid() else entry.parent  # its keeper adopts the orphans
    return [one for pid in _tree(root)[1:] if pid != main and (one := _descendant(pid))]


def _descendant(pid: int) -> Descendant | None:
    with contextlib.suppress(OSError, ValueError, IndexError):
        command = Path(f"/proc/{pid}/cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace")
        head, _, rest = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")
        program, fields = head.partition(b"(")[2].decode(errors="replace"), rest.split()
        with contextlib.suppress(OSError):  # it requires permission to trace the process
            program = Path(f"/proc/{pid}/exe").readlink().name.removesuffix(" (deleted)")
        started, ticks = int(fields[19]), int(fields[11]) + int(fields[12])
        age_s = time.clock_gettime(time.CLOCK_BOOTTIME) - started / os.sysconf("SC_CLK_TCK")
        born_ns = time.monotonic_ns() - int(age_s * 1e9)
        # The first thread alone may have ended.
        status = int(fields[49]) if fields[0] in b"ZX" and int(fields[17]) <= 1 else None
        return Descendant(pid, started, born_ns, program, command, ticks, fields[0] == b"T", status)
    return None


def _tree(root: int) -> list[int]:
    """Return the process and all below it, parents first."""
    children, pids = _children(int(time.monotonic() / SCAN_FRESH_S)), [root]
    for pid in pids:
        pids.extend(children.get(pid, ()))
    return pids


@lru_cache(maxsize=1)
def _children(_period: int) -> dict[int, list[int]]:
    children: dict[int, list[int]] = {}
    for entry in all_processes():
        children.setdefault(entry.parent, []).append(entry.pid)
    return children


def _times(pid: int) -> _Times | None:
    try:
        fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
        user, system, children_user, children_system = map(int, fields[11:15])
    except OSError, ValueError:
        return None
    ignores_children = bool(int(fields[30]) >> (signal.SIGCHLD - 1) & 1)
    own, reaped, state = user + system, children_user + children_system, fields[0]
    return _Times(int(fields[19]), own, reaped, state in b"ZX", ignores_children, state == b"R")


def _memory_bytes(pids: list[int]) -> int:
    """The sum of proportional set sizes (PSS), in which a page is divided among the processes that share it."""
    total = largest_shared = 0
    for pid in pids:
        with contextlib.suppress(psutil.Error):
            process = psutil.Process(pid)
            try:
                total += process.memory_full_info().pss
            except psutil.AccessDenied:  # PSS requires permission to trace it; assume that all share the same mappings
                memory = process.memory_info()
                total += memory.rss - memory.shared
                largest_shared = max(largest_shared, memory.shared)
    return total + largest_shared
