"""A link: a listening port, its upstream server, its toxics and its counters.

Connections that lost bytes to `drop` are reset when it is healed, because TCP never delivers a stream with a gap.
"""

import random
import socket
import time
from collections import Counter
from collections.abc import Sequence
from typing import Final

from swarmproof.records.run.observers import OBSERVER_HOST
from swarmproof.targets.network.proxy.connection import Connection
from swarmproof.targets.network.proxy.listener import Listener
from swarmproof.targets.network.proxy.loop import Loop
from swarmproof.targets.network.proxy.remote import Remote
from swarmproof.targets.network.proxy.stream import Flow, close_socket
from swarmproof.targets.network.proxy.toxics import TOXICS, Toxic, hits_of
from swarmproof.targets.network.proxy.toxics.http import STATUS, ActiveRule
from swarmproof.targets.network.proxy.toxics.kind import Mode

# One link: more connections than one address can have to another; beyond it new ones are reset.
MAX_CONNECTIONS: Final = 65_536
#: Where several toxics silence a direction, the first of these counts.
_STRONGEST: Final[tuple[Mode, ...]] = ("swallow", "stall")


class Link:
    """Accepts until closed. `framed`: the streams are `u32 length | body` frames, and are followed from the first byte.

    With a Listener in the place of `listen` somebody else owns the port, and gives it its clients by `take`.
    With `follows_http`, it can be given HTTP rules. `remote` leads to a service that the run did not start.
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
        follows_http: bool = False,
        remote: Remote | None = None,
    ) -> None:
        self.loop = loop
        self.name = name
        self.upstream = upstream
        self.framed = framed
        self.follows_http = follows_http
        self.remote = remote
        self.rules: Sequence[ActiveRule] = ()
        self.rng = rng or random.Random(name)
        self.up, self.down = Flow("up"), Flow("down")
        self.connections: set[Connection] = set()
        self.accepted = self.resets = self.unreachable = 0
        self._end_after: tuple[float, bool] | None = None  # timeout, reset: seconds, and whether with RST
        self._listener = listen if isinstance(listen, Listener) else Listener(loop, listen, upstream, self.take)
        self.address = self._listener.address
        self._bypass: _Bypass | None = None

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
        if self.remote is not None:
            self.remote.answers.is_cut = self._end_after is not None or bool(self.up.silent or self.down.silent)
        if self.up.mode != "carry":
            self._listener.open()  # a link that loses or holds everything does not tell that nobody is there
        for connection in list(self.connections):
            connection.apply_toxics()
            self._end_later(connection)

    def set_rules(self, rules: Sequence[ActiveRule]) -> None:
        """Replace the HTTP rules, on open connections too. The first that selects a request acts on it."""
        self.rules = rules
        if self.answers:
            self._listener.open()
        for connection in list(self.connections):
            connection.apply_rules()

    @property
    def answers(self) -> bool:
        """Whether it answers some requests itself, for which it needs no server."""
        return any(one.rule.kind == STATUS for one in self.rules)

    def refused(self) -> None:
        """The server refused a connection; so does the link, unless it would have to poll a remote service."""
        self.unreachable += 1
        self._refuse_too()

    def _refuse_too(self) -> None:
        if self.up.mode == "carry" and not self.answers and self.remote is None:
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
        if self._bypass is not None:
            self._bypass.reset_all()

    def take(self, sock: socket.socket) -> None:
        """Connect this client with the server."""
        if _is_observer(sock):
            self._bypass = self._bypass or _Bypass(self)
            self._bypass._connect(sock)
        else:
            self._connect(sock)

    def _connect(self, sock: socket.socket) -> None:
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

    def _end_later(self, connection: Connection) -> None:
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


class _Bypass(Link):
    """Carries the observers that connect to a link's port. It gets no toxics or rules, and its counts are not read."""

    def __init__(self, link: Link) -> None:
        remote = link.remote and Remote(link.loop, link.remote.address, link.remote.outside)
        super().__init__(
            link.loop,
            link.name,
            link._listener,
            link.upstream,
            framed=link.framed,
            follows_http=link.follows_http,
            remote=remote,
        )
        self._link = link

    def refused(self) -> None:
        self._link._refuse_too()


def _is_observer(sock: socket.socket) -> bool:
    try:
        return bool(sock.getpeername()[0] == OBSERVER_HOST)
    except OSError:  # it is gone again
        return False
