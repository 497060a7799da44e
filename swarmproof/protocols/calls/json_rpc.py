"""The client's side of JSON-RPC 2.0. It also reads the common variants whose meaning is unambiguous."""

from functools import partial
from typing import Any, Final

from swarmproof.core.tuples import new_tuple
from swarmproof.protocols.calls.codec import MessageCodec, dump_json, parse_json
from swarmproof.protocols.calls.messages import ErrorReply, Message, Push, Reply, as_bytes, error_reply
from swarmproof.protocols.errors import RemoteProtocolError

_NO_SUCH_METHOD: Final = {"code": -32601, "message": "Method not found"}
#: A JavaScript server omits the result of a method that returns `undefined`.
_WITHOUT_RESULT: Final = frozenset({"jsonrpc", "id", "error"})


class JsonRpcCodec(MessageCodec):
    """A request is (method, params or None, whether it gets a reply)."""

    def encode(self, request_id: int, request: tuple[str, Any, bool]) -> bytes:
        method, params, has_reply = request
        message = {"jsonrpc": "2.0", "id": request_id, "method": method, "params": params}
        if params is None:
            del message["params"]
        if not has_reply:
            del message["id"]
        return dump_json(message)

    def decode(self, data: bytes, is_text: bool) -> Message:
        message = parse_json(data)
        if type(message) is not dict:
            raise RemoteProtocolError("the message is not a JSON object")
        request_id = message.get("id")
        if type(request_id) is int and "result" in message and "error" not in message:
            return new_tuple(Reply, (request_id, message["result"]))
        error = message.get("error")
        if "result" not in message and error is None:
            if push := self.read_request(message):
                return push
            if request_id is None:
                return Push("message", message)
            if not message.keys() <= _WITHOUT_RESULT:
                raise RemoteProtocolError("the reply has neither a result nor an error")
        if type(request_id) is not int:
            request_id = _unusual_id(request_id)
        if error is not None:
            if message.get("result") is not None:
                raise RemoteProtocolError("the reply has both a result and an error")
            return error_reply(request_id, error)
        if request_id is None:
            return Push("message", message)
        return Reply(request_id, message.get("result"))

    def read_request(self, message: dict[str, Any]) -> Push | None:
        """Return a notification or a request of the server, or None if the message names no method."""
        # rpc-websockets names its events in "notification".
        name = message["method"] if "method" in message else message.get("notification")
        if type(name) is not str:
            return None
        push = Push(name, message.get("params"))
        if "id" in message and (request_id := message["id"]) is not None:
            push.respond, push.reject = partial(self.respond, request_id), partial(self.reject, request_id)
        return push

    def respond(self, request_id: Any, result: Any) -> None:
        """Answer a request of the server."""
        self.outbox.append(dump_json({"jsonrpc": "2.0", "id": request_id, "result": result}))

    def reject(self, request_id: Any) -> None:
        """Answer a request of the server that the script does not handle."""
        self.outbox.append(dump_json({"jsonrpc": "2.0", "id": request_id, "error": _NO_SUCH_METHOD}))


def _unusual_id(request_id: Any) -> Any:
    if isinstance(request_id, list | dict | bool):
        raise RemoteProtocolError("the reply's id is neither a number nor a string")
    is_number = isinstance(request_id, str) and request_id.isdecimal() and len(request_id) < 20
    return int(request_id) if is_number else request_id


def error_object_in(payload: str | bytes) -> ErrorReply | None:
    """Return the error of a message in an unknown protocol, if it has the form of a JSON-RPC error response."""
    if not ('"error"' in payload if isinstance(payload, str) else b'"error"' in payload):
        return None
    try:
        message = parse_json(as_bytes(payload))
    except RemoteProtocolError:
        return None
    if not isinstance(message, dict) or not (error := message.get("error")) or message.get("result") is not None:
        return None
    # Other protocols report success with the code 0.
    is_error_object = (
        isinstance(error, dict) and type(error.get("code")) is int and error["code"] and "message" in error
    )
    return error_reply(message.get("id"), error) if is_error_object or "jsonrpc" in message else None
