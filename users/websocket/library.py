"""Scripts on the library `websocket-client` keep their code; their round trips are recorded.

class ChatUser(WebSocketClientUser):
    host = "ws://127.0.0.1:9000"

    @task
    def chat(self):
        ws = self.client.connect()           # as websocket.create_connection(url): a websocket.WebSocket
        ws.send("hello")
        ws.recv()
        ws.close()
"""

import ssl
from collections import deque
from functools import partial
from time import monotonic_ns
from typing import Any, Final, NamedTuple, cast

import websocket
from gevent import GreenletExit, getcurrent
from locust import User
from locust.env import Environment
from websocket import ABNF

from swarmproof.client.connections.call import PendingCall
from swarmproof.client.connections.opening import CLOSED_BY_SERVER, loss
from swarmproof.client.connections.url_options import hide_secrets_of, take_tls
from swarmproof.client.recording.failures import (
    ConnectFailed,
    ConnectionLost,
    ReplyTimeout,
    RequestFailure,
    ServerError,
)
from swarmproof.client.recording.requests import Recording
from swarmproof.core.units import NS_PER_S
from swarmproof.load.locust_adapter.task_starts import add_wait, note_request, note_request_end
from swarmproof.load.locust_adapter.visits.leftovers import close_after_visit
from swarmproof.load.process import attachment  # noqa: F401  (adds --threshold and the records to plain `locust`)
from swarmproof.load.rehearsal.hooks import Rehearsal
from swarmproof.load.tracking.call_log import unobserved
from swarmproof.load.tracking.internal_errors import bookkeeping
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.sockets.peer_watch import PeerWatch
from swarmproof.protocols.calls.json_rpc import error_object_in
from swarmproof.records.run.load_kinds import NOT_RECONNECTED, REFUSED_CERTIFICATE
from swarmproof.targets.runtime.sockets.loopback import LOOPBACK, port_of
from swarmproof.users.websocket.library_calls import LibraryCalls, stated

#: Messages that wait for an answer. A script that only sends never takes one.
MAX_UNANSWERED: Final = 1_024
#: A script that reconnects may first run into its lost connection a few more times.
_RECONNECT_WITHIN_NS: Final = 3_000_000_000
_MESSAGES: Final = (ABNF.OPCODE_TEXT, ABNF.OPCODE_BINARY)


class _Sent(NamedTuple):
    name: str
    intended_ns: int
    call_ns: int


