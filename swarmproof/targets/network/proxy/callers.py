"""Which process of a run has made a connection: the one that holds the other end of it, as /proc tells.

Everything that a run starts writes to `nodes/NAME/log`; whatever a process starts is its part, or has the same log.
The proxy forwards nothing during a lookup. Reading all sockets and processes for each connection would stall every
link when many clients reconnect, so those are only the last resort.
"""

import contextlib
import functools
import os
import socket
from pathlib import Path
from typing import Final

from swarmproof.targets.runtime.keeper import all_processes
from swarmproof.targets.runtime.sockets.socket_tables import other_end, socket_inodes

SOCKETS: Final = (Path("/proc/net/tcp"), Path("/proc/net/tcp6"))
LOG_NAME: Final = "log"


class Callers:
    """`nodes_dir`: where the folders of the processes are."""

    def __init__(self, nodes_dir: Path) -> None:
        self._nodes_dir = nodes_dir.resolve()
        self._earlier_pids: set[int] = set()

    def name_of(self, accepted: socket.socket) -> str | None:
        """The name of the process at the other end; None for any that the run has not started."""
        try:
            inode = _inode_of(accepted)
        except OSError:
            return None
        return (self._name_among_earlier(inode) or self._name_among_all(inode)) if inode else None

    def _name_among_earlier(self, inode: int) -> str | None:
        for pid in tuple(self._earlier_pids):
            if (name := self._name_by_log(pid)) is None:
                self._earlier_pids.remove(pid)
            elif inode in socket_inodes(pid):
                return name
        return None

    def _name_among_all(self, inode: int) -> str | None:
        parents = {entry.pid: entry.parent for entry in all_processes()}

        @functools.cache
        def name(pid: int) -> str | None:
            return (self._name_by_log(pid) or name(parents[pid])) if pid in parents else None

        for pid in parents:
            if name(pid) and inode in socket_inodes(pid):
                self._earlier_pids.add(pid)
                return name(pid)
        return None

    def _name_by_log(self, pid: int) -> str | None:
        try:
            log = Path(os.readlink(f"/proc/{pid}/fd/1"))
        except OSError:
            return None
        return log.parent.name if log.name == LOG_NAME and log.parent.parent == self._nodes_dir else None


def _inode_of(accepted: socket.socket) -> int:
    """Return the inode of the connection's other end; 0 if no process holds it."""
    with contextlib.suppress(OSError):  # some kernels and sandboxes have no sock_diag
        if found := other_end(accepted):
            return found.inode
    ends = f":{accepted.getpeername()[1]:04X}", f":{accepted.getsockname()[1]:04X}"
    for table in SOCKETS:
        with contextlib.suppress(OSError):
            for fields in map(str.split, table.read_text().splitlines()[1:]):
                if fields[1].endswith(ends[0]) and fields[2].endswith(ends[1]):
                    return int(fields[9])
    return 0
