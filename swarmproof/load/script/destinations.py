"""Counts where the Python code of a Locust process connects to while its users run.

The supervisor reads the kernel's socket tables, which do not say who made a short connection or sent a datagram.
"""

import os
import socket
from collections import Counter
from typing import Any, Final

from gevent import getcurrent

from swarmproof.load.locust_adapter.runtime.audit import add_audit_listener
from swarmproof.load.script.observers import is_observing
from swarmproof.load.tracking.user_life import life_of
from swarmproof.records.measurements.evidence import CONNECTS, DATAGRAM_CONNECTS, Evidence
from swarmproof.records.run.traffic import UNIX, address_of
from swarmproof.records.run_directory import CONTROL_SOCKET

_EVENTS: Final = frozenset({"socket.connect", "socket.sendto", "socket.sendmsg"})
#: Distinct addresses between two calls of `report`.
_MAX_PENDING: Final = 1000


class Destinations:
    """Counts socket destinations through an audit hook. A hook cannot be removed, so use one instance per process."""

    def __init__(self) -> None:
        self._is_installed = self._is_counting = False
        self._pending: Counter[Any] = Counter()
        self._ports_of_classes: set[tuple[str, int]] = set()
        #: How many of them are connections of the load. A datagram, such as a metric, is no attempt to reach a server.
        self._connects = self._datagram_connects = 0

    def start(self) -> None:
        self._is_counting = True
        if not self._is_installed:
            self._is_installed = True
            add_audit_listener(lambda event, arguments: self._note(event, *arguments), *_EVENTS)

    def stop(self) -> None:
        self._is_counting = False

    def report(self, evidence: Evidence) -> None:
        """Add the destinations counted since the last call to `evidence`, except the supervisor's socket."""
        pending, self._pending = self._pending, Counter()
        ports, self._ports_of_classes = self._ports_of_classes, set()
        for class_name, port in list(ports):
            evidence.load.classes[class_name].ports.add(port)
        connects, self._connects = self._connects, 0
        evidence.count_activity(DATAGRAM_CONNECTS, self._datagram_connects)
        self._datagram_connects = 0
        for address, count in list(pending.items()):
            if not (text := spelled(address)).endswith(f"/{CONTROL_SOCKET}"):  # the live page asks the supervisor
                evidence.count_destination(text, count)
                evidence.count_activity(CONNECTS, min(count, connects))
                connects -= count

    def _note(self, event: str, sender: socket.socket, address: Any) -> None:
        if self._is_counting and len(self._pending) < _MAX_PENDING and not is_observing():
            if event == "socket.connect":
                self._connects += 1
                self._datagram_connects += sender.type == socket.SOCK_DGRAM
            if isinstance(address, tuple) and sender.family in (socket.AF_INET, socket.AF_INET6):
                host = address[0]
                self._pending[bytes(host) if isinstance(host, bytearray) else host, address[1]] += 1
                if life := life_of(getcurrent()):
                    self._ports_of_classes.add((life.class_name, int(address[1])))
            elif isinstance(address, str | bytes):
                self._pending[address] += 1


def spelled(address: Any) -> str:
    """Format a socket address as in `records.run.traffic`: a host and port, or the path of a Unix socket."""
    if isinstance(address, tuple):
        return address_of(os.fsdecode(address[0]), int(address[1]))
    path = os.fsdecode(address)
    text = f"@{path[1:]}" if path.startswith("\0") else os.path.realpath(path)
    return UNIX + text.encode("utf-8", "replace").decode()
