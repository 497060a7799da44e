"""Observes HTTP libraries below their redirects and retries.

The response that a script gets hides earlier requests, and a final "connection refused" may follow one that was
applied. Other libraries are left to `sockets`.
"""

import contextlib
import functools
import http.client
import weakref
from collections.abc import Iterator
from operator import itemgetter
from typing import Any, Final

import geventhttpclient.client
import requests
import urllib3
from gevent import getcurrent

from swarmproof.load.locust_adapter.patches import Function, around, wrap
from swarmproof.load.tracking.call_log import OBSERVERS, CallLog, log_for
from swarmproof.load.tracking.call_outcomes import CallOutcome, peer_of
from swarmproof.records.histories.attempts import Delivery

#: Set on a response: its attempt. Set on a connection of http.client: the log and the attempt of its request.
_ATTEMPT: Final = "_swarmproof_attempt"
#: Set on a pool of geventhttpclient: its latest socket, and the address that this is connected to.
_PEER: Final = "_swarmproof_peer"
_VALUE: Final = itemgetter(1)


def observe_locusts_libraries() -> None:
    """Call it once in a process."""
    _observe_http_client()
    _observe_urllib3()
    _observe_geventhttpclient()
    wrap(requests.Session, "send", _noting_graphql_errors)


def continue_attempt(connection: http.client.HTTPConnection, attempt: tuple[CallLog, CallOutcome] | None) -> None:
    """Observe the response to a request that was written directly to the connection's socket."""
    setattr(connection, _ATTEMPT, attempt)


def _noting_graphql_errors(send: Function) -> Function:
    def observed(*arguments: Any, **named: Any) -> Any:
        response = send(*arguments, **named)
        if (log := OBSERVERS.get(getcurrent())) and log.last and not named.get("stream"):
            log.last.note_graphql_errors(lambda: response.content)
        return response

    return observed


def _note_cut(response: Any) -> None:
    if call := getattr(response, _ATTEMPT, None):
        call.delivery = Delivery.CUT


def _noting_cuts(read: Function) -> Function:
    def observed(response: Any, *arguments: Any, **named: Any) -> Any:
        try:
            return read(response, *arguments, **named)
        except Exception:
            _note_cut(response)
            raise

    return observed


def _observe_http_client() -> None:
    """Used by HttpUser, requests, urllib3 and urllib."""
    owner = http.client.HTTPConnection

    @around(owner, "putrequest")
    def putrequest(original: Function, connection: Any, method: str, url: str, *rest: Any, **named: Any) -> Any:
        log = log_for(method)
        setattr(connection, _ATTEMPT, log and (log, log.begin_http(method, url)))
        return original(connection, method, url, *rest, **named)

    @around(owner, "endheaders")
    def endheaders(original: Function, connection: Any, message_body: Any = None, **named: Any) -> Any:
        if connection.sock is None and connection.auto_open and (attempt := getattr(connection, _ATTEMPT, None)):
            log, call = attempt
            try:
                log.covering(connection.connect)  # as `send` would, where its errors look like those of sending
            except BaseException:
                log.add_part(call, message_body)
                log.end(call, Delivery.NOT_SENT)
                raise
        return original(connection, message_body, **named)

    @around(owner, "send")
    def send(original: Function, connection: Any, data: Any) -> Any:
        if not (attempt := getattr(connection, _ATTEMPT, None)):
            return original(connection, data)
        log, call = attempt
        is_head = isinstance(data, bytes) and data.startswith((f"{call.request_type} ".encode(), b"CONNECT "))
        log.add_part(call, data, is_body=not is_head)
        try:
            return log.covering(original, connection, data)
        except BaseException:
            log.end(call)
            raise

    @around(owner, "getresponse")
    def getresponse(original: Function, connection: Any) -> Any:
        if not (attempt := vars(connection).pop(_ATTEMPT, None)):
            return original(connection)
        log, call = attempt
        call.peer = call.peer or peer_of(connection.sock)
        try:
            response = original(connection)
            log.end_http(
                call, response.status, response.getheader("Location", "") if 300 <= response.status < 400 else ""
            )
        finally:
            log.end(call)
        setattr(response, _ATTEMPT, call)
        return response

    for name in ("read", "read1", "readinto", "readline"):
        wrap(http.client.HTTPResponse, name, _noting_cuts)


