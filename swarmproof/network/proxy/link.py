"""A link: a listening port, its upstream server, its toxics and its counters.

Connections that lost bytes to `drop` are reset when it is healed, because TCP never delivers a stream with a gap.
"""

import errno
import random
import socket
import time
from collections import Counter
from collections.abc import Sequence
from typing import Final

from swarmproof.network.proxy.listener import Listener
from swarmproof.network.proxy.loop import READ, WRITE, Loop
from swarmproof.network.proxy.stream import Flow, Stream, close_socket
from swarmproof.network.proxy.toxics import TOXICS, Toxic, hits_of
from swarmproof.network.proxy.toxics.kind import Mode

# One link: more connections than one address can have to another; beyond it new ones are reset.
MAX_CONNECTIONS: Final = 65_536
#: Where several toxics silence a direction, the first of these counts.
_STRONGEST: Final[tuple[Mode, ...]] = ("swallow", "stall")


class Link:
    """Accepts until closed. `framed`: the streams are `u32 length | body` frames, and are followed from the first byte.

    With a Listener in the place of `listen` somebody else owns the port, and gives it its clients by `take`.
    Errors: OSError when the port cannot be had.
    """

    def __init__(
        self,
        loop: Loop,
        name: str,
        listen: tuple[str, int] | Listener,
        upstream: tuple[str, int],
        *,
        framed: bool = False,
        rng: random.Random | None = None,
    ) -> None:
        self.loop = loop
        self.name = name
        self.upstream = upstream
        self.framed = framed
        self.rng = rng or random.Random(name)
        self.up, self.down = Flow("up"), Flow("down")
        self.connections: set[Connection] = set()
        self.accepted = self.resets = self.unreachable = 0
        self._end_after: tuple[float, bool] | None = None  # timeout, reset: seconds, and whether with RST
        self._listener = listen if isinstance(listen, Listener) else Listener(loop, listen, upstream, self.take)
        self.address = self._listener.address

    def set_toxics(self, toxics: Sequence[Toxic]) -> None:
        """Replace all toxics, on connections that are open too. Holes that `drop` left end their connections."""
        self._end_after = None
        for flow in (self.up, self.down):
            mine = [toxic for toxic in toxics if toxic.direction == flow.direction]
            modes = {toxic.kind: TOXICS[toxic.kind].mode(toxic) for toxic in mine}
            flow.mode = next((mode for mode in _STRONGEST if mode in modes.values()), "carry")
            flow.silent = tuple(sorted(kind for kind, mode in modes.items() if mode != "carry"))
            ends = {toxic.kind: TOXICS[toxic.kind].ends_after(toxic) for toxic in mine}
            flow.toxics = tuple(toxic for toxic in mine if modes[toxic.kind] == "carry" and ends[toxic.kind] is None)
            self._end_after = next((end for end in ends.values() if end is not None), self._end_after)
        if self.up.mode != "carry":
            self._listener.open()  # a link that loses or holds everything does not tell that nobody is there
        for connection in list(self.connections):
            connection.apply_toxics()
            self._end_later(connection)

    def refused(self) -> None:
        """The server refused a connection; so does the link, from now on."""
        self.unreachable += 1
        if self.up.mode == "carry":
            self._listener.shut()

    def reset_all(self) -> int:
        """Reset every connection; how many there were."""
        count = len(self.connections)
        for connection in list(self.connections):
            connection.end(reset=True)
        return count

    def counters(self) -> dict[str, int]:
        """Since the link was opened, but for `connections`, which are open now."""
        return {
            "connections": len(self.connections),
            "accepted": self.accepted,
            "resets": self.resets,
            "unreachable": self.unreachable,
            "up_bytes": self.up.carried_bytes,
            "down_bytes": self.down.carried_bytes,
            "up_swallowed_bytes": self.up.swallowed_bytes,
            "down_swallowed_bytes": self.down.swallowed_bytes,
            "changed": self.up.changed + self.down.changed,
            **{
                hits_of(flow.direction, kind): count
                for flow in (self.up, self.down)
                for kind, count in (flow.hits + self._stalled(flow)).items()
            },
        }

    def _stalled(self, flow: Flow) -> Counter[str]:
        """Streams that hold something back at the moment: a stall shows in what was sent and does not arrive."""
        if flow.mode != "stall":
            return Counter()
        streams = [connection.up if flow is self.up else connection.down for connection in self.connections]
        return Counter(stall=sum(stream.holds_back() for stream in streams))

    def close(self) -> None:
        self._listener.close()
        self.reset_all()

    def take(self, sock: socket.socket) -> None:
        """Connect this client with the server."""
        self.accepted += 1
        if len(self.connections) >= MAX_CONNECTIONS:
            close_socket(sock, reset=True)
            return
        connection = Connection(self, sock)
        self.connections.add(connection)
        try:
            connection.begin()
        except OSError:  # no descriptor for the way on, or the client is gone again: the others stay
            connection.end(reset=True)
        if connection in self.connections:
            self._end_later(connection)

    def _end_later(self, connection: "Connection") -> None:
        if self._end_after is None:
            return
        after_s, reset = self._end_after
        asked = self._end_after

        def end() -> None:
            if self._end_after is asked and connection in self.connections:  # not healed or closed meanwhile
                for flow in (self.up, self.down):
                    flow.hits["reset"] += reset
                connection.end(reset=reset)

        if after_s > 0:
            self.loop.call_at(time.monotonic() + after_s, end)
        else:
            end()


