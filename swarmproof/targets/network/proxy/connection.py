"""One connection of a link: the client's socket, the server's, and what passes between them."""

import errno
import socket
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from swarmproof.targets.network.outside import Outside
from swarmproof.targets.network.proxy.http_session import HttpSession
from swarmproof.targets.network.proxy.loop import READ, WRITE
from swarmproof.targets.network.proxy.remote import Dial
from swarmproof.targets.network.proxy.stream import Stream, close_socket

if TYPE_CHECKING:
    from swarmproof.targets.network.proxy.link import Link

#: A reply that is being replaced and has not ended by then is taken for a stream.
_REPLACED_WITHIN_S: Final = 1.0
#: A client that is silent for so long may be waiting for the server's greeting.
_GREETING_AFTER_S: Final = 0.1


class Connection:
    """A client's socket and ours to the upstream, with a stream in each direction."""

    def __init__(self, link: Link, client: socket.socket) -> None:
        self.link = link
        self.loop = link.loop
        self.client: socket.socket | None = client
        self.server: socket.socket | None = None
        self.connected = False
        self.lost_bytes = False
        self.http = self._new_session() if link.follows_http else None
        #: The server is dialled when there is something for it. One with few workers would wait on an idle connection.
        self._is_deferred = self._has_read = False
        self._dialling: Dial | None = None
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
        elif self.http is not None and self.link.answers:
            self._is_deferred = True
            self.loop.call_at(time.monotonic() + _GREETING_AFTER_S, self._dial_if_silent)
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
        self._pass_http()  # replies may have waited for the end of a stall
        self.update()

    def apply_rules(self) -> None:
        """The link's HTTP rules have changed."""
        if self.http is not None:
            self._pass_http(self.http.set_rules(self.link.rules))

    def read_http(self, stream: Stream, data: bytes) -> None:
        """Pass on what the source of this stream has sent, as far as no rule takes it."""
        assert self.http is not None
        self._has_read = True
        if stream is self.up:
            self._pass_http(self.http.from_client(data))
        else:
            self.http.from_server(data)
            self._pass_http()

    def source_ended(self, stream: Stream) -> None:
        if self.http is not None and stream is self.up:
            self._pass_http(self.http.client_ended())
        elif self.http is not None:
            self._note_end_of_server(None)
            self.http.server_ended()
        stream.end_here()
        self._pass_http()

    def can_send(self, stream: Stream) -> bool:
        """The link's own replies need no server."""
        return self.connected or (stream is self.down and self.http is not None)

    def can_finish(self, stream: Stream) -> bool:
        """Whether the end of this stream may be passed on, once it holds nothing."""
        if stream is self.down and self.http is not None:
            return not self.http.owes_reply and not (self.lost_bytes and not self.connected)
        return self.connected or self._is_deferred

    def end(self, *, reset: bool) -> None:
        """Close both sides. Idempotent."""
        if self not in self.link.connections:
            return
        self.link.connections.discard(self)
        self.link.resets += reset
        self._stop_dialling()
        for sock in (self.client, self.server):
            self._close(sock, reset=reset)
        self.client = self.server = None
        self.up.discard()
        self.down.discard()

    def broken(self, source: socket.socket | None, error: OSError | None = None) -> None:
        """One side is gone without a goodbye. A link that swallows does not tell the other one."""
        if source is not None and source is self.server:
            self._note_end_of_server(error)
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
        up.account()
        down.account()
        if self.client is not None:
            reads = up.wants_to_read() and not self._has_unread_replies()
            mask = (READ if reads else 0) | (WRITE if down.backlog else 0)
            self.loop.watch(self.client, mask, self._client_ready)
        if self.server is not None:
            mask = (READ if down.wants_to_read() else 0) | (WRITE if up.backlog else 0)
            self.loop.watch(self.server, mask if self.connected else WRITE, self._server_ready)

    def _note_end_of_server(self, error: OSError | None) -> None:
        if self.link.remote is not None and not self.up.done:  # otherwise the client gave up first
            self.link.remote.note_end(error)

    def _has_unread_replies(self) -> bool:
        """A client that does not read would otherwise make the link's own replies pile up."""
        if self.http is None:
            return False
        return self.http.is_full or (bool(self.link.rules) and self.down.held_bytes > 2 * self.down.limit_bytes)

    def _new_session(self) -> HttpSession:
        def later(callback: Callable[[], None]) -> None:
            def call() -> None:
                callback()
                self._pass_http()

            self.loop.call_at(time.monotonic() + _REPLACED_WITHIN_S, call)

        outside = self.link.remote.outside if self.link.remote else Outside()
        answers = self.link.remote.answers if self.link.remote and outside.http_host else None
        return HttpSession(later, host=outside.http_host, prefix=outside.prefix, rules=self.link.rules, answers=answers)

    def _pass_http(self, requests: bytes = b"") -> None:
        """Send these bytes to the server and the session's replies to the client, through the other toxics."""
        http, up, down = self.http, self.up, self.down
        if http is None or self not in self.link.connections:
            return
        if requests:
            self._dial_if_deferred()
            up.pass_on(requests)
        if self.link.down.mode != "stall" and (replies := http.take_replies()):
            down.pass_on(replies)
        if self not in self.link.connections:
            return
        if not (http.needs_server or self._is_deferred or up.held_bytes or down.has_ended or self.lost_bytes):
            self._defer()
        if (http.is_closing or down.has_ended or (self._is_deferred and up.has_ended)) and not self.lost_bytes:
            down.end_here()
            up.finish_if_empty()
        up.set_plain()
        down.set_plain()
        self.update()

    def _defer(self) -> None:
        """Close the idle connection to the server, whose timeout would otherwise end one that the client is using."""
        self._stop_dialling()
        self._close(self.server, reset=False)
        self.server = self.up.sink = self.down.source = None
        self._is_deferred = True
        self._set_connected(False)

    def _dial_if_silent(self) -> None:
        if not (self._has_read or self.lost_bytes or self.up.has_ended) and self in self.link.connections:
            self._dial_if_deferred()
            self.update()

    def _dial_if_deferred(self) -> None:
        if self._is_deferred:
            self._is_deferred = False
            try:
                self._dial()
            except OSError:  # no descriptor left
                self.end(reset=True)

    def _stop_dialling(self) -> None:
        if self._dialling is not None:
            self._dialling.cancel()
            self._dialling = None

    def _dialled(self, sock: socket.socket | None) -> None:
        self._dialling = None
        if sock is None:
            self._unreachable()
            return
        self.server = self.up.sink = self.down.source = sock
        self._set_connected(True)
        self.up.flush()

    def _close(self, sock: socket.socket | None, *, reset: bool) -> None:
        if sock is not None:
            self.loop.forget(sock)
            close_socket(sock, reset=reset)

    def _dial(self) -> None:
        if (remote := self.link.remote) is not None:
            self._dialling = Dial(remote, self._dialled)
            remote.look_up(self._dialling)
            return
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
