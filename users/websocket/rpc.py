"""Users of an RPC server over WebSocket, in both dialects.

Every reply's id and shape are checked. `call` checks a result against `expect=`. The client's `echo`, `add`, `get_time`
and `error_test`, which the built-in scenario and the engine use, also check what the reference server promises.
"""

import random
from collections.abc import Collection
from typing import Any, ClassVar, Final, NamedTuple, cast

from swarmproof.load import options
from swarmproof.load.calls.answers import Answer
from swarmproof.load.calls.client import CallClient
from swarmproof.load.calls.hooks import PushHooks
from swarmproof.load.calls.silence import SilenceHint
from swarmproof.load.client import Client
from swarmproof.load.connections.session import Session
from swarmproof.load.connections.transport import Endpoint
from swarmproof.load.engine.connection import EngineConnection
from swarmproof.load.engine.state import Request
from swarmproof.load.recording.expectations import ANY
from swarmproof.load.recording.failures import RequestFailure, ServerError
from swarmproof.load.recording.servers_words import servers_words
from swarmproof.protocols.calls.messages import ErrorReply, Push, Reply, as_bytes, error_reply
from swarmproof.protocols.json_text import dump_json
from swarmproof.protocols.rpc import (
    INTERNAL_ERROR,
    METHOD_NOT_FOUND,
    Dialect,
    RpcReply,
    encode_request,
)
from swarmproof.records.measurements.violations import PAYLOAD, SHAPE
from swarmproof.users.websocket.rpc_checks import MAX_CLOCK_DIFFERENCE_S as MAX_CLOCK_DIFFERENCE_S  # noqa: PLC0414
from swarmproof.users.websocket.rpc_checks import is_correct, wrong_result
from swarmproof.users.websocket.rpc_engine import WebSocketRpcEngineConnection
from swarmproof.users.websocket.rpc_session import DialectsSeen, OtherDialect, RpcAnswer, RpcSession
from swarmproof.users.websocket.user import WebSocketUser

# Summands small enough for any server's integers.
_MAX_SUMMAND: Final = 1_000_000_000
# Codes that may stand in the failure table; a server could invent any number.
_KNOWN_CODES: Final = frozenset({-32700, -32600, -32601, -32602, -32603})

options.offer("payload_bytes", "depth", "dialect", "timeout", "connect_deadline", "engine")


class _Call(NamedTuple):
    """A call whose method's name says nothing about the right result."""

    method: str
    params: Any


class _SlowCall(_Call):
    """One that may outlast the timeout, so that the lack of its reply is no violation."""


class WebSocketRpcClient(CallClient):
    """`self.client` of a `WebSocketRpcUser`. Each call checks its reply, and returns None after recording a failure."""

    request_type = "rpc"
    has_streams = True

    def __init__(self, user: Any, endpoint: Endpoint) -> None:
        self.dialect: Dialect = options.value(user.environment.parsed_options, "dialect")
        self.dialects_seen = DialectsSeen()
        # Such a subclass expects all calls to pass through `perform` and `is_right`.
        self._is_customized = self.has_own_checks or type(self).perform is not WebSocketRpcClient.perform
        super().__init__(user, endpoint)
        self.recording.explain = SilenceHint(self, "--dialect")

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
        if answer is not None or stream:
            return self.perform_long(
                name or method,
                _SlowCall(method, params),
                answer,
                stream=stream,
                expect=expect,
                allow_errors=allow_errors,
            )
        received = self._request(name or method, _SlowCall(method, params), 0, expect, allow_errors)
        return None if received is None else received.reply.result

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

    def as_push(self, name: str, reply: Any) -> Push:
        if self._check_shape(name, reply) is not None:
            return super().as_push(name, ErrorReply(reply.request_id, SHAPE))
        if reply.reply.error is not None:
            return super().as_push(name, error_reply(reply.request_id, reply.reply.error))
        return Push(name, reply.reply.result, stream=reply.request_id)

    def handle_push(self, row: str, push: Push) -> RequestFailure | None:
        """Without `on_push`, only the JSON-RPC dialect answers the server's requests."""
        return super().handle_push(row, push) if self._has_on_push or push.reject else None

    def _session(self) -> Session:
        return RpcSession(self.connection.endpoint, self.dialect, self.dialects_seen)

    def _encode(self, request_id: int, request: tuple[str, Any]) -> tuple[str, bytes, Any]:
        method, params = request
        wire_id = f"{request_id:016x}"
        session: Any = self.connection.session
        data = session.frame(encode_request(wire_id, method, params, self.dialect))
        if not isinstance(request, _Call):
            return wire_id, data, params
        session.answers_always &= not isinstance(request, _SlowCall)
        session.names_requests = True  # a script's params may get an error without an id
        return wire_id, data, request

    @property
    def has_own_checks(self) -> bool:
        """Whether a subclass checks replies differently: then the engine must show it every reply."""
        own, stock = type(self), WebSocketRpcClient
        return own.is_right is not stock.is_right or own._check is not stock._check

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
            return self._check_error_test(reply, answer)
        if reply.error is not None:
            cast(RpcSession, self.connection.session).lacks_methods |= reply.error["code"] == METHOD_NOT_FOUND
            return _server_error(reply.error)
        wrong = wrong_result(name, params, reply.result)
        return self._violation(PAYLOAD, name, dump_json(params), as_bytes(answer.text), wrong)

    def _check_result(self, name: str, answer: Any, sent: Any, expect: Any) -> RequestFailure | None:
        if isinstance(answer, RpcAnswer):
            if failure := self._check_shape(name, answer):
                return failure
            reply = cast(RpcReply, answer.reply)
            answer = Reply(reply.id, reply.result) if reply.error is None else error_reply(reply.id, reply.error)
        return super()._check_result(name, answer, sent, expect)

    def _check_shape(self, name: str, answer: RpcAnswer) -> RequestFailure | None:
        if answer.reply is not None and answer.reply.id is not None:
            return None
        if isinstance(answer.fault, OtherDialect):
            return RequestFailure(answer.fault.reason)
        reason = answer.fault.reason if answer.fault is not None else "reply has no id"
        detail = str(answer.fault) if answer.fault is not None else "id null"
        return self._violation(SHAPE, name, b"", as_bytes(answer.text), detail, text=f"{SHAPE}: {reason}")

    def _check_error_test(self, reply: RpcReply, answer: RpcAnswer) -> RequestFailure | None:
        if reply.error is not None and reply.error["code"] == METHOD_NOT_FOUND:
            # A server that knows no method at all must not appear to serve this one.
            lacks_others = cast(RpcSession, self.connection.session).lacks_methods
            is_required = lacks_others or getattr(self.user, "requires_error_test", True)
            return _server_error(reply.error) if is_required else None
        if reply.error is None:
            detail = "a result where an error was expected"
        else:
            detail = f"code {reply.error['code']} instead of {INTERNAL_ERROR}"
        return self._violation(PAYLOAD, "error_test", b"", as_bytes(answer.text), detail)


