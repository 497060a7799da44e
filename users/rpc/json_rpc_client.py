"""The JSON-RPC clients' fast path for load without think time: one text frame out, and one result back.

The fast path decides only successes. Everything else takes the general path, and a test compares both.
"""

from collections.abc import Collection
from typing import Any, Final

from gevent import getcurrent
from orjson import dumps, loads
lazy from locust import User

from swarmproof.client.calls.answers import Answer
from swarmproof.client.connections.batched import BatchedConnection
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.expectations import ANY
from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.core.tuples import new_tuple
from swarmproof.load.options import OptionMistake
from swarmproof.load.rehearsal.hooks import Rehearsal
from swarmproof.load.tracking.call_log import LISTENERS, request_key, skips
from swarmproof.load.tracking.latest_reply import LATEST_REPLY
from swarmproof.protocols.calls.framing import ContentLength, Framing, Lines
from swarmproof.protocols.calls.json_rpc import JsonRpcCodec
from swarmproof.protocols.calls.messages import ReceivedReply, Reply
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.protocols.json_text import DIGITS_ALIKE, LONG_DIGITS, SAMPLE, SAMPLED_DIGITS, load_as_stdlib
from swarmproof.protocols.websocket import CLIENT_FRAMES, FIN_TEXT
from swarmproof.users.rpc.sessions import WebSocketRpcSession
from swarmproof.users.rpc.user import MethodClient
lazy from swarmproof.users.rpc.json_rpc import JsonRpcUser

_FRAMINGS: Final[dict[str, type[Framing]]] = {"lines": Lines, "content-length": ContentLength}
_frame: Final = CLIENT_FRAMES.frame


class JsonCallClient(MethodClient):
    """The base of `JsonRpcClient` and `WebSocketRpcClient`, which define `_encode_call`."""

    __slots__ = ("_message", "_result_class", "has_fast_path")

    def __init__(self, user: User, endpoint: Endpoint) -> None:
        super().__init__(user, endpoint)
        is_batched = isinstance(self.connection, BatchedConnection)
        has_hooks = self._has_check or self.connector.has_leader_hint or Rehearsal.journal is not None
        self.has_fast_path = is_batched and not has_hooks and self.recording.breaker is None
        #: The type of a well-formed reply that is no error.
        self._result_class: type[Any] = ReceivedReply

    def _encode_call(self, request_id: int, method: str, params: Any) -> tuple[Any, bytes]:
        """Return the id as in the reply, and the text. Raises TypeError, ValueError or LocalProtocolError."""
        raise NotImplementedError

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
        connection: Any = self.connection
        call, text = self._call, None
        if (
            self.has_fast_path
            and connection.is_ready
            and call.greenlet is None
            and answer is None
            and not stream
            and connection.session.is_plain
            and (not LISTENERS or skips(request_key(self.request_type, name or method)))
        ):
            try:
                request_id, text = self._encode_call(connection.next_id(), method, params)
            except TypeError, ValueError, LocalProtocolError:
                pass  # the general path converts these params, or records the error
        if text is None:
            return MethodClient.call(
                self, method, params, expect=expect, allow_errors=allow_errors, name=name, answer=answer, stream=stream
            )
        if name is None:
            name = method
        pace, recording = self.pace, self.recording
        intended_ns = pace.intended()
        recording.control.sent += 1
        call.call_ns = call.return_ns = 0
        try:
            reply = connection.exchange(request_id, _frame(FIN_TEXT, text), call)
            result, failure = reply.payload, None
            if type(reply) is not self._result_class or expect is ANY:
                failure = self._check_result(name, reply, None, expect)
            elif type(result) is dict and type(expect) is dict and expect:
                for key in expect:
                    found, wanted = result.get(key, ANY), expect[key]
                    if type(found) is not type(wanted) or found != wanted:
                        failure = self._compare(name, result, expect)
                        break
            else:
                failure = self._compare(name, result, expect)
        except BaseException as error:
            self._end_without_result(name, intended_ns, call, error, allow_errors, sent=self._sent(method, params))
            return None
        if failure is not None:
            failure.received = reply
            self._end_without_result(name, intended_ns, call, failure, allow_errors, sent=self._sent(method, params))
            return None
        return_ns = call.return_ns
        pace.returned(return_ns, greenlet := getcurrent())
        keep = LATEST_REPLY.keep  # calling a slot like a method is slower
        keep((greenlet, recording.request_type, name, call.call_ns, reply, params))
        recording.succeeded(name, intended_ns, call.call_ns, return_ns, 0, reply)
        self.last_failure = None
        return result

    call.__doc__ = MethodClient.call.__doc__

    def _sent(self, method: str, params: Any) -> Any:
        """Return what the example of a failure shows of its call."""
        return params if self.call_class is None else self.call_class(method, params)


class JsonRpcClient(JsonCallClient):
    """`self.client` of a `JsonRpcUser`."""

    request_type = "jsonrpc"

    def __init__(self, user: JsonRpcUser, endpoint: Endpoint) -> None:
        if user.framing not in _FRAMINGS:
            raise OptionMistake(f"framing must be {' or '.join(map(repr, _FRAMINGS))}, not {user.framing!r}")
        super().__init__(user, endpoint)
        self.has_fast_path &= user.uses_websocket
        # Filling a dict is cheaper than building one. Lanes can share it, since it is encoded at once.
        self._message: dict[str, Any] = {"jsonrpc": "2.0"}

    def _encode_call(self, request_id: int, method: str, params: Any) -> tuple[int, bytes]:
        message = self._message
        message["id"], message["method"], message["params"] = request_id, method, params
        if params is None:
            del message["params"]
        text = dumps(message)
        if SENT.is_on:
            SENT.note_text(text)
        return request_id, text

    def _codec(self) -> JsonRpcCodec:
        return JsonRpcCodec()

    def _framing(self) -> Framing:
        return _FRAMINGS[self.user.framing]()

    def _session(self) -> ProtocolSession:
        if self.user.uses_websocket:
            return JsonRpcSession(self._handshake(), self._codec())
        return super()._session()


class JsonRpcSession(WebSocketRpcSession):
    """Reads a result without the codec."""

    def read_single_reply(self, data: bytes) -> Reply | None:
        if (text := self.only_message(data)) is None:
            return None
        try:
            # `partition` is faster than `find` and `in`.
            if (
                text[SAMPLE].translate(DIGITS_ALIKE).partition(SAMPLED_DIGITS)[1]
                and text.translate(DIGITS_ALIKE).partition(LONG_DIGITS)[1]
            ):
                message = load_as_stdlib(text)
            else:
                message = loads(text)
            request_id = message["id"]
            if "error" not in message and type(request_id) is int:
                reply = new_tuple(ReceivedReply, (request_id, message["result"]))
                reply.received_message = text
                return reply
        except ValueError, LookupError, TypeError, RecursionError:
            pass
        return None
