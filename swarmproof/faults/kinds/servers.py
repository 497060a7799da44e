"""Which processes of a node serve, according to /proc. A fault that reaches only their start script tests nothing."""

import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

_TCP_LISTEN: Final = "0A"
_UNIX_ACCEPTS: Final = "00010000"


class Program(NamedTuple):
    """A running process. `inode` identifies its executable, which a server's workers share."""

    pid: int
    name: str
    inode: int
    listens: bool
    uses_tcp: bool


def programs(pids: Iterable[int]) -> list[Program]:
    """Those of the processes that are still running and may be inspected."""
    found = []
    tables: dict[str, tuple[set[str], set[str]]] = {}
    for pid in pids:
        with suppress(OSError):
            home = Path(f"/proc/{pid}")
            if (namespace := os.readlink(home / "ns/net")) not in tables:
                tables[namespace] = _sockets(home / "net")
            listening, tcp = tables[namespace]
            held, executable = _held(home / "fd"), home / "exe"
            name, inode = executable.readlink().name, executable.stat().st_ino
            found.append(Program(pid, name, inode, bool(held & listening), bool(held & tcp)))
    return found


def _sockets(tables: Path) -> tuple[set[str], set[str]]:
    """The inodes of the listening sockets, and of all TCP sockets."""
    tcp = _rows(tables / "tcp") + _rows(tables / "tcp6")
    listening = {row[9] for row in tcp if row[3] == _TCP_LISTEN}
    listening |= {row[6] for row in _rows(tables / "unix") if row[3:4] == [_UNIX_ACCEPTS]}
    return listening, {row[9] for row in tcp}


def _rows(table: Path) -> list[list[str]]:
    return [line.split() for line in table.read_text(errors="replace").splitlines()[1:]] if table.exists() else []


def _held(descriptors: Path) -> set[str]:
    inodes = set()
    for link in descriptors.iterdir():
        with suppress(OSError):  # it has been closed
            if (target := os.readlink(link)).startswith("socket:["):
                inodes.add(target[len("socket:[") : -1])
    return inodes
