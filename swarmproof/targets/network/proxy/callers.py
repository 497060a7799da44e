"""Which process of a run has made a connection: the one that holds the other end of it, as /proc tells.

Everything that a run starts writes to `nodes/NAME/log`; whatever a process starts is its part, or has the same log.
"""

import contextlib
import functools
import os
import socket
from pathlib import Path
from typing import Final

from swarmproof.targets.runtime.keeper import all_processes

SOCKETS: Final = (Path("/proc/net/tcp"), Path("/proc/net/tcp6"))
LOG_NAME: Final = "log"


class Callers:
    """`nodes_dir`: where the folders of the processes are."""

    def __init__(self, nodes_dir: Path) -> None:
        self._nodes_dir = nodes_dir.resolve()

    def name_of(self, accepted: socket.socket) -> str | None:
        """The name of the process at the other end; None for any that the run has not started."""
        try:
            inode = _inode_of(accepted.getpeername()[1], accepted.getsockname()[1])
        except OSError:
            return None
        if inode is None:
            return None
        wanted = f"socket:[{inode}]"
        parents = {entry.pid: entry.parent for entry in all_processes()}

        @functools.cache
        def name(pid: int) -> str | None:
            return (self._name_by_log(pid) or name(parents[pid])) if pid in parents else None

        return next((name(pid) for pid in parents if name(pid) and wanted in _open_files(pid)), None)

    def _name_by_log(self, pid: int) -> str | None:
        try:
            log = Path(os.readlink(f"/proc/{pid}/fd/1"))
        except OSError:
            return None
        return log.parent.name if log.name == LOG_NAME and log.parent.parent == self._nodes_dir else None


def _inode_of(port: int, remote_port: int) -> str | None:
    """Of the socket on this machine that goes from `port` to `remote_port`."""
    ends = f":{port:04X}", f":{remote_port:04X}"
    for table in SOCKETS:
        with contextlib.suppress(OSError):
            for fields in map(str.split, table.read_text().splitlines()[1:]):
                if fields[1].endswith(ends[0]) and fields[2].endswith(ends[1]):
                    return fields[9]
    return None


def _open_files(pid: int) -> set[str]:
    folder = f"/proc/{pid}/fd"
    found = set()
    with contextlib.suppress(OSError):  # it has ended
        for name in os.listdir(folder):
            with contextlib.suppress(OSError):  # it has closed this one meanwhile
                found.add(os.readlink(f"{folder}/{name}"))
    return found
