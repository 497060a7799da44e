"""Observes the clients used in `write()` blocks.

HTTP is observed below each library's redirects and retries: the response that a script gets hides earlier requests,
and a final "connection refused" may follow one that was applied. Nothing is wrapped before the first write.
Other HTTP clients are left to `wire` and `opaque_clients`.
"""

import contextlib
import functools
import sys
from collections.abc import Callable, Iterator
from itertools import takewhile
from typing import Any, Final

from gevent import getcurrent
from locust import events
from locust.contrib.fasthttp import FastHttpSession

from swarmproof.load.locust_adapter.frames import caught_by_locust
from swarmproof.load.locust_adapter.http_clients.caught_responses import STOCK_CLASSES, script_result
from swarmproof.records.recorder import Recorded
from swarmproof.workloads.ledger.recording import graphql
from swarmproof.workloads.ledger.recording.attempts import Attempt
from swarmproof.workloads.ledger.recording.blocks import SCOPES, Scope

#: Set on connections and responses.
_ATTEMPT: Final = "_ledger_attempt"
_CHAIN: Final = "_ledger_attempts"

Observer = Callable[..., Any]


def _around(owner: Any, name: str) -> Callable[[Observer], None]:
    """In a block, calls of that method go to `observer(scope, call, *arguments)`; `call()` runs the original."""
    original = getattr(owner, name)

    def install(observer: Observer) -> None:
        @functools.wraps(original)
        def observed(*arguments: Any, **named: Any) -> Any:
            if not SCOPES or (scope := SCOPES.get(getcurrent())) is None:
                return original(*arguments, **named)
            return observer(scope, functools.partial(original, *arguments, **named), *arguments, **named)

        setattr(owner, name, observed)

    return install


@contextlib.contextmanager
def _covering(scope: Scope) -> Iterator[None]:
    """Keep `wire` and `opaque_clients` from counting a request a second time."""
    before, scope.is_covered = scope.is_covered, True
    try:
        yield
    finally:
        scope.is_covered = before


def _note_graphql_errors(scope: Scope, content: Callable[[], object]) -> None:
    """Fail the latest attempt if it is GraphQL, whose servers answer 200 to a mutation that they reject."""
    last = scope.attempts[-1] if scope.attempts else None
    if last and last.is_2xx and graphql.is_graphql(last.path, last.body):
        last.failed |= graphql.has_errors(content())


def _whole_responses(owner: Any, method: str = "send") -> None:
    """Observe the method of a session that returns a response with its content."""

    @_around(owner, method)
    def send(scope: Scope, call: Any, *_: Any, stream: bool = False, **__: Any) -> Any:
        response = call()
        if not stream:
            _note_graphql_errors(scope, lambda: response.content)
        return response


@contextlib.contextmanager
def _noting_cut(response: Any) -> Iterator[None]:
    try:
        yield
    except Exception:
        if attempt := getattr(response, _ATTEMPT, None):
            attempt.note_cut()
        raise


def _body_reads(owner: Any, *methods: str) -> None:
    """Observe the methods of a response that raise if its body breaks off."""

    def read(_scope: Scope, call: Any, response: Any, *_: Any, **__: Any) -> Any:
        with _noting_cut(response):
            return call()

    for method in methods:
        _around(owner, method)(read)


def peer_of(sock: Any) -> tuple[str, int] | None:
    try:
        peer = sock.getpeername()
    except (OSError, AttributeError):  # it is closed, or no socket
        return None
    return peer[:2] if isinstance(peer, tuple) else None


def _http_client(module: Any) -> None:
    """Used by HttpUser, requests, urllib3 and urllib."""

    @_around(module.HTTPConnection, "putrequest")
    def putrequest(scope: Scope, call: Any, connection: Any, method: str, url: str, *_: Any, **__: Any) -> Any:
        setattr(connection, _ATTEMPT, scope.begin(method, url))
        return call()

    @_around(module.HTTPConnection, "endheaders")
    def endheaders(scope: Scope, call: Any, connection: Any, message_body: Any = None, **_: Any) -> Any:
        attempt = getattr(connection, _ATTEMPT, None)
        if attempt and connection.sock is None and connection.auto_open:
            try:
                with _covering(scope):
                    connection.connect()  # as `send` would, where its errors look like those of sending
            except BaseException:
                attempt.unsent = True
                scope.search(attempt, message_body)
                raise
        return call()

    @_around(module.HTTPConnection, "send")
    def send(scope: Scope, call: Any, connection: Any, data: Any) -> Any:
        if attempt := getattr(connection, _ATTEMPT, None):
            is_head = isinstance(data, bytes) and data.startswith((f"{attempt.method} ".encode(), b"CONNECT "))
            (scope.search if is_head else scope.add_body)(attempt, data)
        with _covering(scope):
            return call()

    @_around(module.HTTPConnection, "getresponse")
    def getresponse(_: Scope, call: Any, connection: Any) -> Any:
        attempt = vars(connection).pop(_ATTEMPT, None)
        peer = peer_of(connection.sock)
        response = call()
        if attempt:
            attempt.status, attempt.peer = response.status, peer
            attempt.location = response.getheader("Location", "")
            setattr(response, _ATTEMPT, attempt)
        return response

    _body_reads(module.HTTPResponse, "read", "read1", "readinto", "readline")


