"""The calls and checks of a `WebSocketRpcUser`: a dialect of `MethodClient` for the reference server's protocol.

Unlike `JsonRpcClient`, it sends unique hexadecimal ids and requires the exact reply format of `--dialect`.
A malformed reply fails only its request, and the connection stays open. The codec is in
protocols/calls/reference_rpc.py.
"""

from typing import Any, Final, NamedTuple, cast

lazy from locust import User

from swarmproof.client.calls.silence import SilenceHint
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.expectations import ANY
from swarmproof.client.recording.failures import RequestFailure, ServerError
from swarmproof.client.recording.servers_words import servers_words
from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.load import options
from swarmproof.protocols.calls.messages import ErrorReply, Push, as_bytes, error_reply
from swarmproof.protocols.calls.reference_rpc import DialectsSeen, OtherDialect, RpcAnswer, RpcResult
from swarmproof.protocols.json_text import dump_json, load_json
from swarmproof.protocols.rpc import (
    METHOD_NOT_FOUND,
    Dialect,
    RpcReply,
    encode_request_bytes,
)
from swarmproof.records.measurements.violations import PAYLOAD, SHAPE
from swarmproof.users.rpc.json_rpc_client import JsonCallClient
from swarmproof.users.websocket_rpc.checks import is_correct, right_answer, wrong_error, wrong_result
from swarmproof.users.websocket_rpc.session import RpcSession

# Codes that may appear in the failure table; a server could invent any number.
_KNOWN_CODES: Final = frozenset({-32700, -32600, -32601, -32602, -32603})


class _Call(NamedTuple):
    """A call whose method's name says nothing about the right result."""

    method: str
    params: Any


class _SlowCall(_Call):
    """A call that may outlast the timeout, so that the lack of its reply is no violation."""


