"""Socket.IO 3 and 4, on the WebSocket transport."""

import re
from collections.abc import Collection, Sequence
from functools import cached_property
from time import monotonic_ns
from typing import Any, Final

from swarmproof.client.calls.answers import Answer
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.expectations import ANY
from swarmproof.client.recording.failures import RequestFailure, ServerError
from swarmproof.core.network.addresses import Host
from swarmproof.core.units import NS_PER_S
from swarmproof.load.options import OptionMistake
from swarmproof.protocols.calls.messages import error_reply
from swarmproof.protocols.calls.socket_io import SocketIOCodec, event_name
from swarmproof.protocols.errors import AccessDenied, LocalProtocolError, RemoteProtocolError
from swarmproof.users.rpc.credentials import read_credentials
from swarmproof.users.rpc.sessions import WebSocketRpcSession
from swarmproof.users.rpc.user import RpcClient, RpcUser

_DEFAULT_PATH: Final = "/socket.io"
_PARAMETERS: Final = {"EIO": "4", "transport": "websocket"}


class _SocketIOSession(WebSocketRpcSession):
    """Renews the deadline of the next ping, and explains a failed upgrade."""

    codec: SocketIOCodec

    def __init__(self, endpoint: Endpoint, codec: SocketIOCodec) -> None:
        super().__init__(endpoint, codec)
        self._has_custom_path = _DEFAULT_PATH not in endpoint.path
        self._pings = -1

    def _take_outbox(self) -> bytes:
        # The handshake and each ping are answered, so other messages need not pay for this test.
        if self._pings != self.codec.pings and self.codec.ping_limit_s:
            self._pings = self.codec.pings
            self.ping_deadline_ns = monotonic_ns() + int(self.codec.ping_limit_s * NS_PER_S)
        return super()._take_outbox()

    def _note_websocket_state(self) -> None:
        super()._note_websocket_state()
        error = self._ws.error
        if error and self._has_custom_path and not self._is_upgraded and not isinstance(error, AccessDenied):
            # JavaScript's client reads a URL's path as the namespace.
            hint = "if the host's path is a namespace, set `namespace`"
            self.error = RemoteProtocolError(f"{error.reason} ({hint})", error.detail)


class SocketIOClient(RpcClient):
    """`self.client` of a `SocketIOUser`, with `call`, `emit`, `listen` and `pushes`.

    The payload of an event or acknowledgement is its only argument, None without one, or the list of several.
    """

    request_type = "socketio"

    def __init__(self, user: SocketIOUser, endpoint: Endpoint) -> None:
        super().__init__(user, endpoint)
        self._namespaces()

    def call(
        self,
        event: str,
        *arguments: Any,
        expect: Any = ANY,
        allow_errors: Collection[int | str] = (),
        name: str | None = None,
        namespace: str | None = None,
        answer: Answer | None = None,
    ) -> Any:
        """Emit an event and return its acknowledgement. After a failure it returns None, and `last_failure` says why.

        Arguments may contain bytes. `expect`, `allow_errors`, `name` and `answer` are as for `JsonRpcUser`.
        """
        namespace = namespace or self.user.namespace
        name = name or event_name(event, namespace, self.user.namespace)
        if answer is not None:
            return self.perform_long(
                name, (event, list(arguments), namespace, True), answer, expect=expect, allow_errors=allow_errors
            )
        reply = self._request(name, (event, list(arguments), namespace, True), 0, expect, allow_errors)
        return None if reply is None else reply.payload

    def emit(
        self,
        event: str,
        *arguments: Any,
        name: str | None = None,
        namespace: str | None = None,
        answer: Answer | None = None,
    ) -> Any:
        """Emit an event that gets no acknowledgement. Returns whether it could be sent.

        With `answer`, the request lasts until that push comes, and returns its payload.
        """
        namespace = namespace or self.user.namespace
        if answer is not None:
            name = name or event_name(event, namespace, self.user.namespace)
            return self.perform_long(name, (event, list(arguments), namespace, False), answer, has_reply=False)
        name = name or f"emit {event_name(event, namespace, self.user.namespace)}"
        return self.post(name, (event, list(arguments), namespace, False))

    def close(self) -> None:
        super().close()
        self.user._recovery_by_namespace.clear()

    def _namespaces(self) -> tuple[str, ...]:
        namespaces = (self.user.namespace, *self.user.namespaces)
        if not all(isinstance(name, str) and name.startswith("/") and "," not in name for name in namespaces):
            raise OptionMistake('namespace must be a name such as "/chat", and namespaces a list of such names')
        return namespaces

    def _session(self) -> WebSocketRpcSession:
        endpoint, auth = self._handshake(), read_credentials(self.user, "auth")
        codec = SocketIOCodec(
            self._namespaces(),
            auth,
            self.user._recovery_by_namespace,
            endpoint.max_message_bytes,
            self.user.volatile_events,
        )
        return _SocketIOSession(endpoint, codec)

    def _check_result(self, name: str, reply: Any, sent: Any, expect: Any) -> RequestFailure | None:
        payload = reply.payload
        if not (isinstance(payload, dict) and (reported := payload.get(self.user.error_key))):
            return super()._check_result(name, reply, sent, expect)
        if not isinstance(reported, dict):
            has_code = "code" in payload
            reported = {"code": reported, "message": reported if has_code else ""} | payload
        error = error_reply(None, reported)
        failure, _ = self.classify_error(ServerError(error.message, error.code, payload), sent, payload)
        return failure


class SocketIOUser(RpcUser):
    """An abstract user for a Socket.IO server at a ws://, wss://, http:// or https:// host.

        class Guest(SocketIOUser):
            auth = {"token": TOKEN}

            @task
            def add(self):
                self.client.call("add", 2, 3, expect=5)

    A path in the host replaces /socket.io/. Events from the server are pushes. If one asks for an acknowledgement,
    it gets the result of `on_push`; a tuple gives several arguments.
    """

    abstract = True
    schemes = ("ws", "wss", "http", "https")
    client_class = SocketIOClient
    client: SocketIOClient
    #: Sent when a namespace is joined: a dict, or a method that returns one for each connection.
    auth: Any = None
    #: The default namespace of `call` and `emit`.
    namespace: str = "/"
    #: Further namespaces that each connection joins. Their events have names such as "/admin kick".
    namespaces: Sequence[str] = ()
    #: The protocol has no error replies. An acknowledgement is an error if it is an object with a true value under
    #: this key. Its code is the `code` in or beside that value, or else the value. None leaves errors to `check`.
    error_key: str | None = "error"
    #: With connection state recovery: the events that the server sends as volatile, whose last argument is no offset.
    volatile_events: Collection[str] = ()

    @cached_property
    def _recovery_by_namespace(self) -> dict[str, dict[str, str]]:
        return {}

    @classmethod
    def _parse_target(cls, host: str) -> Host:
        target = super()._parse_target(re.sub(r"(?i)^\s*http(?=s?://)", "ws", host))
        path, _, query = target.path.partition("?")
        required = [f"{key}={value}" for key, value in _PARAMETERS.items()]
        others = [pair for pair in query.split("&") if pair and pair not in required]
        for pair in others:
            if pair.partition("=")[0] in _PARAMETERS:
                raise LocalProtocolError(f"{cls.__name__} supports only {'&'.join(required)}, but the host has {pair}")
        return target._replace(path=f"{path.rstrip('/') or _DEFAULT_PATH}/?{'&'.join(required + others)}")