def _urllib3(module: Any) -> None:
    @_around(module.HTTPConnectionPool, "urlopen")
    def urlopen(scope: Scope, call: Any, _pool: Any, method: str, url: str, *_: Any, **named: Any) -> Any:
        before = len(scope.attempts)
        try:
            return call()
        except BaseException as error:
            if len(scope.attempts) == before:  # with TLS it connects before http.client sees the request
                cause = getattr(error, "reason", error)
                scope.begin(method, url).unsent = isinstance(cause, module.exceptions.ConnectTimeoutError)
            scope.search(scope.attempts[before], named.get("body"))
            raise

    @_around(module.HTTPResponse, "_error_catcher")  # it surrounds every read, also those that bypass http.client
    @contextlib.contextmanager
    def error_catcher(_: Scope, call: Any, response: Any) -> Iterator[None]:
        with _noting_cut(response._original_response), call():
            yield


def _geventhttpclient(module: Any) -> None:
    """Used by Locust's FastHttpUser. It takes a socket from its pool each time that it sends a request."""
    sending: dict[Scope, Callable[[], Attempt]] = {}

    @_around(module.HTTPClient, "request")
    def request(scope: Scope, call: Any, _client: Any, method: str, request_uri: str, *rest: Any, **named: Any) -> Any:
        def begin() -> Attempt:
            attempt = scope.begin(method, request_uri, *(named.get("headers") or {}).values())
            scope.add_body(attempt, rest[0] if rest else named.get("body"))
            return attempt

        first = [begin()]
        sending[scope] = lambda: first.pop() if first else begin()
        try:
            with _covering(scope):
                response = call()
        finally:
            del sending[scope]
        scope.attempts[-1].status, scope.attempts[-1].location = response.status_code, response.get("location") or ""
        setattr(response, _ATTEMPT, scope.attempts[-1])
        return response

    _body_reads(module.HTTPSocketPoolResponse, "read", "readline")

    @_around(module.ConnectionPool, "get_socket")
    def get_socket(scope: Scope, call: Any, _pool: Any) -> Any:
        if scope not in sending:
            return call()
        attempt = sending[scope]()
        try:
            sock = call()
        except BaseException:
            attempt.unsent = True
            raise
        attempt.peer = peer_of(sock)
        return sock


def _httpx(module: Any) -> None:
    @_around(module.HTTPTransport, "handle_request")
    def handle_request(scope: Scope, call: Any, _transport: Any, request: Any) -> Any:
        body = request.read() if isinstance(request.stream, module.ByteStream) else None
        attempt = scope.begin(request.method, str(request.url), *request.headers.values())
        scope.add_body(attempt, body)
        try:
            with _covering(scope):
                response = call()
        except (module.ConnectError, module.ConnectTimeout, module.PoolTimeout):
            attempt.unsent = True
            raise
        attempt.status, attempt.location = response.status_code, response.headers.get("location", "")
        if stream := response.extensions.get("network_stream"):
            attempt.peer = peer_of(stream.get_extra_info("socket"))
        setattr(response, _ATTEMPT, attempt)
        return response

    @_around(module.Response, "iter_raw")
    def iter_raw(_scope: Scope, call: Any, response: Any, *_: Any, **__: Any) -> Iterator[bytes]:
        with _noting_cut(response):
            yield from call()

    _whole_responses(module.Client)


def _exchanges(owner: Any) -> None:
    """Observe a class of our HTTP client whose `exchange` takes a request in the form of HTTP/1.1."""
    from swarmproof.load.connections.http2 import StreamRefused
    from swarmproof.load.recording.failures import ConnectFailed

    original = owner.exchange

    # Without `_around`: forwarding `*arguments` would show in this client's throughput.
    def exchange(self: Any, request_id: Any, data: bytes, call: Any) -> Any:
        if not SCOPES or (scope := SCOPES.get(getcurrent())) is None:
            return original(self, request_id, data, call)
        method, url, _ = data[: data.index(b"\r\n")].decode("latin-1").split(" ", 2)
        head, _, body = data.partition(b"\r\n\r\n")
        attempt = scope.begin(method, url, head)
        scope.add_body(attempt, body)
        attempt.peer = peer_of(self.sock)
        try:
            with _covering(scope):
                answer = original(self, request_id, data, call)
        except (StreamRefused, ConnectFailed):
            attempt.unsent = True
            raise
        attempt.status, attempt.location = answer.head.status, answer.head.location
        attempt.stream = answer.stream
        _note_graphql_errors(scope, lambda: answer.body)
        return answer

    owner.exchange = exchange