class CompressedRpcEngineConnection(EngineConnection):
    """Calls in the engine, by the client's own methods: what compressed replies look like cannot be foretold."""

    __slots__ = ()

    first_name = "echo"

    def next_request(self, intended_ns: int) -> Request:
        method, params = self.client.user.next_call()
        return Request(method, (method, params), 0, intended_ns)


class WebSocketRpcUser(PushHooks, WebSocketUser):
    """An abstract user for RPC over WebSocket. Tasks use `self.client.call(method, params, expect=...)`."""

    abstract = True
    client_class: ClassVar[type[Client]] = WebSocketRpcClient
    host = "ws://127.0.0.1:8082"
    client: WebSocketRpcClient
    # An id, the name of a method, a number, and what JSON puts around them.
    overhead_bytes = 256
    #: Calls in engine mode, with their weights; the tasks are not run then.
    engine_mix: ClassVar[dict[str, int]] = {"echo": 10, "add": 10, "get_time": 2, "error_test": 1}
    #: With False, "Method not found" is also a right answer to `client.error_test`.
    requires_error_test: ClassVar[bool] = True

    def configure(self, parsed_options: Any) -> None:
        self.chosen_payload_bytes: int = self.payload_bytes(parsed_options)

    def engine_connection_class(self) -> type[EngineConnection]:
        is_compressed = options.value(self.environment.parsed_options, "compression")
        return CompressedRpcEngineConnection if is_compressed else WebSocketRpcEngineConnection

    def next_call(self) -> tuple[str, dict[str, Any]]:
        """Return (method, params) for a random method of `engine_mix`, chosen by weight."""
        (method,) = random.choices(list(self.engine_mix), list(self.engine_mix.values()))
        if method == "echo":
            return method, self.random_params()
        return method, dict(zip("ab", self.random_summands(), strict=True)) if method == "add" else {}

    def random_params(self) -> dict[str, Any]:
        """Return params for `echo`: a random `message` of `--payload-bytes` characters and a random `number`."""
        text = random.randbytes((self.chosen_payload_bytes + 1) // 2).hex()[: self.chosen_payload_bytes]
        return {"message": text, "number": random.randrange(_MAX_SUMMAND)}

    def random_summands(self) -> tuple[int, int]:
        """Return two random integers for `add`, each of at most a billion in magnitude."""
        return random.randrange(-_MAX_SUMMAND, _MAX_SUMMAND), random.randrange(-_MAX_SUMMAND, _MAX_SUMMAND)


def _server_error(error: dict[str, Any]) -> ServerError:
    failure = ServerError.of(error_reply(None, error))
    failure.text = _error_text(error)
    return failure


def _error_text(error: dict[str, Any]) -> str:
    code, said = error["code"], servers_words(error["message"], "")
    name = f"rpc error {code}" if code in _KNOWN_CODES else "rpc error"
    if code == METHOD_NOT_FOUND:
        return f"{name}: the server has no such method"
    return f"{name}: {said}" if said else name
