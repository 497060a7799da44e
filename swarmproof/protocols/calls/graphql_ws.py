"""The client's side of graphql-transport-ws, the protocol of the graphql-ws library.

Each operation is a `subscribe` message with an id. Its results are `next` messages, and `complete` or `error` ends it.
"""

from typing import Any, Final, NamedTuple

from swarmproof.protocols.calls.codec import MessageCodec, dump_json, parse_json
from swarmproof.protocols.calls.messages import ErrorReply, Message, Push, Reply, StreamEnd
from swarmproof.protocols.errors import RemoteProtocolError

SUBPROTOCOL: Final = "graphql-transport-ws"
LEGACY_SUBPROTOCOL: Final = "graphql-ws"
WRONG_SUBPROTOCOL: Final = (
    f"the server does not speak {SUBPROTOCOL}; the legacy subscriptions-transport-ws is not supported"
)
#: Of one connection. A task that subscribes and never unsubscribes would otherwise fill both sides' memory.
MAX_SUBSCRIPTIONS: Final = 10_000
#: Calls that the server never completes are forgotten after so many others.
_MAX_CALLS: Final = 4_096
#: Marks the ids of subscriptions, whose results may still arrive after the client has ended them.
_STREAM: Final = "s"


class Request(NamedTuple):
    """One operation. `name` is that of its pushes."""

    query: str
    variables: dict[str, Any] | None
    operation_name: str | None
    name: str
    is_stream: bool = False


class GraphQLCodec(MessageCodec):
    """The first result of a call is its reply. Further ones, as with @defer, are pushes."""

    def __init__(self, connection_params: dict[str, Any]) -> None:
        super().__init__()
        self.ready = False
        self.outbox.append(dump_json({"type": "connection_init", "payload": connection_params}))
        #: By id, the name of each call that the server has not completed, and whether it has had its reply.
        self._calls: dict[str, tuple[str, bool]] = {}
        self._streams: dict[str, str] = {}

    def encode(self, request_id: int, request: Request) -> bytes:
        payload: dict[str, Any] = {"query": request.query}
        if request.variables is not None:
            payload["variables"] = request.variables
        if request.operation_name is not None:
            payload["operationName"] = request.operation_name
        wire_id = stream_id(request_id) if request.is_stream else str(request_id)
        data = dump_json({"id": wire_id, "type": "subscribe", "payload": payload})
        if not request.is_stream:
            if len(self._calls) == _MAX_CALLS:
                del self._calls[next(iter(self._calls))]
            self._calls[wire_id] = request.name, False
        elif len(self._streams) < MAX_SUBSCRIPTIONS:
            self._streams[wire_id] = request.name
        else:
            raise ValueError(f"{MAX_SUBSCRIPTIONS} subscriptions are open; close them, or subscribe in on_connect")
        return data

    def unsubscribe(self, stream: str) -> bytes | None:
        """Return the message that ends a subscription, or None if it has ended."""
        return None if self._streams.pop(stream, None) is None else dump_json({"id": stream, "type": "complete"})

    def decode(self, data: bytes, is_text: bool) -> Message | None:
        match parse_json(data):
            case {"type": "next", "id": str(wire_id), "payload": dict(result)}:
                return self._read_result(wire_id, result)
            case {"type": "complete", "id": str(wire_id)}:
                return self._read_end(wire_id, None)
            case {"type": "error", "id": str(wire_id), "payload": errors}:
                return self._read_end(wire_id, _error(wire_id, {"errors": errors}))
            case {"type": "ping"}:
                self.outbox.append(b'{"type":"pong"}')
            case {"type": "pong"}:
                pass
            case {"type": "connection_ack"}:
                self.ready = not self.finished
            case {"type": "connection_error", **rest}:  # a legacy message, but servers of both protocols send it
                reason = _error("", {"errors": rest.get("payload") or "no reason was given"}).message
                self.ready, self.finished = False, f"connection_params were refused: {reason}"
            case {"type": "ka" | "data"}:
                self.ready, self.finished = False, WRONG_SUBPROTOCOL
            case _:
                raise RemoteProtocolError(f"the message is not {SUBPROTOCOL}")
        return None

    def _read_result(self, wire_id: str, result: dict[str, Any]) -> Message | None:
        error = _error(wire_id, result) if result.get("errors") else None
        if wire_id.startswith(_STREAM):
            name = self._streams.get(wire_id)
            return None if name is None else Push(name, result.get("data", result), stream=wire_id, error=error)
        if wire_id in self._calls:
            name, has_replied = self._calls[wire_id]
            if has_replied:
                return Push(name, result.get("data", result), error=error)
            self._calls[wire_id] = name, True
        if error is None and result.get("data") is None:
            return ErrorReply(_request_id(wire_id), "the result has neither data nor errors", None, result)
        return error or Reply(_request_id(wire_id), result["data"])

    def _read_end(self, wire_id: str, error: ErrorReply | None) -> Message | None:
        if wire_id.startswith(_STREAM):
            name = self._streams.pop(wire_id, None)
            return None if name is None else StreamEnd(name, stream=wire_id, error=error)
        if wire_id not in self._calls:
            return error  # some servers also complete an operation after its error
        name, has_replied = self._calls.pop(wire_id)
        if has_replied:
            return None if error is None else Push(name, error=error)
        return error or ErrorReply(int(wire_id), "the operation was completed without a result")


def stream_id(request_id: int) -> str:
    """Return the id of the subscription that this request begins."""
    return f"{_STREAM}{request_id}"


def _request_id(wire_id: str) -> int | str:
    return int(wire_id) if wire_id.isdecimal() and len(wire_id) < 20 else wire_id


def _error(wire_id: str, result: dict[str, Any]) -> ErrorReply:
    """The result has a code only if all its errors share it, so that an expected error cannot hide another."""
    errors = result["errors"] if isinstance(result["errors"], list) and result["errors"] else [result["errors"]]
    message = str(errors[0].get("message", errors[0]) if isinstance(errors[0], dict) else errors[0])
    code, *others = dict.fromkeys(map(_code, errors))
    if others:
        message, code = f"{message} (and errors with other codes)", None
    return ErrorReply(_request_id(wire_id), message, code, result)


def _code(error: Any) -> int | str | None:
    match error:
        case {"extensions": {"code": int() | str() as code}}:
            return code
    return None
