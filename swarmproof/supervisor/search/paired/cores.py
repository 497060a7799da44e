"""Measures whether the two builds and their load fill the cores of this machine.

Only their own CPU time counts. Other programs slow both builds alike, which is what a common load is for.
"""

import os
import time
from collections.abc import Collection, Iterable, Set
from contextlib import suppress
from statistics import median
from typing import Final

import psutil

from swarmproof.core.cores import cores_of, usable_cores
from swarmproof.core.network.local_hosts import is_loopback

#: Beyond this share, a build mostly waits for the other one's work.
_FULL: Final = 0.8
#: The first seconds may be those of the logins, so the median of at least so many decides.
_LEAST_SAMPLES: Final = 5
#: Listing the sockets of all processes takes a while, so the servers are sought only before these samples.
_SEEK_AT: Final = (0, 2, 10)


class CoreUse:
    """`supervisors` are the pids of the two runs. Call `sample` about once a second, while both have their load."""

    def __init__(self, supervisors: Collection[int]) -> None:
        self._supervisors = supervisors
        self._servers: set[int] = set()
        self._cpu_s: dict[int, float] = {}
        self._at_s = 0.0
        self._shares: list[float] = []
        self._calls = 0

    @property
    def is_known(self) -> bool:
        return len(self._shares) >= _LEAST_SAMPLES

    @property
    def share(self) -> float:
        """Their usual share of the cores that they may use; 0 if the servers are on other machines."""
        return median(self._shares or [0.0])

    @property
    def is_full(self) -> bool:
        return self.is_known and self.share >= _FULL

    def sample(self, ports: Set[int], other_cores: float = 0.0) -> None:
        """`ports` are the builds' on this machine. `other_cores` is their work in containers."""
        own = _with_descendants(self._supervisors)
        if self._calls in _SEEK_AT:
            self._servers |= servers_of(own, ports)
        self._calls += 1
        servers = _with_descendants(self._servers)
        before_s, since_s = self._cpu_s, self._at_s
        self._cpu_s, self._at_s = _cpu_times_s(own | servers), time.monotonic()
        if not since_s:
            return
        used = {pid: (cpu_s - before_s.get(pid, cpu_s)) / (self._at_s - since_s) for pid, cpu_s in self._cpu_s.items()}
        share = 0.0
        if servers or other_cores:
            of_servers, of_all = cores_of(servers), cores_of(own | servers)
            is_pinned = 0 < len(of_servers) < len(of_all)
            cores = len(of_all) if of_all > cores_of([os.getpid()]) else usable_cores()
            share = (sum(used.values()) + other_cores) / cores
            share = max(share, sum(used.get(pid, 0.0) for pid in servers) / len(of_servers) if is_pinned else 0.0)
        self._shares.append(share)


def _with_descendants(pids: Iterable[int]) -> set[int]:
    found = set(pids)
    children: dict[int, list[int]] = {}
    for process in psutil.process_iter(["ppid"]):
        children.setdefault(process.info["ppid"], []).append(process.pid)
    pending = list(found)
    while pending:
        pending += (new := [pid for pid in children.get(pending.pop(), ()) if pid not in found])
        found.update(new)
    return found


def servers_of(callers: Set[int], ports: Set[int]) -> set[int]:
    """Return the processes on this machine that have these ports or are called, and those that they call in turn."""
    try:
        sockets = psutil.net_connections("tcp")
    except psutil.Error, OSError:  # macOS allows it only to root
        return set()
    listeners: dict[int, set[int]] = {}
    for one in sockets:
        if one.status == psutil.CONN_LISTEN and one.pid and one.laddr:
            listeners.setdefault(one.laddr.port, set()).update(_holders(one.pid, one.laddr.port))
    calls = [
        (one.pid, one.raddr.port)
        for one in sockets
        if one.raddr and one.laddr and (is_loopback(one.raddr.ip) or one.raddr.ip == one.laddr.ip)
    ]
    found = {pid for port in ports for pid in listeners.get(port, ())}
    known = _with_descendants(found) | callers
    while new := {pid for caller, port in calls if caller in known for pid in listeners.get(port, ())} - known:
        found |= new
        known |= _with_descendants(new)
    return found


def _holders(pid: int, port: int) -> Iterable[int]:
    """Only one process is listed for a socket. Those of a server that forks have it from their parent."""
    yield pid
    with suppress(psutil.Error):
        for parent in psutil.Process(pid).parents():
            if not any(one.laddr and one.laddr.port == port and not one.raddr for one in parent.net_connections("tcp")):
                return
            yield parent.pid


def _cpu_times_s(pids: Iterable[int]) -> dict[int, float]:
    times_s = {}
    for pid in pids:
        with suppress(psutil.Error):
            times_s[pid] = sum(psutil.Process(pid).cpu_times()[:4])  # with the children that have ended
    return times_s
