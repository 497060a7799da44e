"""Tells the connections of readers, listeners and invariants from those of the users."""

import contextlib
import functools
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final
from weakref import WeakSet

from gevent import Greenlet, getcurrent

from swarmproof.load.locust_adapter.runtime.audit import add_audit_listener
from swarmproof.records.run.observers import OBSERVER_HOST, read_link_ports

_GREENLETS: Final[WeakSet[Any]] = WeakSet()
#: Those of them whose latest connection was to a link.
_SPARED: Final[WeakSet[Any]] = WeakSet()
_LINK_PORTS: Final[set[int]] = set()


def is_observing() -> bool:
    return getcurrent() in _GREENLETS


def is_spared() -> bool:
    """Whether network faults leave this greenlet's latest connection alone. Those on packets cannot."""
    return getcurrent() in _SPARED


@contextlib.contextmanager
def observing() -> Iterator[None]:
    """The connections of this block, and of the greenlets that it starts, are an observer's."""
    _follow_greenlets()
    greenlet, is_outermost = getcurrent(), not is_observing()
    _GREENLETS.add(greenlet)
    try:
        yield
    finally:
        if is_outermost:
            _GREENLETS.discard(greenlet)


def bypass_faults(nodes_dir: Path) -> None:
    """Have the links of this run recognize observers from now on."""
    _LINK_PORTS.clear()
    _LINK_PORTS.update(read_link_ports(nodes_dir))
    if _LINK_PORTS:
        _mark_connections()


@functools.cache
def _follow_greenlets() -> None:
    Greenlet.add_spawn_callback(lambda child: _GREENLETS.add(child) if is_observing() else None)


@functools.cache
def _mark_connections() -> None:
    def on_connect(_event: str, arguments: tuple[Any, ...]) -> None:
        if is_observing():
            sock, address = arguments
            if sock.family == socket.AF_INET and address[1] in _LINK_PORTS and str(address[0]).startswith("127."):
                with contextlib.suppress(OSError):  # it is bound: gevent calls `connect` until that succeeds
                    sock.bind((OBSERVER_HOST, 0))
            is_marked = sock.family == socket.AF_INET and sock.getsockname()[0] == OBSERVER_HOST
            (_SPARED.add if is_marked else _SPARED.discard)(getcurrent())

    add_audit_listener(on_connect, "socket.connect")
