"""GraphQL over WebSocket, with the subprotocol graphql-transport-ws."""

import contextlib
from collections.abc import Collection
from functools import partial
from typing import Any, Final

from swarmproof.client.calls.answers import Answer
from swarmproof.client.calls.pushes import Pushes
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.expectations import ANY
from swarmproof.client.recording.failures import ConnectionLost
from swarmproof.client.recording.servers_words import servers_words
from swarmproof.load.options import OptionMistake
from swarmproof.protocols.calls.graphql_documents import operation_of
from swarmproof.protocols.calls.graphql_ws import (
    LEGACY_SUBPROTOCOL,
    SUBPROTOCOL,
    WRONG_SUBPROTOCOL,
    GraphQLCodec,
    Request,
    stream_id,
)
from swarmproof.protocols.websocket import Closed
from swarmproof.users.rpc.credentials import read_credentials
from swarmproof.users.rpc.sessions import WebSocketRpcSession
from swarmproof.users.rpc.user import RpcClient, RpcUser

#: A legacy server confirms any subprotocol, and then closes with one of these.
_SUBPROTOCOL_CODES: Final = (1002, 4406)
_FORBIDDEN: Final = 4403


class _GraphQLSession(WebSocketRpcSession):
    """This protocol reports its errors by closing the WebSocket."""

    codec: GraphQLCodec

    def _on_opened(self) -> None:
        super()._on_opened()
        if self._ws.subprotocol is None:
            self.finished = WRONG_SUBPROTOCOL

    def describe_close(self, closed: Closed) -> str:
        text = super().describe_close(closed)
        if reason := servers_words(closed.reason, ""):
            text += f": {reason}"
        if closed.code in _SUBPROTOCOL_CODES and not self.codec.ready:
            return f"{text}: {WRONG_SUBPROTOCOL}"
        return f"{text}; check connection_params" if closed.code == _FORBIDDEN and not self.codec.ready else text


class GraphQLClient(RpcClient):
    """`self.client` of a `GraphQLWebSocketUser`, with `call`, `subscribe`, `listen` and `pushes`."""

    request_type = "graphql"
    #: The id of this lane's latest subscription.
    _stream = ""

    def __init__(self, user: GraphQLWebSocketUser, endpoint: Endpoint) -> None:
        if LEGACY_SUBPROTOCOL in endpoint.subprotocols:
            raise OptionMistake(
                f"--subprotocols {LEGACY_SUBPROTOCOL} is the legacy protocol; leave it out to use {SUBPROTOCOL}"
            )
        offered = tuple(dict.fromkeys((SUBPROTOCOL, *endpoint.subprotocols)))
        super().__init__(user, endpoint._replace(subprotocols=offered))

    def call(
        self,
        query: str,
        variables: dict[str, Any] | None = None,
        *,
        expect: Any = ANY,
        allow_errors: Collection[int | str] = (),
        name: str | None = None,
        operation_name: str | None = None,
        answer: Answer | None = None,
    ) -> Any:
        """Run a query or a mutation and return its `data`. After a failure it returns None.

        A result with `errors` is a failure with their `extensions.code`, and `last_failure.data` has all of it.
        `name` replaces the name of the operation, or of its first field, in the statistics. `operation_name` selects
        one of several operations. `expect`, `allow_errors` and `answer` are as for `JsonRpcUser`.
        """
        operation = operation_of(query, operation_name)
        if operation.kind == "subscription":
            raise ValueError(f"{operation.name} is a subscription; use client.subscribe()")
        name = name or operation.name
        request = Request(query, variables, operation_name, name)
        if answer is not None:
            return self.perform_long(name, request, answer, expect=expect, allow_errors=allow_errors)
        reply = self._request(name, request, 0, expect, allow_errors)
        return None if reply is None else reply.payload

    query = mutate = call

    def subscribe(
        self,
        query: str,
        variables: dict[str, Any] | None = None,
        *,
        timeout: float | None = None,
        name: str | None = None,
        operation_name: str | None = None,
    ) -> Pushes:
        """Subscribe, and return an iterator over the `data` of each result. `on_push` and `pushes` get them too.

        The subscription ends after `timeout` seconds, by the iterator's `close`, or when the script drops an iterator
        that it has read from. Otherwise it lasts as long as the connection, which suits `on_connect`.
        """
        name = name or operation_of(query, operation_name).name
        is_sent = self.post(f"subscribe {name}", Request(query, variables, operation_name, name, is_stream=True))
        pushes = Pushes(self, None, timeout, self._stream)
        if is_sent:
            session: Any = self.connection.session
            pushes.on_close = partial(self._unsubscribe, session, self._stream)
        return self._iterate(pushes, is_open=is_sent, subscription=name)

    def _unsubscribe(self, session: _GraphQLSession, stream: str) -> None:
        connection, message = self.connection, session.codec.unsubscribe(stream)
        if connection.is_open and session is connection.session and message:
            with contextlib.suppress(ConnectionLost):
                connection.post(stream, session.pack(message))

    def only_reads(self, request: Request) -> bool:
        return operation_of(request.query, request.operation_name).kind != "mutation"

    def _encode(self, request_id: int, request: Request) -> tuple[int, bytes, Any]:
        if request.is_stream:
            self._stream = stream_id(request_id)
        return super()._encode(request_id, request)

    def _session(self) -> _GraphQLSession:
        return _GraphQLSession(self._handshake(), GraphQLCodec(read_credentials(self.user, "connection_params")))


class GraphQLWebSocketUser(RpcUser):
    """An abstract user for a GraphQL server at a ws:// or wss:// host, such as ws://127.0.0.1:4000/graphql.

        class Guest(GraphQLWebSocketUser):
            connection_params = {"token": TOKEN}

            def on_connect(self):
                self.client.subscribe("subscription { booked }")

            @task
            def add(self):
                self.client.call("query($a: Int!) { add(a: $a, b: 3) }", {"a": 2}, expect={"add": 5})

    `self.client` runs queries, mutations and subscriptions.
    """

    abstract = True
    client_class = GraphQLClient
    client: GraphQLClient
    #: The payload of `connection_init`: a dict, or a method that returns one for each connection.
    connection_params: Any = None
