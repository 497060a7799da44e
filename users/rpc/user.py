"""What the RPC users share: a codec on the transport that the host's scheme selects."""

from collections.abc import Collection
from typing import Any, ClassVar, Final

from swarmproof.client.base import BaseClient, hurries
from swarmproof.client.calls.answers import Answer
from swarmproof.client.calls.client import CallClient
from swarmproof.client.connections.batched import BatchedConnection
from swarmproof.client.connections.connection import GeventConnection
from swarmproof.client.connections.hooks import PushHooks
from swarmproof.client.connections.request_ids import SmallIds
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.expectations import ANY
from swarmproof.core.network.addresses import Host
from swarmproof.core.redaction.messages import secrets_in_headers
from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.core.redaction.shared_logins import remember_login
from swarmproof.load import options
from swarmproof.protocols.calls.codec import MessageCodec
from swarmproof.protocols.calls.framing import Framing
from swarmproof.users.rpc.sessions import StreamRpcSession, WebSocketRpcSession
from swarmproof.users.websocket.user import WebSocketUser

options.offer("depth", "timeout", "connect_deadline")

_WEBSOCKET_OPTIONS: Final = ("headers", "subprotocols", "compression", "keepalive")


class RpcClient(CallClient):
    """Subclasses define `_codec`, and `_framing` if the protocol also runs without WebSocket."""

    #: Whether ids fit into 31 bits. Otherwise they are unique across connections.
    has_small_ids: ClassVar[bool] = True

    def __init__(self, user: Any, endpoint: Endpoint) -> None:
        if self.has_small_ids:
            self.ids = SmallIds()  # type: ignore[misc]
        if hurries(user) and not endpoint.compression and self.connection_class is GeventConnection:
            self.connection_class = BatchedConnection
        super().__init__(user, endpoint)
        # A `WebSocketRpcUser` has neither `check` nor `sent_at`, so its scripts may use these names for tasks.
        self.has_sent_at = is_rpc_user = isinstance(user, RpcUser)
        self._has_check = is_rpc_user and type(user).check is not RpcUser.check

    def _codec(self) -> MessageCodec:
        raise NotImplementedError

    def _framing(self) -> Framing:
        raise NotImplementedError

    def _handshake(self) -> Endpoint:
        """Return the address, headers and subprotocols of the next WebSocket connection."""
        endpoint = self.connection.endpoint
        overridden = {name.lower() for name, _ in endpoint.headers}
        declared = [(name, value) for name, value in self.user.headers.items() if name.lower() not in overridden]
        for secret in secrets_in_headers(dict(declared)):
            remember_login(secret)
        return endpoint._replace(headers=(*declared, *endpoint.headers)) if declared else endpoint

    def _session(self) -> ProtocolSession:
        if self.user.uses_websocket:
            return WebSocketRpcSession(self._handshake(), self._codec())
        return StreamRpcSession(self.connection.endpoint, self._codec(), self._framing())

    def _encode(self, request_id: int, request: Any) -> tuple[Any, bytes, Any]:
        session: Any = self.connection.session
        if SENT.is_on:
            SENT.note_data(request[:2])
        return request_id, session.pack(session.codec.encode(request_id, request)), request[:2]

    def payload_of(self, request: Any) -> Any:
        """Internal: leave out the flags that follow the name and the parameters."""
        return request[:2]


class MethodClient(RpcClient):
    """`self.client` of a protocol with methods and params, with `call`, `notify`, `listen` and `pushes`.

    Its dialects are `JsonRpcClient`, `MsgpackRpcClient` and `WebSocketRpcClient`.
    """

    has_streams = True
    #: What `_encode` gets for a `call`, if not the tuple (method, params, True).
    call_class: ClassVar[type | None] = None

    def call(
        self,
        method: str,
        params: Any = None,
        *,
        expect: Any = ANY,
        allow_errors: Collection[int | str] = (),
        name: str | None = None,
        answer: Answer | None = None,
        stream: bool = False,
    ) -> Any:
        """Call a method and return its result. After a failure it returns None, and `last_failure` says why.

        `expect` is the right result, a type, a dict of paths and values, or a function that checks the result.
        Errors with a code in `allow_errors` do not count as failures. `name` replaces the method in the statistics.
        With `answer`, the request lasts until that push comes, and returns its payload.
        With `stream`, replies after the first are pushes, which `replies` iterates over.
        """
        request = (method, params, True) if self.call_class is None else self.call_class(method, params)
        if answer is not None or stream:
            return self.perform_long(
                name or method, request, answer, stream=stream, expect=expect, allow_errors=allow_errors
            )
        reply = self._request(name or method, request, 0, expect, allow_errors)
        return None if reply is None else reply.payload

    def notify(self, method: str, params: Any = None, *, name: str | None = None, answer: Answer | None = None) -> Any:
        """Send a notification, which gets no reply. Returns whether it could be sent.

        With `answer`, the request lasts until that push comes, and returns its payload.
        """
        if answer is not None:
            return self.perform_long(name or method, (method, params, False), answer, has_reply=False)
        return self.post(name or f"notify {method}", (method, params, False))


class RpcUser(PushHooks, WebSocketUser):
    """The base of the RPC users. Scripts may define `on_connect`, `on_push`, `check` and `sent_at`."""

    abstract = True
    predates_hooks = False
    default_message_bytes = 16 << 20
    #: Headers of the WebSocket handshake, read for each connection. `--headers` takes precedence.
    headers: dict[str, str] = {}  # noqa: RUF012  (each user gets a copy)
    client_class: ClassVar[type[RpcClient]]

    def _make_client(self, target: Host) -> BaseClient:
        self.uses_websocket = target.scheme in ("ws", "wss")
        if isinstance(type(self).headers, dict):
            self.headers = dict(self.headers)
        for option in () if self.uses_websocket else _WEBSOCKET_OPTIONS:
            if options.value(self.environment.parsed_options, option):
                raise options.OptionMistake(f"--{option} needs a ws:// or wss:// host")
        return super()._make_client(target)

    def check(self, sent: tuple[str, Any], received: Any) -> str | bool | None:
        """Override this to check every result. `sent` is the method and its params.

        Return False or a description for a wrong result, which makes the run invalid. If the result reports an
        error of the application, raise `ServerError`, or `NotDone` if the call certainly had no effect.
        """
        return None

    def sent_at(self, payload: Any) -> float | None:
        """Override this to time pushes: return when the server sent this one, in seconds since the epoch."""
        return None
