"""Servers that a signal does not reach: the target's command is only a client of them, as with `docker compose up`."""

import os
from contextlib import suppress

import psutil

from swarmproof.targets.base import Member, accepts


def survives(victim: Member) -> bool:
    """Whether its port accepts connections although none of its own processes listens there."""
    if victim.endpoint is None:
        return False
    host, port = victim.endpoint
    pids = victim.process.pids()
    if victim.process.pid is not None and not pids:
        return False  # this system does not list them
    try:
        return not any(_listens(pid, port) for pid in pids) and accepts(host, port)
    except psutil.AccessDenied:
        return False


def _listens(pid: int, port: int) -> bool:
    with suppress(OSError):
        if not os.path.samefile(f"/proc/{pid}/ns/net", "/proc/self/ns/net"):
            return True  # psutil sees no sockets there, and the namespace has no other programs
    with suppress(psutil.NoSuchProcess):
        sockets = psutil.Process(pid).net_connections("tcp")
        return any(one.status == psutil.CONN_LISTEN and one.laddr and one.laddr[1] == port for one in sockets)
    return False