class Connection:
    """A client's socket and ours to the upstream, with a stream in each direction."""

    def __init__(self, link: Link, client: socket.socket) -> None:
        self.link = link
        self.loop = link.loop
        self.client: socket.socket | None = client
        self.server: socket.socket | None = None
        self.connected = False
        self.lost_bytes = False
        self.up = Stream(self, link.up)
        self.down = Stream(self, link.down)

    def begin(self) -> None:
        assert self.client is not None
        self.client.setblocking(False)
        self.client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.up.source = self.down.sink = self.client
        self.up.set_pipeline()
        self.down.set_pipeline()
        if self.link.up.mode == "swallow":
            self.lost_bytes = True  # a connection that never reached anybody
            self.link.up.hits.update(self.link.up.silent)
        else:
            self._dial()
        self.update()

    def apply_toxics(self) -> None:
        """The link's toxics have changed."""
        if self.lost_bytes and "swallow" not in (self.link.up.mode, self.link.down.mode):
            self.end(reset=True)
            return
        self.up.set_pipeline()
        self.down.set_pipeline()
        self.update()

    def end(self, *, reset: bool) -> None:
        """Close both sides. Idempotent."""
        if self not in self.link.connections:
            return
        self.link.connections.discard(self)
        self.link.resets += reset
        for sock in (self.client, self.server):
            self._close(sock, reset=reset)
        self.client = self.server = None

    def broken(self, source: socket.socket | None) -> None:
        """One side is gone without a goodbye. A link that swallows does not tell the other one."""
        if "swallow" not in (self.link.up.mode, self.link.down.mode):
            self.end(reset=True)
            return
        self.lost_bytes = True
        self._close(source, reset=True)
        if source is self.client:
            self.client = self.up.source = self.down.sink = None
        else:
            self.server = self.up.sink = self.down.source = None
            self._set_connected(False)
        if self.client is None and self.server is None:
            self.end(reset=True)

    def finished(self) -> None:
        """A stream has passed on its end."""
        if self.up.done and self.down.done:
            self.end(reset=False)

    def update(self) -> None:
        """Wait for what can be done now on either socket."""
        if self not in self.link.connections:
            return
        up, down = self.up, self.down
        if self.client is not None:
            mask = (READ if up.wants_to_read() else 0) | (WRITE if down.backlog else 0)
            self.loop.watch(self.client, mask, self._client_ready)
        if self.server is not None:
            mask = (READ if down.wants_to_read() else 0) | (WRITE if up.backlog else 0)
            self.loop.watch(self.server, mask if self.connected else WRITE, self._server_ready)

    def _close(self, sock: socket.socket | None, *, reset: bool) -> None:
        if sock is not None:
            self.loop.forget(sock)
            close_socket(sock, reset=reset)

    def _dial(self) -> None:
        host, port = self.link.upstream
        sock = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_STREAM)
        sock.setblocking(False)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.server = self.up.sink = self.down.source = sock
        result = sock.connect_ex((host, port))
        if result == 0:
            self._set_connected(True)
        elif result != errno.EINPROGRESS:
            self._unreachable()

    def _set_connected(self, connected: bool) -> None:
        self.connected = connected
        self.up.set_plain()
        self.down.set_plain()

    def _unreachable(self) -> None:
        """The one client that came before the link knew: its connection is reset. Those after it are refused."""
        self.link.refused()
        self.broken(self.server)

    def _client_ready(self, mask: int) -> None:
        if mask != WRITE:  # an end or an error is seen by reading
            self.up.pull()
        if mask != READ and self.client is not None and self.down.backlog:
            self.down.flush()

    def _server_ready(self, mask: int) -> None:
        if not self.connected:
            assert self.server is not None
            if self.server.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                self._unreachable()
                return
            self._set_connected(True)
            self.up.flush()
            return
        if mask != WRITE:
            self.down.pull()
        if mask != READ and self.server is not None and self.up.backlog:
            self.up.flush()
