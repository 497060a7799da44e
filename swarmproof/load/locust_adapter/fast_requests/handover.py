"""Lets the libraries finish an exchange, so that redirects, unusual replies and all errors are treated as without us.

They run `Session.send` from its start, but must not send the request again. So they get copies of the session, the
adapter and the pool that can only lead to the exchange's connection, whatever has become of the originals meanwhile.
That connection skips its `request` once, and its response first reads what the exchange has received.
"""

import functools
import http.client
import io
from collections import deque
from datetime import timedelta
from typing import Any

from urllib3 import HTTPConnectionPool
from urllib3.connection import _ResponseOptions

from swarmproof.load.locust_adapter.attempts.http_libraries import continue_attempt
from swarmproof.load.locust_adapter.fast_requests.exchange import SocketExchange
from swarmproof.load.locust_adapter.patches import without_wrapper


def finish_in_libraries(exchange: SocketExchange, session: Any, adapter: Any, settings: dict[str, Any]) -> Any:
    """Return or raise what `session.send(exchange.request, **settings)` would have."""
    pool = _copy(
        exchange.pool,
        _get_conn=lambda **_: _resume(exchange) if exchange.is_begun else exchange.connection,
        _put_conn=exchange.pool._put_conn,
        _validate_conn=lambda _: _validate(exchange),
    )
    # Our wrapper would record a second attempt after an error.
    pool.urlopen = functools.partial(without_wrapper(HTTPConnectionPool, "urlopen"), pool)
    adapter = _copy(
        adapter,
        get_connection_with_tls_context=lambda *_, **__: pool,
        cert_verify=lambda *_: None,
        build_response=adapter.build_response,
    )
    session = _copy(session, get_adapter=lambda url: adapter, resolve_redirects=session.resolve_redirects)
    try:
        response = session.send(exchange.request, **settings)
    finally:
        del pool.urlopen  # a reference cycle
        if exchange.attempt:
            log, call = exchange.attempt
            log.end(call)
        if not isinstance(exchange.error, Exception | None):
            raise exchange.error  # the user must stop, even if the libraries have not read that far
    (response.history or [response])[0].elapsed += timedelta(seconds=exchange.elapsed_s)
    return response


def _copy(original: Any, **replaced: Any) -> Any:
    copy = object.__new__(type(original))
    vars(copy).update(vars(original), **replaced)
    return copy


def _validate(exchange: SocketExchange) -> None:
    """This is where urllib3 expects an error of connecting."""
    if not exchange.is_begun:
        if exchange.error is not None:
            raise exchange.error
        exchange.pool._validate_conn(exchange.connection)


def _resume(exchange: SocketExchange) -> Any:
    """Return the connection, prepared for one call of `request`. urllib3 discards it unless `getresponse` follows."""
    connection = exchange.connection

    def request(method: str, url: str, **named: Any) -> None:
        del connection.request
        reading = {name: named[name] for name in ("preload_content", "decode_content", "enforce_content_length")}
        connection._response_options = _ResponseOptions(method, url, **reading)
        connection._method, connection._HTTPConnection__state = method, "Request-sent"
        continue_attempt(connection, exchange.attempt)
        if exchange.error and not exchange.is_sent:
            raise exchange.error  # after some errors urllib3 still reads, for a server that has answered early
        connection.response_class = make_response

    def make_response(*arguments: Any, **named: Any) -> Any:
        del connection.response_class
        response = http.client.HTTPResponse(*arguments, **named)
        response.fp = io.BufferedReader(_Replay(exchange, response.fp.detach()))
        return response

    connection.request = request
    return connection


class _Replay(io.RawIOBase):
    """The reads of an exchange, then its error or the rest of the socket's stream."""

    def __init__(self, exchange: SocketExchange, rest: Any) -> None:
        self._reads = deque(memoryview(data) for data in exchange.received)
        self._error, self._rest = exchange.error, rest
        exchange.received, exchange.body = [], None  # the response keeps the exchange alive

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> Any:
        if not self._reads:
            if self._error is not None:
                raise self._error
            return self._rest.readinto(buffer)
        data = self._reads.popleft()
        count = min(len(data), len(buffer))
        buffer[:count] = data[:count]
        if count < len(data):
            self._reads.appendleft(data[count:])
        return count

    def close(self) -> None:
        self._rest.close()
        super().close()
