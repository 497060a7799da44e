"""The usual JSON-RPC call at full throttle, in a few Python frames: one text frame out, and one with a result back.

Only the success is decided here. Every other request, read or result takes the general path, and a test compares both.
"""

from collections.abc import Collection
from time import monotonic_ns
from typing import Any, Final

from orjson import dumps, loads

from swarmproof.load.calls.answers import Answer
from swarmproof.load.connections.batched import BatchedConnection
from swarmproof.load.connections.connection import RECV_BYTES
from swarmproof.load.connections.opening import loss
from swarmproof.load.recording.expectations import ANY
from swarmproof.load.recording.failures import ConnectionLost
from swarmproof.load.timing.departures import MOST_TOGETHER
from swarmproof.protocols.calls.messages import Reply
from swarmproof.protocols.json_text import DIGITS_ALIKE, LONG_DIGITS, load_as_stdlib
from swarmproof.protocols.websocket import CLIENT_FRAMES, FIN_TEXT
from swarmproof.records.tracking.call_log import LISTENERS, request_key, skips
from swarmproof.users.rpc.sessions import WebSocketRpcSession
from swarmproof.users.rpc.user import MethodClient

_frame: Final = CLIENT_FRAMES.frame
_new_tuple: Final = tuple.__new__


class JsonRpcConnection(BatchedConnection):
    """For ws:// without the kernel's timestamps, and a message limit above the size of one read."""

    __slots__ = ()

    session: WebSocketRpcSession

    def _on_readable(self, data: bytes | None = None) -> None:
        recv = self._recv
        try:
            data = recv(RECV_BYTES)
        except BlockingIOError:
            return
        except OSError as error:
            self._break(ConnectionLost(loss(error)))
            return
        call, size = None, len(data)
        if size > 4 and data[0] == FIN_TEXT and self.session.is_plain:
            length = data[1]
            # `partition` is faster than `find` and `in`.
            load = load_as_stdlib if data.translate(DIGITS_ALIKE).partition(LONG_DIGITS)[1] else loads
            try:
                if length == size - 2 and length < 126:
                    message = load(data[2:])
                else:
                    message = load(data[4:]) if length == 126 and data[2] << 8 | data[3] == size - 4 else None
                request_id, result = message["id"], message["result"]
                if "error" not in message and type(request_id) is int:
                    call = self._pending.pop(request_id)
            except (ValueError, LookupError, TypeError, RecursionError):
                pass
        if call is None:
            super()._on_readable(data)
            return
        call.return_ns, call.reply = monotonic_ns(), _new_tuple(Reply, (request_id, result))
        self._answered_call_ns = call.call_ns
        departures = self._departures
        woken = departures.woken
        woken.append(call.greenlet)
        if not departures.is_due:
            departures.soon()
        elif len(woken) >= MOST_TOGETHER:
            departures.go_on()


class FastPathClient(MethodClient):
    """Set `has_fast_path` for a WebSocket user without think time, a circuit breaker or a `check`."""

    has_fast_path: bool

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
        is_usual = self.has_fast_path and connection.is_ready and call.greenlet is None
        if (
            is_usual
            and answer is None
            and not stream
            and connection.session.is_plain
            and (not LISTENERS or skips(request_key(self.request_type, name or method)))
        ):
            request_id = connection.next_id()
            message = {"jsonrpc": "2.0", "id": request_id, "method": method, "params": params}
            if params is None:
                del message["params"]
            try:
                text = dumps(message)
            except TypeError:
                pass
        if text is None:
            return MethodClient.call(
                self, method, params, expect=expect, allow_errors=allow_errors, name=name, answer=answer, stream=stream
            )
        if name is None:
            name = method
        pace = self.pace
        intended_ns = pace.intended()
        call.call_ns = call.return_ns = 0
        try:
            reply = connection.exchange(request_id, _frame(FIN_TEXT, text), call)
            failure = None
            if type(reply) is not Reply or expect is ANY:
                failure = self._check_result(name, reply, None, expect)
            elif type(result := reply[1]) is dict and type(expect) is dict and expect:
                for key in expect:
                    found, wanted = result.get(key, ANY), expect[key]
                    if type(found) is not type(wanted) or found != wanted:
                        failure = self._compare(name, result, expect)
                        break
            else:
                failure = self._compare(name, result, expect)
        except BaseException as error:
            self._end_without_result(name, intended_ns, call, error, allow_errors)
            return None
        if failure is not None:
            self._end_without_result(name, intended_ns, call, failure, allow_errors)
            return None
        return_ns = call.return_ns
        pace.returned(return_ns)
        self.recording.succeeded(name, intended_ns, call.call_ns, return_ns, 0, reply)
        self.last_failure = None
        return reply[1]

    call.__doc__ = MethodClient.call.__doc__
