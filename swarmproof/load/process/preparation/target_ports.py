"""Finds the local ports on which the plan's processes listen, including those that the plan does not declare."""

from collections import defaultdict
from collections.abc import Collection
from contextlib import suppress
from typing import Final

import psutil

from swarmproof.targets.runtime.sockets.loopback import LOOPBACK, LOOPBACK_NAMES

_ALL_INTERFACES: Final = ("0.0.0.0", "::")


def listening_places(pids: Collection[int]) -> set[tuple[str, int]]:
    """Return the hosts and ports at which these processes or their descendants accept connections.

    A port is left out if any other program listens on it too, since `localhost` could lead to either.
    """
    family = set(pids)
    for pid in pids:
        with suppress(psutil.Error):
            family |= {child.pid for child in psutil.Process(pid).children(recursive=True)}
    try:
        sockets = psutil.net_connections("tcp") if family else []
    except psutil.Error, OSError:  # macOS shows the table only to root
        return set()
    listeners = defaultdict(list)
    for one in sockets:
        if one.status == psutil.CONN_LISTEN:
            listeners[one.laddr.port].append(one)
    return {
        (LOOPBACK if one.laddr.ip in (*_ALL_INTERFACES, *LOOPBACK_NAMES) else one.laddr.ip, port)
        for port, on_port in listeners.items()
        if all(one.pid in family for one in on_port)
        for one in on_port
    }
