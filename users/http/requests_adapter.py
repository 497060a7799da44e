"""HTTP/2 without TLS for a requests session. Readers need it, because such a server may speak nothing else."""

import io
from collections.abc import Generator
from http.client import HTTPMessage
from types import SimpleNamespace
from typing import Any, Final

import requests
from requests.adapters import HTTPAdapter
from urllib3 import HTTPHeaderDict, HTTPResponse

from swarmproof.client.connections.trust import Trust
from swarmproof.client.recording.failures import RequestFailure
from swarmproof.users.http.cookies import Cookies
from swarmproof.users.http.messages.encoder import body_of, encoder_for
from swarmproof.users.http.messages.streams import Stream
from swarmproof.users.http.messages.urls import parse_base
from swarmproof.users.http.transport.connecting import Terms
from swarmproof.users.http.transport.pool import Pool
from swarmproof.users.http.transport.round_trips import RoundTrips, Trip
from swarmproof.users.http.transport.tls import contexts_of

_MAX_CONNECTIONS: Final = 10
_PIECE_BYTES: Final = 65_536
#: For a request that has none.
_TIMEOUT_S: Final = 3_600.0


class _Body(io.RawIOBase):
    def __init__(self, stream: Stream) -> None:
        self._stream = stream

    def read(self, size: int | None = -1) -> bytes:
        try:
            return self._stream.read() if size is None or size < 0 else self._stream.read1(size)
        except RequestFailure as failure:
            raise OSError(failure.text) from None

    def close(self) -> None:
        self._stream.close()
        super().close()


class _Response(HTTPResponse):
    def stream(self, amt: int | None = _PIECE_BYTES, decode_content: bool | None = None) -> Generator[bytes]:
        """Yield the body as it arrives, like a chunked one. urllib3 would wait for `amt` bytes, or for the end."""
        body: Any = self._fp
        with self._error_catcher():
            while piece := body.read(amt or _PIECE_BYTES):
                yield piece


class Http2Adapter(HTTPAdapter):
    """Bodies arrive decompressed. The session follows redirects and keeps the cookies."""

    def __init__(self) -> None:
        super().__init__()
        #: By their timeouts.
        self._pools: dict[tuple[float, float], Pool] = {}

    def send(self, request: Any, stream: bool = False, timeout: Any = None, *_: Any, **__: Any) -> requests.Response:
        connect_s, read_s = (one or _TIMEOUT_S for one in (timeout if isinstance(timeout, tuple) else (timeout,) * 2))
        if (pool := self._pools.get((connect_s, read_s))) is None:
            terms = Terms(connect_s, read_s, 0, Trust(), contexts_of(Trust()), http2=True)
            pool = self._pools[connect_s, read_s] = Pool(terms, _MAX_CONNECTIONS, 1, None)
        try:
            encoder = encoder_for(parse_base("/".join(request.url.split("/")[:3])), (), "", False)
            trip = Trip(
                encoder.template(request.method, request.url, request.headers), body_of(request.body, None, None)
            )
            trip.streams = True
            answer = RoundTrips(pool, encoder, Cookies()).make(trip)
        except RequestFailure as failure:
            raise requests.ConnectionError(failure.text, request=request) from None
        assert answer.stream is not None
        head, message = answer.head, HTTPMessage()
        fields = [
            one for one in head.fields if not (head.encoding and one[0] in ("content-encoding", "content-length"))
        ]
        for name, value in fields:
            message[name] = value
        raw = _Response(
            _Body(answer.stream),
            HTTPHeaderDict(fields),
            head.status,
            reason=head.reason,
            preload_content=False,
            request_method=request.method,
        )
        original: Any = SimpleNamespace(msg=message, isclosed=lambda: False, close=lambda: None)
        raw._original_response = original  # requests takes the cookies from there
        return self.build_response(request, raw)

    def close(self) -> None:
        for pool in self._pools.values():
            pool.close()
        super().close()