class RecordedWebSocket(websocket.WebSocket):
    """A `websocket.WebSocket` that records the time from each `send` to the `recv` of its reply.

    Replies are matched in order. Set `name` before a `send` to choose its name in the statistics. The library's
    exceptions are recorded as failures and raised as usual. A JSON-RPC error is a failure, and is returned.
    """

    def __init__(
        self, recording: Recording, name: str, *, calls: LibraryCalls | None = None, **library_options: Any
    ) -> None:
        super().__init__(**library_options)
        self.name = name
        self._recording = recording
        self._sent: deque[_Sent] = deque(maxlen=MAX_UNANSWERED)
        self._calls = calls or LibraryCalls(recording.request_type)
        self._lost_ns = self._pushes = 0
        self._peer = PeerWatch(monotonic_ns())

    def connect(self, url: str, **library_options: Any) -> None:
        """Connect as the library does, and record the attempt as "connect"."""
        begun_ns = monotonic_ns()
        self._lost_ns = self._pushes = 0
        self._peer = PeerWatch(begun_ns)
        try:
            with unobserved():
                super().connect(url, **library_options)  # type: ignore[no-untyped-call]
        except Exception as error:
            failure = ConnectFailed(_reason(error, "connection failed"))
            if isinstance(error, ssl.SSLCertVerificationError):
                recorder.evidence.observe(REFUSED_CERTIFICATE, self._recording.class_name, failure.text)
            with unobserved():
                self._recording.connection_attempt(begun_ns, monotonic_ns(), failure)
            self._calls.refused(self.name)
            raise
        finally:
            add_wait(monotonic_ns() - begun_ns)
        with unobserved():
            self._recording.connection_attempt(begun_ns, monotonic_ns())

    @stated
    def send_frame(self, frame: ABNF) -> int:
        """Send a frame as the library does. A text or binary frame starts a round trip."""
        if frame.opcode in _MESSAGES:
            now_ns = monotonic_ns()
            self._sent.append(_Sent(self.name, now_ns - note_request(getcurrent(), now_ns), now_ns))
            self._calls.sent(self, self.name, frame.data)
        try:
            return int(super().send_frame(frame))
        except Exception as error:
            self._fail(error)
            raise

    @stated
    def recv_data_frame(self, control_frame: bool = False) -> Any:
        """Receive a frame as the library does. A text or binary message ends the oldest open round trip."""
        begun_ns = monotonic_ns()
        self._peer.look(self.sock, begun_ns)
        try:
            opcode, frame = super().recv_data_frame(control_frame)
        except Exception as error:
            self._fail(error, begun_ns)
            raise
        except BaseException as error:  # its user is stopped
            self._calls.unanswered(self, is_lost=True)
            if isinstance(error, GreenletExit) and not self._sent and self._pushes != 1:  # one may be a greeting
                self._note_open_wait(begun_ns)
            while self._sent:
                sent = self._sent.popleft()
                self._recording.interrupted(sent.name, sent.intended_ns, PendingCall(), error, call_ns=sent.call_ns)
            raise
        if opcode in _MESSAGES:
            is_push = not self._sent
            sent, size = self._oldest(begun_ns), len(frame.data)
            return_ns, reported = monotonic_ns(), error_object_in(frame.data)
            self._calls.answered(self, reported)
            if reported is None:
                note_request_end(getcurrent(), return_ns)
                if is_push:
                    self._note_push(sent.name, return_ns)
                self._recording.succeeded(*sent, return_ns, length=size, response=frame.data)
                if self._peer.has_backlog:
                    self._note_backlog(sent.name, return_ns)
            else:
                self._failed(sent, ServerError.of(reported))
        elif opcode == ABNF.OPCODE_CLOSE:
            code = int.from_bytes(frame.data[:2], "big")
            self._lose(ConnectionLost(f"websocket closed by server with code {code}" if code else CLOSED_BY_SERVER))
        return opcode, frame

    def close(self, *arguments: Any, **library_options: Any) -> None:
        """Close the connection as the library does. Unanswered messages are recorded as cancelled."""
        while self._sent:
            sent = self._sent.popleft()
            self._recording.cancelled(sent.name, sent.intended_ns, call_ns=sent.call_ns)
        super().close(*arguments, **library_options)

    @bookkeeping
    def _note_push(self, name: str, at_ns: int) -> None:
        self._pushes += 1
        recorder.evidence.unasked[self._recording.operation(name)][at_ns // NS_PER_S] += 1
        if Rehearsal.journal:
            Rehearsal.journal.note_taken_push()
            Rehearsal.journal.expect_push()

    @bookkeeping
    def _note_backlog(self, name: str, at_ns: int) -> None:
        service, operation = self._recording.service, self._recording.operation(name)
        if self._peer.is_closed:
            service.note_old_message(operation, self._peer.open_ns, at_ns)
        else:
            service.note_backlog(operation, self._peer.began_ns, at_ns)

    @bookkeeping
    def _note_open_wait(self, begun_ns: int) -> None:
        end_ns = max(recorder.latency.stopped_ns or monotonic_ns(), begun_ns)
        operation = self._recording.operation("message")
        recorder.evidence.streams.add_open_wait(operation, end_ns - begun_ns, end_ns, is_due=True)

    def _fail(self, error: Exception, begun_ns: int = 0) -> None:
        """A call of the library's raised."""
        failure: RequestFailure
        if isinstance(error, websocket.WebSocketTimeoutException):
            failure = ReplyTimeout()
            # The others may still be answered.
            sent = self._oldest(begun_ns)
            self._calls.unanswered(self, is_lost=False)
            self._failed(sent, failure)
            return
        self._lose(ConnectionLost(_reason(error, "connection lost")))

    def _lose(self, failure: RequestFailure) -> None:
        """Nothing that was sent on this connection will be answered."""
        self._calls.unanswered(self, is_lost=True)
        self._lost_ns = self._lost_ns or monotonic_ns()
        if monotonic_ns() - self._lost_ns > _RECONNECT_WITHIN_NS:
            operation = self._recording.operation(self.name if self._sent else "message")
            recorder.evidence.observe(NOT_RECONNECTED, operation, f"{operation} kept using a lost connection")
        while self._sent:
            self._failed(self._sent.popleft(), failure)

    def _oldest(self, begun_ns: int) -> _Sent:
        """Return the round trip that a `recv` ends. Without one, the time counts from the start of the `recv`."""
        return self._sent.popleft() if self._sent else _Sent("message", begun_ns, begun_ns)

    def _failed(self, sent: _Sent, failure: RequestFailure) -> None:
        is_unknown = not isinstance(failure, ServerError)
        note_request_end(getcurrent(), ended_ns := monotonic_ns())
        self._recording.failed(*sent, ended_ns, failure, unknown=is_unknown)


def _reason(error: Exception, what: str) -> str:
    """Text that does not change with addresses and payloads."""
    if isinstance(error, websocket.WebSocketBadStatusException):
        return f"{what}: the server answered the handshake with {error.status_code}"
    if isinstance(error, websocket.WebSocketConnectionClosedException):
        return CLOSED_BY_SERVER
    return loss(error) if isinstance(error, OSError) else f"{what}: {type(error).__name__}"


class WebSocketClient:
    """`self.client` of a `WebSocketClientUser`: `connect` replaces `websocket.create_connection`."""

    def __init__(self, user: User) -> None:
        self._user = user
        self._calls = LibraryCalls("websocket")

    def connect(self, url: str = "", *, name: str = "message", **library_options: Any) -> RecordedWebSocket:
        """Open a recorded connection to `url`, by default the user's host. Raises the library's exceptions.

        `name` is the name of its round trips in the statistics. `library_options` are passed to
        `websocket.create_connection`.
        """
        url = url or self._user.host or ""
        hide_secrets_of(url)
        url, tls = take_tls(url, is_secure=url.lower().startswith("wss:"))
        if tls is not None:
            library_options["sslopt"] = {"context": tls.context(), **(library_options.get("sslopt") or {})}
        if port_of(url) and not library_options.get("http_proxy_host"):
            # The proxy of `http_proxy` would load its own machine. The library reads exceptions only with a proxy.
            library_options |= {"http_proxy_host": LOOPBACK, "http_no_proxy": ["*"]}
        recording = Recording.of_user(self._user, "websocket", url)
        recording.breaker, recording.reserves_connect = None, True
        recorded: Any = partial(RecordedWebSocket, recording, name, calls=self._calls)
        connection: Any = websocket.create_connection(url, class_=recorded, **library_options)
        close_after_visit(connection.shutdown)  # `close`, which is called first, skips a connection that has failed
        close_after_visit(connection.close)
        return cast(RecordedWebSocket, connection)


class WebSocketClientUser(User):
    """An abstract user for scripts that use `websocket-client`. `self.client.connect()` opens a recorded connection."""

    abstract = True
    schemes = ("ws", "wss")

    def __init__(self, environment: Environment) -> None:
        super().__init__(environment)
        self.client: WebSocketClient = WebSocketClient(self)
