"""Which process of a run holds a socket. Reading /proc is slow, so as little as possible is read again."""

import os
from collections.abc import Container, Iterable
from typing import Final

from swarmproof.supervisor.watch.flows import SUPERVISOR
from swarmproof.targets.runtime.keeper import entry_of
from swarmproof.targets.runtime.node import Node
from swarmproof.targets.runtime.sockets.socket_tables import sockets_by_descriptor

#: A process with fewer sockets is always read in full: it may hand them to its workers, and reuse their descriptors.
_MANY_SOCKETS: Final = 100


class SocketOwners:
    """Not thread-safe."""

    def __init__(self, nodes: Iterable[tuple[str, Node]]) -> None:
        self._nodes = list(nodes)
        #: By pid and the inode of its folder in /proc, which differs for a later process with that pid.
        self._parents: dict[tuple[int, int], int] = {}
        #: By pid and descriptor.
        self._inodes: dict[int, dict[str, int]] = {}

    def find(self, unmoved: Container[int] = ()) -> dict[int, tuple[str, int]]:
        """By inode, the name and pid of the holder. Sockets of the run's other helpers are the supervisor's.

        The `unmoved` sockets are still open, and are taken to have the same descriptor as before.
        """
        owners: dict[int, tuple[str, int]] = {}
        before, self._inodes = self._inodes, {}
        for pid, name in self._holders().items():
            known = before.get(pid, {})
            known = {at: inode for at, inode in known.items() if inode in unmoved} if len(known) > _MANY_SOCKETS else {}
            inodes = self._inodes[pid] = sockets_by_descriptor(pid, known)
            owners |= dict.fromkeys(inodes.values(), (name, pid))
        return owners

    def _holders(self) -> dict[int, str]:
        """Everything that the guard starts is below a keeper. A direct child without one is a relay for others."""
        me, parents = os.getpid(), self._read_parents()

        def keeper_of(pid: int) -> int:
            for _ in parents:  # bounded, because the table changes while it is read
                if pid not in parents or parents[pid] == me:
                    break
                pid = parents[pid]
            return pid if parents.get(pid) == me else 0

        names = {keeper_of(pid): name for name, node in self._nodes if (pid := node.pid)}
        holders = {pid: names.get(keeper, SUPERVISOR) for pid in parents if (keeper := keeper_of(pid)) not in (0, pid)}
        return holders | {me: SUPERVISOR}

    def _read_parents(self) -> dict[int, int]:
        """A process keeps its parent for as long as that lives."""
        with os.scandir("/proc") as folders:
            processes = {(int(folder.name), folder.inode()) for folder in folders if folder.name.isdecimal()}
        living = {0} | {pid for pid, _ in processes & self._parents.keys()}
        self._parents = {key: parent for key, parent in self._parents.items() if key in processes and parent in living}
        for key in processes - self._parents.keys():
            if entry := entry_of(key[0]):
                self._parents[key] = entry.parent
        return {pid: parent for (pid, _), parent in sorted(self._parents.items())}