class WebSocketRpcClient(JsonCallClient):
    """`self.client` of a `WebSocketRpcUser`. Each call checks its reply, and returns None after recording a failure."""

    request_type = "rpc"
    has_small_ids = False
    call_class = _SlowCall

    def __init__(self, user: User, endpoint: Endpoint) -> None:
        self.dialect: Dialect = options.value(user.environment.parsed_options, "dialect")
        self.dialects_seen = DialectsSeen()
        # Such a subclass expects all calls to pass through `perform` and `is_right`.
        self._is_customized = self.has_own_checks or type(self).perform is not WebSocketRpcClient.perform
        super().__init__(user, endpoint)
        self.recording.compares_replies = type(self) is WebSocketRpcClient  # a subclass may check less
        self.has_fast_path &= type(self) is WebSocketRpcClient  # or replace a step that this skips
        self._result_class = RpcResult
        #: Filling a dict is cheaper than building one.
        self._message: Any = load_json(encode_request_bytes("", "", {}, self.dialect))
        self.recording.explain = SilenceHint(self, "--dialect")

    # -- calls, in addition to `call` and `notify` -----------------------------------------------------------------

    def echo(self, params: dict[str, Any]) -> Any | None:
        """Call `echo` and check that `params` come back. Returns the result, or None on failure."""
        return self._result("echo", params)

    def add(self, a: int, b: int) -> int | None:
        """Call `add` and check the sum. Returns it, or None on failure."""
        result = self._result("add", {"a": a, "b": b})
        return None if result is None else cast(int, result["result"])

    def get_time(self) -> float | None:
        """Call `get_time`. Returns the server's time in seconds since the epoch, or None on failure."""
        result = self._result("get_time", {})
        return None if result is None else cast(float, result["timestamp"])

    def error_test(self) -> int | None:
        """Call `error_test`, which must be answered with an error. Returns its code, or None on failure."""
        answer = self._call_reference("error_test", {})
        return None if answer is None else cast(int, answer.reply.error["code"])

    def _result(self, method: str, params: dict[str, Any]) -> Any | None:
        answer = self._call_reference(method, params)
        return None if answer is None else answer.reply.result

    def _call_reference(self, method: str, params: Any) -> Any | None:
        return self.perform(method, params) if self._is_customized else self._request(method, (method, params))

    def perform(self, name: str, request: Any, length: int = 0) -> Any | None:  # type: ignore[override]
        """Call the method `name` with the params `request`. Returns the `RpcAnswer`, or None on failure.

        Any result is accepted, unless a subclass overrides this method or `is_right`.
        """
        return self._request(name, (name, request) if self._is_customized else _Call(name, request), length)

    # -- messages --------------------------------------------------------------------------------------------------

    def as_push(self, name: str, reply: Any) -> Push:
        is_malformed = self._check_shape(name, reply) is not None
        return super().as_push(name, ErrorReply(reply.request_id, SHAPE) if is_malformed else reply.as_message())

    def _session(self) -> ProtocolSession:
        return RpcSession(self.connection.endpoint, self.dialect, self.dialects_seen)

    def _encode(self, request_id: int, request: tuple[Any, ...]) -> tuple[str, bytes, Any]:
        wire_id = request_id.to_bytes(8).hex()  # faster than formatting
        session: Any = self.connection.session
        data = session.frame(session.codec.encode(wire_id, request).decode())  # subclasses may override `frame`
        if SENT.is_on:
            SENT.note_data(request[:2])
        if len(request) == 2 and not isinstance(request, _Call):  # one of the reference server's methods
            return wire_id, data, request[1]
        session.answers_always &= not isinstance(request, _SlowCall)
        session.codec.allows_null_id = True
        return wire_id, data, request

    def _encode_call(self, request_id: int, method: str, params: Any) -> tuple[str, bytes]:
        wire_id = request_id.to_bytes(8).hex()
        if type(params) is dict or type(params) is list:  # the dialects differ for any other
            message = self._message
            message["id"], message["method"], message["params"] = wire_id, method, params
            text = dump_json(message)
        else:
            text = encode_request_bytes(wire_id, method, params, self.dialect)
        if SENT.is_on:
            SENT.note_data((method, params))
        session: Any = self.connection.session
        session.answers_always, session.codec.allows_null_id = False, True
        return wire_id, text

    # -- checks ----------------------------------------------------------------------------------------------------

    @property
    def has_own_checks(self) -> bool:
        """Whether a subclass checks replies differently: then the engine must show it every reply."""
        actual, base = type(self), WebSocketRpcClient
        return actual.is_right is not base.is_right or actual._check is not base._check

    def is_right(self, name: str, answer: RpcAnswer, params: Any) -> bool:
        """Whether `answer` is the correct reply to the method `name` with `params`. `call` does not use it."""
        reply = answer.reply
        return reply is not None and reply.id is not None and is_correct(name, params, reply)

    def _check(self, name: str, answer: Any, params: Any) -> RequestFailure | None:
        if isinstance(params, _Call) or type(answer) is ErrorReply:
            return self._check_result(name, answer, params, ANY)
        if self.is_right(name, answer, params):
            return None
        if failure := self._check_shape(name, answer):
            return failure
        reply = answer.reply
        if name == "error_test":
            return self._check_error_test(reply, answer, params)
        if reply.error is not None:
            cast(RpcSession, self.connection.session).lacks_methods |= reply.error["code"] == METHOD_NOT_FOUND
            return _server_error(reply.error)
        return self._wrong_answer(name, params, answer, wrong_result(name, params, reply.result))

    def _wrong_answer(self, name: str, params: Any, answer: RpcAnswer, detail: str) -> RequestFailure:
        if self._is_customized:  # another answer may be the right one, and the params may be anything
            return self._violation(PAYLOAD, name, b"", as_bytes(answer.text), detail)
        right = right_answer(name, params)
        return self._violation(PAYLOAD, name, right, as_bytes(answer.text), detail, sent=dump_json(params))

    def _check_result(self, name: str, answer: Any, sent: Any, expect: Any) -> RequestFailure | None:
        if isinstance(answer, RpcAnswer):
            if failure := self._check_shape(name, answer):
                return failure
            answer = answer.as_message()
        return super()._check_result(name, answer, sent, expect)

    def _check_shape(self, name: str, answer: RpcAnswer) -> RequestFailure | None:
        if answer.reply is not None and answer.reply.id is not None:
            return None
        if isinstance(answer.fault, OtherDialect):
            return RequestFailure(answer.fault.reason)
        reason = answer.fault.reason if answer.fault is not None else "reply has no id"
        detail = str(answer.fault) if answer.fault is not None else "id null"
        return self._violation(SHAPE, name, b"", as_bytes(answer.text), detail, text=f"{SHAPE}: {reason}")

    def _check_error_test(self, reply: RpcReply, answer: RpcAnswer, params: Any) -> RequestFailure | None:
        is_required = getattr(self.user, "requires_error_test", True)
        if not is_required and reply.error is not None and reply.error["code"] == METHOD_NOT_FOUND:
            # A server that knows no method at all must not appear to serve this one.
            return _server_error(reply.error) if cast(RpcSession, self.connection.session).lacks_methods else None
        return self._wrong_answer("error_test", params, answer, wrong_error(reply.error))


def _server_error(error: dict[str, Any]) -> ServerError:
    failure = ServerError.of(error_reply(None, error))
    failure.text = _error_text(error)
    return failure


def _error_text(error: dict[str, Any]) -> str:
    code, message = error["code"], servers_words(error["message"], "")
    name = f"rpc error {code}" if code in _KNOWN_CODES else "rpc error"
    if code == METHOD_NOT_FOUND:
        return f"{name}: the server has no such method"
    return f"{name}: {message}" if message else name
