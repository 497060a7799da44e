"""A `grpc.Channel` on swarmproof's connections, for generated stubs.

grpcio's channel polls in native threads, and does not say whether a failed call was sent, which a ledger needs.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from time import monotonic_ns
from typing import Any, Final, Self

import gevent
import grpc
from gevent import getcurrent

from swarmproof.core.network.grpc_codes import Code
from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.load.rehearsal.hooks import Rehearsal
from swarmproof.load.tracking.call_log import LISTENERS
from swarmproof.protocols.grpc import frame_message, metadata_fields, request_head
from swarmproof.protocols.http2.compression import encode_field
from swarmproof.users.grpc.accounts import Accounts
from swarmproof.users.grpc.attempts import observer_for
from swarmproof.users.grpc.background import BackgroundRpc
from swarmproof.users.grpc.calls import Call, RpcError, RunningCall, StreamingCall, error_of
from swarmproof.users.grpc.failures import Cancelled
from swarmproof.users.grpc.rpc import Method, Observer, Rpc
from swarmproof.users.grpc.sent_fields import GrpcRequest, decode_metadata, decoder_of
from swarmproof.users.grpc.server import Server

_ENCODINGS: Final = {
    grpc.Compression.NoCompression: b"",
    grpc.Compression.Deflate: b"deflate",
    grpc.Compression.Gzip: b"gzip",
}
#: A longer timeout, such as `math.inf`, is none.
_MAX_TIMEOUT_S: Final = 1e8
#: Cancelled calls only have to be recorded, unless a callback of the script blocks.
_CLOSING_S: Final = 1.0


class Channel(grpc.Channel):  # type: ignore[misc]
    """The lanes of a user share one. It connects with the first call, and again whenever that is necessary."""

    def __init__(self, server: Server, accounts: Accounts) -> None:
        self._server = server
        self._accounts = accounts
        self._is_closed = False
        #: By greenlet, the codes of its open `expect_status` blocks.
        self._expected: dict[Any, frozenset[Code]] = {}
        #: By their drivers.
        self._running: dict[Any, BackgroundRpc] = {}

    def _method(self, path: str, serialize: Any, deserialize: Any, *streams: bool) -> Method:
        head = request_head(path, self._server.authority, is_tls=self._server.endpoint.tls)
        if Rehearsal.journal and serialize:
            serialize = Rehearsal.journal.noting_payloads(serialize)
        return Method(path, head, serialize, deserialize, *streams)

    # `_registered_method` only lets grpcio cache something.
    def unary_unary(
        self,
        method: str,
        request_serializer: Any = None,
        response_deserializer: Any = None,
        _registered_method: Any = 0,
    ) -> UnaryUnary:
        return UnaryUnary(self, self._method(method, request_serializer, response_deserializer, False, False))

    def unary_stream(
        self,
        method: str,
        request_serializer: Any = None,
        response_deserializer: Any = None,
        _registered_method: Any = 0,
    ) -> UnaryStream:
        return UnaryStream(self, self._method(method, request_serializer, response_deserializer, False, True))

    def stream_unary(
        self,
        method: str,
        request_serializer: Any = None,
        response_deserializer: Any = None,
        _registered_method: Any = 0,
    ) -> StreamUnary:
        return StreamUnary(self, self._method(method, request_serializer, response_deserializer, True, False))

    def stream_stream(
        self,
        method: str,
        request_serializer: Any = None,
        response_deserializer: Any = None,
        _registered_method: Any = 0,
    ) -> StreamStream:
        return StreamStream(self, self._method(method, request_serializer, response_deserializer, True, True))

    def subscribe(self, *_: Any, **__: Any) -> None:
        raise NotImplementedError("this channel does not report its connectivity; pass wait_for_ready=True to a call")

    unsubscribe = subscribe

    @contextmanager
    def expect_status(self, *codes: Any) -> Iterator[None]:
        """See `GrpcUser.expect_status`."""
        if not codes or not all(isinstance(code, grpc.StatusCode) for code in codes):
            raise TypeError("expect_status() takes status codes, such as grpc.StatusCode.NOT_FOUND")
        current, wanted = getcurrent(), frozenset(Code[code.name] for code in codes)
        before = self._expected.pop(current, frozenset())
        self._expected[current] = before | wanted
        try:
            yield
        except RpcError as error:
            if not (error.rpc.is_expected and Code[error.code().name] in wanted):
                raise
        finally:
            del self._expected[current]
            if before:
                self._expected[current] = before

    def disconnect(self) -> None:
        """Cancel the open calls and close the connections. The channel can be used again."""
        for rpc in list(self._running.values()):
            rpc.stop(Cancelled())
        self._server.disconnect()
        if drivers := [driver for driver in self._running if driver is not getcurrent()]:
            gevent.joinall(drivers, timeout=_CLOSING_S)

    def close(self) -> None:
        self._is_closed = True
        self.disconnect()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class _MultiCallable:
    def __init__(self, channel: Channel, method: Method) -> None:
        self._channel = channel
        self._method = method

    def _serialized(self, request: Any) -> bytes:
        serialize = self._method.serialize
        message = request if serialize is None else serialize(request)
        if not isinstance(message, bytes):
            raise TypeError(
                f"a request to {self._method.path} must be serialized as bytes, not {type(message).__name__}"
            )
        if SENT.is_on:
            SENT.note(message, decoder_of(request.__class__))
        return message

    def _prepare(  # noqa: PLR0917  # grpcio takes these by position too
        self,
        kind: Any,
        request: Any,
        timeout: float | None = None,
        metadata: Any = None,
        credentials: Any = None,
        wait_for_ready: bool | None = None,
        compression: Any = None,
    ) -> Any:
        """Return an Rpc of this `kind` once it is due. Invalid arguments raise before anything is recorded."""
        channel, method = self._channel, self._method
        if channel._is_closed:
            if channel._server.is_abandoned:
                raise gevent.GreenletExit
            raise ValueError("Cannot invoke RPC on closed channel!")
        if credentials is not None:
            raise ValueError("credentials= is not supported; send the token in metadata=, or add it in an interceptor")
        block = method.head + metadata_fields(metadata) if metadata else method.head
        if metadata and SENT.is_on:
            SENT.note(block, decode_metadata)
        encoding = b""
        if compression is not None and (encoding := _encoding_of(compression)):
            block += encode_field(b"grpc-encoding", encoding)
        timeout_ns = None if timeout is None or timeout > _MAX_TIMEOUT_S else int(timeout * 1e9)
        message = None if method.streams_requests else self._serialized(request)
        rpc = kind(channel._server, method, block, b"" if message is None else frame_message(message, encoding))
        rpc.sent_request = GrpcRequest(None if message is None else request, message, block)
        rpc.intended_ns = channel._accounts.due_ns()
        if timeout_ns is not None:
            rpc.expires_ns = max(1, monotonic_ns() + timeout_ns)
        if wait_for_ready is not None:
            rpc.waits_for_ready = wait_for_ready
        if channel._expected:
            rpc.expected = channel._expected.get(getcurrent(), rpc.expected)
        if LISTENERS:
            rpc.observer = observer = observer_for(method)
            if observer is not None and message is not None:
                observer.on_request(message)
        return rpc

    def _start(  # noqa: PLR0917
        self,
        request: Any,
        timeout: float | None = None,
        metadata: Any = None,
        credentials: Any = None,
        wait_for_ready: bool | None = None,
        compression: Any = None,
    ) -> Any:
        channel, method = self._channel, self._method
        requests = iter(request) if method.streams_requests else None
        rpc = self._prepare(BackgroundRpc, request, timeout, metadata, credentials, wait_for_ready, compression)
        framed = None if requests is None else self._framed(requests, _encoding_of(compression), rpc.observer)
        driver = rpc.start(channel._accounts, framed)
        channel._running[driver] = rpc
        driver.rawlink(channel._running.pop)
        call = (StreamingCall if method.streams_responses else RunningCall)(rpc, channel._accounts)
        gevent.sleep(0)  # the driver sends it now
        channel._accounts.after_start()
        return call

    def _framed(self, requests: Iterator[Any], encoding: bytes, observer: Observer | None) -> Iterator[bytes]:
        for message in map(self._serialized, requests):
            if observer is not None:
                observer.on_request(message)
            yield frame_message(message, encoding)


def _encoding_of(compression: Any) -> bytes:
    if compression is not None and compression not in _ENCODINGS:
        raise ValueError("compression= takes grpc.Compression.Gzip, Deflate or NoCompression")
    return _ENCODINGS.get(compression, b"")


class UnaryUnary(_MultiCallable, grpc.UnaryUnaryMultiCallable):  # type: ignore[misc]
    """A blocking call runs in the script's own greenlet."""

    def _perform(self, rpc: Rpc) -> Any:
        accounts = self._channel._accounts
        accounts.perform(rpc)
        accounts.after_wait(rpc, rpc.return_ns)
        if rpc.failure is not None:
            rpc.release_request()
            raise error_of(rpc)
        return rpc.response

    def __call__(  # noqa: PLR0917 - passing on `*arguments` is slower
        self,
        request: Any,
        timeout: float | None = None,
        metadata: Any = None,
        credentials: Any = None,
        wait_for_ready: bool | None = None,
        compression: Any = None,
    ) -> Any:
        return self._perform(self._prepare(Rpc, request, timeout, metadata, credentials, wait_for_ready, compression))

    def with_call(self, request: Any, *arguments: Any, **options: Any) -> tuple[Any, Call]:
        rpc = self._prepare(Rpc, request, *arguments, **options)
        response = self._perform(rpc)
        rpc.release_request()
        return response, Call(rpc)

    future = _MultiCallable._start


class UnaryStream(_MultiCallable, grpc.UnaryStreamMultiCallable):  # type: ignore[misc]
    __call__ = _MultiCallable._start


class StreamUnary(_MultiCallable, grpc.StreamUnaryMultiCallable):  # type: ignore[misc]
    def future(self, request_iterator: Any, *arguments: Any, **options: Any) -> Any:
        return self._start(request_iterator, *arguments, **options)

    def with_call(self, request_iterator: Any, *arguments: Any, **options: Any) -> tuple[Any, Call]:
        call = self._start(request_iterator, *arguments, **options)
        try:
            call.wait_for_end()
        finally:
            call.cancel()  # if the wait was interrupted
        if call.rpc.failure is not None:
            raise error_of(call.rpc)
        return call.rpc.response, call

    def __call__(self, request_iterator: Any, *arguments: Any, **options: Any) -> Any:
        return self.with_call(request_iterator, *arguments, **options)[0]


class StreamStream(_MultiCallable, grpc.StreamStreamMultiCallable):  # type: ignore[misc]
    def __call__(self, request_iterator: Any, *arguments: Any, **options: Any) -> Any:
        return self._start(request_iterator, *arguments, **options)
