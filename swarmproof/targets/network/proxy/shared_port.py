"""One port for several links that end at one server: whoever connects goes over the link that is his own.

Most stores know one address of each node, and tell it to all the others. The links `n2>n1` and `n3>n1` then share
that address, and the process that connects decides which one it is. Who is not among them takes `others>n1`.
"""

import socket

from swarmproof.targets.network.link_names import OTHERS
from swarmproof.targets.network.proxy.callers import Callers
from swarmproof.targets.network.proxy.link import Link
from swarmproof.targets.network.proxy.listener import Listener
from swarmproof.targets.network.proxy.loop import Loop
from swarmproof.targets.network.proxy.stream import close_socket


class SharedPort:
    """Errors: OSError when the port cannot be had."""

    def __init__(self, loop: Loop, listen: tuple[str, int], upstream: tuple[str, int], callers: Callers) -> None:
        self.listener = Listener(loop, listen, upstream, self._take)
        self._callers = callers
        self._links: dict[str, Link] = {}

    def add(self, link: Link) -> None:
        self._links[link.name.partition(">")[0]] = link

    def _take(self, sock: socket.socket) -> None:
        link = self._links.get(self._callers.name_of(sock) or OTHERS) or self._links.get(OTHERS)
        if link is None:
            close_socket(sock, reset=True)
        else:
            link.take(sock)
