"""What can be seen of the processes in a container: their signal masks, listening ports and resource use."""

import ipaddress
import json
import socket
import struct
import threading
import time
from contextlib import suppress
from http.client import HTTPException
from itertools import pairwise
from pathlib import Path, PurePath
from signal import Signals
from typing import Any, Final

from swarmproof.systems.compose.engine import Engine, EngineError
from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.runtime.node import Child, Delivery, Usage
from swarmproof.targets.runtime.sockets.loopback import CONNECT_TIMEOUT_S

#: These forward every signal to their child.
_INITS: Final = ("docker-init", "tini", "tini-static", "dumb-init", "catatonit")
_IGNORED_BY_DEFAULT: Final = ("SIGCHLD", "SIGCONT", "SIGURG", "SIGWINCH", "SIGTSTP", "SIGTTIN", "SIGTTOU")
_CLOSED_WITHIN_S: Final = 0.3
_LISTEN: Final = "0A"
# The engine samples about once a second, with gaps while it is busy.
_KEPT_SAMPLES: Final = 10
_USUAL_LAG_S: Final = 1.2
_CATCH_UP_PACE: Final = 1.05


def family_in(engine: Engine, container: str, pid: int) -> list[Child]:
    """The main process, then its descendants. The ids are those of the engine's machine."""
    rows = _top(engine, container, "pid,ppid,stat,args")
    if not rows:
        return [Child(pid, 0, "")]
    alive = [Child(int(row[0]), int(row[1]), row[3]) for row in rows if not row[2].startswith("Z")]
    family = [one for one in alive if one.pid == pid]
    for parent in family:
        family.extend(one for one in alive if one.parent == parent.pid)
    has_init = len(family) > 1 and PurePath(family[0].command.partition(" ")[0]).name in _INITS
    return family[1:] if has_init else family


def delivery_in(engine: Engine, container: str, pid: int, number: Signals) -> Delivery:
    """The kernel discards a signal for process 1 of a container unless that has a handler."""
    if number is Signals.SIGKILL:
        return Delivery.RECEIVED
    main = next((one.pid for one in family_in(engine, container, pid)), None)
    for row in _top(engine, container, "pid,pending,blocked,ignored,caught"):
        if int(row[0]) == main:
            pending, blocked, ignored, caught = (int(mask.lstrip("<"), 16) >> (number - 1) & 1 for mask in row[1:])
            if pending or blocked or caught:
                return Delivery.PENDING if pending else Delivery.RECEIVED
            is_ignored = ignored or main == pid or number.name in _IGNORED_BY_DEFAULT
            return Delivery.IGNORED if is_ignored else Delivery.RECEIVED
    return Delivery.UNKNOWN


def _top(engine: Engine, container: str, columns: str) -> list[list[str]]:
    with suppress(EngineError):
        return engine.call("GET", f"/containers/{container}/top", ps_args=f"-ww -eo {columns}")["Processes"] or []
    return []


def is_visible(container: str, pid: int) -> bool:
    """Whether the engine's process id means the same process here. It does not if the engine runs in a VM."""
    with suppress(OSError):
        return bool(container) and container in Path(f"/proc/{pid}/cgroup").read_text()
    return False


def listeners(container: str, pid: int) -> dict[int, bool] | None:
    """Each listening TCP port, and whether it is open to more than loopback. None if that cannot be read."""
    if not is_visible(container, pid):
        return None
    found: dict[int, bool] = {}
    for table in ("tcp", "tcp6"):
        with suppress(OSError):
            for row in map(str.split, Path(f"/proc/{pid}/net/{table}").read_text().splitlines()):
                if row[3] == _LISTEN:
                    host, port = row[1].split(":")
                    words = struct.iter_unpack(">I", bytes.fromhex(host))
                    address = ipaddress.ip_address(b"".join(struct.pack("=I", *word) for word in words))
                    is_local = (getattr(address, "ipv4_mapped", None) or address).is_loopback
                    found[int(port, 16)] = found.get(int(port, 16)) or not is_local
    return found


def stays_open(port: int) -> bool:
    """The engine accepts connections on a published port in any case, and closes them if nothing listens behind it."""
    with suppress(OSError), socket.create_connection((LOOPBACK, port), CONNECT_TIMEOUT_S) as connection:
        connection.settimeout(_CLOSED_WITHIN_S)
        with suppress(TimeoutError):
            return bool(connection.recv(1))
        return True
    return False


class Meter:
    """Follows the statistics of one start. A single request would block until the engine's next sample."""

    def __init__(self, engine: Engine, container: str, exited: threading.Event) -> None:
        #: Each with the time of its arrival.
        self._samples: list[tuple[float, Usage]] = []
        self._read_at = self._replayed_to = 0.0
        threading.Thread(target=self._follow, args=(engine, container, exited), name="stats", daemon=True).start()

    def read(self) -> Usage | None:
        """CPU time is replayed at the pace at which it was used: two samples between reads would double the peak."""
        if not (samples := self._samples):
            return None
        now, (newest_at, newest) = time.monotonic(), samples[-1]
        pace = _CATCH_UP_PACE if self._read_at - self._replayed_to > _USUAL_LAG_S else 1.0
        at = min(newest_at, max(samples[0][0], self._replayed_to + pace * (now - self._read_at)))
        self._read_at, self._replayed_to = now, at
        for (began, earlier), (ended, later) in pairwise(samples):
            if began <= at < ended:
                share = (at - began) / (ended - began)
                return newest._replace(cpu_s=earlier.cpu_s + share * (later.cpu_s - earlier.cpu_s))
        return newest

    def _follow(self, engine: Engine, container: str, exited: threading.Event) -> None:
        path = f"/containers/{container}/stats"
        with (
            suppress(EngineError, OSError, HTTPException, ValueError),
            engine.open("GET", path, timeout_s=None) as lines,
        ):
            while not exited.is_set():
                if usage := _usage(json.loads(lines.readline())):
                    self._samples = [*self._samples[-_KEPT_SAMPLES:], (time.monotonic(), usage)]
        self._samples = []


def _usage(stats: dict[str, Any]) -> Usage | None:
    """Memory is counted as by `docker stats`: without the page cache that can be reclaimed."""
    cpu_ns = stats.get("cpu_stats", {}).get("cpu_usage", {}).get("total_usage")
    if not cpu_ns:
        return None
    memory = stats.get("memory_stats", {})
    details = memory.get("stats", {})
    cached = details.get("total_inactive_file", details.get("inactive_file", 0))
    return Usage(cpu_ns / 1e9, max(memory.get("usage", 0) - cached, 0), stats.get("pids_stats", {}).get("current", 1))