def _observe_urllib3() -> None:
    @around(urllib3.HTTPConnectionPool, "urlopen")
    def urlopen(original: Function, pool: Any, method: str, url: str, *rest: Any, **named: Any) -> Any:
        log = log_for(method)
        before = log.last if log else None
        try:
            return original(pool, method, url, *rest, **named)
        except BaseException as error:
            if log:  # with TLS it connects before http.client sees the request
                call = (log.since(before) or [log.begin_http(method, url)])[0]
                log.add_part(call, named.get("body"))
                is_unsent = isinstance(getattr(error, "reason", error), urllib3.exceptions.ConnectTimeoutError)
                log.end(call, Delivery.NOT_SENT if is_unsent else Delivery.UNANSWERED)
            raise

    @contextlib.contextmanager
    def noting_cut(catcher: Any, response: Any) -> Iterator[None]:
        try:
            with catcher:
                yield
        except Exception:
            _note_cut(response._original_response)
            raise

    @around(urllib3.HTTPResponse, "_error_catcher")  # it surrounds every read, also those that bypass http.client
    def error_catcher(original: Function, response: Any) -> Any:
        return noting_cut(original(response), response) if getcurrent() in OBSERVERS else original(response)


class _Sending:
    """A request of geventhttpclient, which takes a socket from its pool for each attempt."""

    __slots__ = ("_body", "_headers", "_method", "_url", "call", "log")

    def __init__(self, log: CallLog, method: str, url: str, body: Any, headers: Any) -> None:
        self.log, self._method, self._url = log, method, url
        self._body, self._headers = body, headers
        self.call: CallOutcome | None = None

    def begin_attempt(self) -> CallOutcome:
        if self.call:
            self.log.end(self.call)
        values = () if self._headers is None else map(_VALUE, self._headers.items())  # `values` is far slower
        self.call = self.log.begin_http(self._method, self._url, *values, body=self._body)
        return self.call


#: By greenlet.
_SENDING: Final[dict[Any, _Sending]] = {}


def _noting_requests(original: Function) -> Function:
    def request(client: Any, method: str, request_uri: str, body: Any = b"", headers: Any = None, **named: Any) -> Any:
        if (log := log_for(method)) is None:
            return original(client, method, request_uri, body=body, headers=headers, **named)
        greenlet = getcurrent()
        sending = _SENDING[greenlet] = _Sending(log, method, request_uri, body, headers)
        was_covered, log.is_covered = log.is_covered, True
        try:
            response = original(client, method, request_uri, body=body, headers=headers, **named)
        except BaseException:
            log.end(sending.call or sending.begin_attempt())
            raise
        finally:
            log.is_covered = was_covered
            del _SENDING[greenlet]
        call, status = sending.call or sending.begin_attempt(), response.status_code
        log.end_http(call, status, response.get("location", "") if 300 <= status < 400 else "")
        setattr(response, _ATTEMPT, call)
        return response

    return request


def _noting_attempts(original: Function) -> Function:
    def get_socket(pool: Any) -> Any:
        if (sending := _SENDING.get(getcurrent())) is None:
            return original(pool)
        call = sending.begin_attempt()
        try:
            sock = original(pool)
        except BaseException:
            sending.log.end(call, Delivery.NOT_SENT)
            raise
        latest = getattr(pool, _PEER, None)
        if latest is None or latest[0]() is not sock:
            setattr(pool, _PEER, latest := (weakref.ref(sock), peer_of(sock)))
        call.peer = latest[1]
        return sock

    return get_socket


def _observe_geventhttpclient() -> None:
    """Used by Locust's FastHttpUser."""
    module: Any = geventhttpclient.client
    wrap(module.HTTPClient, "request", _noting_requests)
    wrap(module.ConnectionPool, "get_socket", _noting_attempts)
    for name in ("read", "readline"):
        wrap(module.HTTPSocketPoolResponse, name, _noting_cuts)


@functools.cache
def observe_httpx(module: Any) -> None:
    """Observe its synchronous client."""

    @around(module.HTTPTransport, "handle_request")
    def handle_request(original: Function, transport: Any, request: Any) -> Any:
        if (log := log_for(request.method)) is None:
            return original(transport, request)
        call = log.begin_http(request.method, str(request.url), *request.headers.values())
        log.add_part(call, request.read() if isinstance(request.stream, module.ByteStream) else None, is_body=True)
        try:
            response = log.covering(original, transport, request)
        except BaseException as error:
            is_unsent = isinstance(error, module.ConnectError | module.ConnectTimeout | module.PoolTimeout)
            log.end(call, Delivery.NOT_SENT if is_unsent else Delivery.UNANSWERED)
            raise
        if stream := response.extensions.get("network_stream"):
            call.peer = peer_of(stream.get_extra_info("socket"))
        log.end_http(call, response.status_code, response.headers.get("location", ""))
        setattr(response, _ATTEMPT, call)
        return response

    @around(module.Response, "iter_raw")
    def iter_raw(original: Function, response: Any, *rest: Any, **named: Any) -> Iterator[bytes]:
        try:
            yield from original(response, *rest, **named)
        except Exception:
            _note_cut(response)
            raise

    wrap(module.Client, "send", _noting_graphql_errors)