def _own_http(_: Any) -> None:
    from swarmproof.load.recording.failures import ConnectFailed
    from swarmproof.users.http.reports import CaughtResponse
    from swarmproof.users.http.transport.connection import HttpConnection
    from swarmproof.users.http.transport.http2_lane import Lane
    from swarmproof.users.http.transport.round_trips import RoundTrips

    _exchanges(HttpConnection)
    _exchanges(Lane)

    @_around(RoundTrips, "make")
    def make(scope: Scope, call: Any, _trips: Any, trip: Any, *_: Any) -> Any:
        before = len(scope.attempts)
        try:
            return call()
        except BaseException as error:
            unsent = isinstance(error, ConnectFailed)
            if unsent or (len(scope.attempts) == before and not trip.call_ns):
                template, body = trip.last
                scope.begin(template.method, template.url, body.data).unsent = unsent
            raise

    _caught_responses(CaughtResponse)


def _own_grpc(module: Any) -> None:
    from swarmproof.workloads.ledger.recording.grpc import observer_for

    module.Rpc.observer_for = observer_for


def _circuit_breaker(module: Any) -> None:
    @_around(module.Recording, "refuses")
    def refuses(scope: Scope, call: Any, recording: Any) -> Any:
        if is_refused := call():
            scope.begin(recording.request_type, "").unsent = True
        return is_refused


def _caught_responses(owner: Any) -> None:
    @_around(owner, "__enter__")
    def enter(scope: Scope, call: Any, response: Any) -> Any:
        setattr(response, _CHAIN, _attempts_behind(response, scope.attempts))
        return call()

    @_around(owner, "__exit__")
    def leave(scope: Scope, call: Any, response: Any, kind: Any, *_: Any) -> Any:
        chain = vars(response).pop(_CHAIN, None)
        if not chain:
            return call()
        result = script_result(response)
        if result is False or (result is None and kind is not None):
            for attempt in chain:
                attempt.failed, attempt.is_rejected = True, result is False
        scope.is_reporting = True
        try:
            return call()
        finally:
            scope.is_reporting = False
            meta = getattr(response, "request_meta", {})
            _note_event(chain[0], result is None and meta.get("exception") is not None)


def _attempts_behind(response: Any, attempts: list[Attempt]) -> list[Attempt]:
    """The attempt that got this response, then the redirects that led to it."""
    status = response.status_code
    for place in reversed(range(len(attempts))):
        if not status or attempts[place].status == status:
            return [attempts[place], *takewhile(lambda one: one.is_redirect, reversed(attempts[:place]))]
    return []


def _note_event(attempt: Attempt, has_failed: bool) -> None:
    attempt.reported = True
    # Clients fail every 4xx on their own, also one that is listed in `acknowledged=`.
    attempt.failed |= has_failed and attempt.is_2xx


def _locust(_: Any) -> None:
    for owner in STOCK_CLASSES:
        _caught_responses(owner)
    _whole_responses(FastHttpSession, "request")


def _on_request(
    request_type: Any = "", name: Any = "", exception: Any = None, response: Any = None, **rest: Any
) -> None:
    if not SCOPES or (scope := SCOPES.get(getcurrent())) is None or scope.is_reporting:
        return
    if request_type == "grpc" and isinstance(rest.get("start_time"), Recorded):  # `_own_grpc` has seen the call
        return
    scope.drop_unobserved()
    status = getattr(response, "status_code", None)
    last = scope.attempts[-1] if scope.attempts else None
    if last and not last.reported and (last.writes or status is not None or last.method == str(request_type).upper()):
        _note_event(last, bool(exception))
        return
    attempt = scope.begin(str(request_type), str(name))
    if isinstance(status, int) and 100 <= status <= 599:
        attempt.status = status
    else:
        # `events.request.measure` reports a success when a `gevent.Timeout` or a kill passes through it.
        handled = sys.exception()
        is_interrupted = not isinstance(handled, Exception | None) and not caught_by_locust(handled)  # not in on_stop
        attempt.is_http, attempt.failed = False, bool(exception) or is_interrupted
    _note_event(attempt, bool(exception))


# Our own clients may keep counting successes without an event (`swarmproof.load.recording.requests`).
_on_request.skips_recorded = True  # type: ignore[attr-defined]
events.request.add_listener(_on_request)

#: By module. None is imported for this: httpx is optional, and our own users add command-line options.
_unobserved: Final[dict[str, Callable[[Any], None]]] = {
    "http.client": _http_client,
    "urllib3": _urllib3,
    "geventhttpclient.client": _geventhttpclient,
    "httpx": _httpx,
    "requests": lambda module: _whole_responses(module.Session),
    "locust": _locust,
    "swarmproof.load.recording.requests": _circuit_breaker,
    "swarmproof.users.http": _own_http,
    "swarmproof.users.grpc.rpc": _own_grpc,
}


@functools.cache
def observe_from_test_start() -> None:
    """A stream that a user opens before the first block may carry the writes of later ones."""
    events.test_start.add_listener(lambda **_: observe_imported_clients())


def observe_imported_clients() -> int:
    """Returns the number of libraries that are still not imported."""
    for name in [name for name in _unobserved if sys.modules.get(name)]:
        _unobserved.pop(name)(sys.modules[name])
    return len(_unobserved)
