"""Forwarded ports between the machine, the hub and the nodes: the supervisor's side of `relay`."""

import contextlib
import json
import os
import socket
import subprocess
import sys
import threading
from collections.abc import Collection
from pathlib import Path
from typing import Final

from swarmproof.targets.network.namespaces.entering import require_entered
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.sockets.ports import EPHEMERAL_RANGE
lazy from swarmproof.targets.network.namespaces.relay import open_listener

LOOPBACK: Final = "127.0.0.1"
TCP: Final = socket.SOCK_STREAM
UDP: Final = socket.SOCK_DGRAM
_ANSWER_WITHIN_S: Final = 30.0
_LISTENING: Final = "0A"


class Forwarder:
    """Create it in the machine's network, and call `start` in the hub. Errors: TargetError if the relay has ended."""

    def __init__(self) -> None:
        self._orders, orders = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self._sockets, sockets = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self._orders.settimeout(_ANSWER_WITHIN_S)
        self._lock = threading.Lock()
        with orders, sockets:
            passed = [orders.fileno(), sockets.fileno()]
            self._relay = subprocess.Popen(
                [sys.executable, "-I", "-S", str(Path(__file__).with_name("relay.py")), *map(str, passed)],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                pass_fds=passed,
                start_new_session=True,  # the final reads after Ctrl-C still need it
            )

    def start(self) -> None:
        require_entered()
        threading.Thread(target=self._supply_sockets, name="relay sockets", daemon=True).start()

    def problem(self) -> str | None:
        code = self._relay.poll()
        return None if code is None else f"the relay for forwarded ports has ended with code {code}"

    def from_machine(self, listen: int, host: str, port: int, kind: int = TCP) -> int:
        """Forward a loopback port of the machine (0: any) to an address in the hub. Returns it, or 0 if it is taken."""
        return self._order([kind, listen, host, port], [])

    def to_machine(self, port: int, kind: int = TCP) -> None:
        """Forward a loopback port of this thread's namespace to the machine's. Errors: OSError."""
        self._listen(None, port, kind)

    def to_hub(self, port: int, kind: int = TCP) -> None:
        """Forward a loopback port of this thread's namespace to the hub's. Errors: OSError."""
        self._listen(LOOPBACK, port, kind)

    def _listen(self, host: str | None, port: int, kind: int) -> None:
        require_entered()
        with open_listener(kind, port) as listener:
            if not self._order([kind, None, host, port], [listener.fileno()]):
                raise TargetError(f"cannot forward port {port}: the relay has too many open files")

    def close(self) -> None:
        self._relay.kill()
        self._relay.wait()
        self._orders.close()

    def _order(self, order: list[object], passed: list[int]) -> int:
        with self._lock:
            try:
                socket.send_fds(self._orders, [json.dumps(order).encode()], passed)
                return int(self._orders.recv(16))
            except (OSError, ValueError) as error:
                raise TargetError("the relay for forwarded ports does not respond") from error

    def _supply_sockets(self) -> None:
        with self._sockets, contextlib.suppress(OSError):
            while kind := self._sockets.recv(1):
                try:
                    with socket.socket(type=kind[0]) as fresh:
                        socket.send_fds(self._sockets, [b"+"], [fresh.fileno()])
                except OSError:
                    self._sockets.send(b"-")


def new_listeners(known: set[int]) -> set[int]:
    """The other TCP ports on which other processes listen in this thread's namespace."""
    found = {link: port for link, port in _listeners().items() if port not in known}
    if not found:
        return set()
    # This process listens for a moment to test a port. Such a socket is either still open here, or gone afterwards.
    for descriptor in os.listdir("/proc/self/fd"):
        with contextlib.suppress(OSError):
            found.pop(os.readlink(f"/proc/self/fd/{descriptor}"), None)
    return {found[link] for link in _listeners() if link in found}


def udp_listeners(named: Collection[int]) -> set[int]:
    """The ports of unconnected UDP sockets. One in the ephemeral range is taken for a client's unless it is `named`."""
    ports: set[int] = set()
    for name in "udp", "udp6":
        with contextlib.suppress(FileNotFoundError):
            rows = map(str.split, Path("/proc/thread-self/net", name).read_text().splitlines()[1:])
            ports.update(int(fields[1].rpartition(":")[2], 16) for fields in rows if fields[2].endswith(":0000"))
    low, high = map(int, EPHEMERAL_RANGE.read_text().split())
    return {port for port in ports if port in named or not low <= port <= high}


def _listeners() -> dict[str, int]:
    found = {}
    for name in "tcp", "tcp6":
        with contextlib.suppress(FileNotFoundError), open(f"/proc/thread-self/net/{name}", encoding="ascii") as table:
            next(table)
            for fields in map(str.split, table):
                if fields[3] != _LISTENING:  # listeners come first, and there may be very many connections
                    break
                found[f"socket:[{fields[9]}]"] = int(fields[1].rpartition(":")[2], 16)
    return found
