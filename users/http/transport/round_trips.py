"""From a request to its response: a connection, another one if the server has left the first, and redirects.

A server may close a connection that idles at the very moment when it is used again. Such a request is sent once more on
a new one, if doing it twice does no harm (GET, HEAD, OPTIONS, TRACE, PUT, DELETE). That is what browsers do, and
Locust's own client. If the server had received the request, or `max_retries` repeats it, the run observes that.
Other requests avoid that moment (`idle_limit`).
"""

from time import monotonic_ns
from typing import Any, Final

from gevent import getcurrent

from swarmproof.client.connections.base import BaseConnection
from swarmproof.client.connections.call import PendingCall
from swarmproof.client.recording.failures import ConnectionLost, ReplyTimeout, RequestFailure
from swarmproof.load.tracking.call_log import LISTENERS, log_for
from swarmproof.load.tracking.hidden_failures import DROPPED
from swarmproof.load.tracking.redirect_steps import FOLLOWING, RedirectStep
from swarmproof.users.http.cookies import Cookies
from swarmproof.users.http.failures import TooManyRedirects
from swarmproof.users.http.messages.encoder import NO_BODY, Body, Encoder, Template, header_text
from swarmproof.users.http.messages.reader import HttpCall, ParsedResponse
from swarmproof.users.http.messages.urls import follow
from swarmproof.users.http.transport.attempts import exchange_observed, fail_attempt
from swarmproof.users.http.transport.connection import HttpConnection, NotTaken
from swarmproof.users.http.transport.pool import Connections, Pool

REPEATABLE: Final = frozenset({"GET", "HEAD", "OPTIONS", "TRACE", "PUT", "DELETE"})
# With these the method and the body stay; with the others the next request is a GET.
_SAME_AGAIN: Final = frozenset({307, 308})
_OF_A_BODY: Final = frozenset({"content-length", "content-type", "content-encoding", "transfer-encoding"})


def may_repeat(connection: HttpConnection, template: Template) -> bool:
    """Whether a request that was lost with a connection that had been used before is sent again."""
    return connection.session.is_between and template.method in REPEATABLE


def _as_utf8(value: str) -> str:
    """Header values are read as Latin-1, but servers write a `Location` in UTF-8."""
    try:
        return value if value.isascii() else value.encode("latin-1").decode()
    except UnicodeError:
        return value


class Trip:
    """One request of the script's, with all that it took. Times (monotonic): of the first try, of the last response."""

    __slots__ = (
        "answer",
        "body",
        "call_ns",
        "connection",
        "first_byte_ns",
        "history",
        "last",
        "name",
        "redirects",
        "request_id",
        "resends",
        "retries",
        "return_ns",
        "sent",
        "streams",
        "template",
    )

    def __init__(self, template: Template, body: Body, redirects: int = 0) -> None:
        self.template = template
        self.body = body
        #: How many redirects are followed, and how often a request is sent again that was not answered.
        self.redirects = redirects
        self.retries = 0
        #: Why it was sent again, each time.
        self.resends: list[str] = []
        self.streams, self.name = False, ""
        self.call_ns = self.first_byte_ns = self.return_ns = 0
        self.request_id: Any = None
        self.sent = b""  # the last request
        self.connection: BaseConnection | None = None  # the last one
        self.answer: ParsedResponse | None = None
        self.last = template, body  # what the answer is to: another request than the first after redirects
        self.history: list[tuple[Template, ParsedResponse]] = []

    @property
    def label(self) -> str:
        """Which connection it was on, for records."""
        return "" if self.connection is None else self.connection.label

    def resend_after_close(self, connection: HttpConnection) -> None:
        """It is sent again because the server closed this connection, which is normal if that was idle."""
        if not connection.was_closed_idle:
            self.resends.append(DROPPED)

    def note(self, connection: HttpConnection, call: PendingCall, is_answered: bool = True) -> None:
        """A request of it has ended."""
        self.call_ns = self.call_ns or call.call_ns
        self.first_byte_ns = call.first_byte_ns or (call.return_ns if is_answered else 0)
        self.return_ns = call.return_ns
        self.request_id, self.connection = call.request_id, connection


class RoundTrips:
    """Of one user."""

    def __init__(self, pool: Pool, encoder: Encoder, cookies: Cookies) -> None:
        self.pool = pool
        self._encoder = encoder
        self._cookies = cookies

    def make(self, trip: Trip, begun: ParsedResponse | RequestFailure | None = None) -> ParsedResponse:
        """Send it, and bring the response. Raises RequestFailure; `trip` has the times in any case.

        `begun`: the outcome of the first request if that has been sent already.
        """
        template, body = trip.template, trip.body
        while True:
            try:
                if isinstance(begun, RequestFailure):
                    raise begun
                answer = begun or self._step(trip, template, body)
            except (ReplyTimeout, ConnectionLost) as failure:
                if trip.retries <= 0 or template.method not in REPEATABLE:
                    raise
                trip.retries -= 1
                trip.resends.append(f"an attempt failed ({failure})")
                begun = None
                continue
            trip.answer, head, begun = answer, answer.head, None
            if head.sets_cookies:
                self._cookies.receive(template.url, head)
            if not (head.location and trip.redirects > 0):
                return answer
            if len(trip.history) == trip.redirects:
                raise TooManyRedirects(f"redirected more than {trip.redirects} times")
            if answer.stream is not None:
                answer.stream.close()
            trip.history.append((template, answer))
            template, body = trip.last = self._redirected(template, body, answer)
            fields = template.method, template.url, monotonic_ns(), ()
            FOLLOWING[getcurrent()] = tuple.__new__(RedirectStep, fields)  # without the constructor's Python frame

    def _redirected(self, template: Template, body: Body, answer: ParsedResponse) -> tuple[Template, Body]:
        """The request that the server asks for instead."""
        url, address, target = follow(template.url, _as_utf8(answer.head.location))
        method, fields = template.method, template.fields
        drops_body = answer.head.status not in _SAME_AGAIN
        if drops_body:
            method, body = "HEAD" if method == "HEAD" else "GET", NO_BODY
        drops_headers = fields.has_cookie or (drops_body and (fields.is_chunked or b"content-" in fields.lines.lower()))
        if address == template.address and not drops_headers:
            return self._encoder.assemble(method, url, address, target.encode(), fields), body
        dropped = ["cookie", *fields.removed, *(_OF_A_BODY if drops_body else ())]
        sent = fields.headers.copy()
        if address != template.address:  # these were meant for the first server alone
            sent.discard("host")
            dropped.append("authorization")
        headers: dict[str, Any] = {
            name: header_text(sent[name]) for name, _ in sent.itermerged() if name.lower() not in dropped
        }
        own_login = "" if "authorization" in dropped else ", ".join(sent.getlist("authorization"))
        # None keeps the encoder from adding them again from the defaults.
        found = self._encoder.template(method, url, headers | dict.fromkeys(dropped), authorization=own_login)
        return found, body

    def _step(self, trip: Trip, template: Template, body: Body) -> ParsedResponse:
        """One request and its response."""
        assert template.address is not None
        connections = self.pool.to(template.address)
        is_head = template.method == "HEAD"
        trip.first_byte_ns = 0  # that of a redirect does not count
        log = log_for(template.method) if LISTENERS else None
        attempt = None
        while True:
            if log is not None and (attempt is None or attempt.ended_ns):
                attempt = log.begin_http(template.method, template.url, name=trip.name, body=body.data)
            connection = connections.take()
            if trip.streams or is_head:
                call: PendingCall = HttpCall(is_head, trip.streams)
            else:
                call = connection.call if self.pool.depth == 1 else PendingCall()
                call.call_ns = call.first_byte_ns = call.return_ns = 0
            answer: ParsedResponse | None = None
            was_used = False
            gives_back = True
            try:
                connection.close_if_stale(template.method in REPEATABLE)
                if not connection.is_open:
                    connection.open(0.0, connection.terms.connection_timeout_s)
                was_used = connection.was_used
                request_id = connection.next_id()
                data = trip.sent = self._encoder.write(template, body.data, self._cookies, request_id)
                if log is None or attempt is None:
                    answer = connection.exchange(request_id, data, call)
                else:
                    log.examine(attempt, data)  # for its headers
                    answer = exchange_observed(log, attempt, connection, request_id, data, call)
                assert answer is not None
                if answer.stream is not None:
                    gives_back = not self._hold(connections, connection, answer)
                return answer
            except NotTaken:
                continue
            except ConnectionLost:
                if not (was_used and may_repeat(connection, template)):
                    raise
                trip.resend_after_close(connection)
            except BaseException as error:
                if log is not None and attempt is not None:
                    fail_attempt(log, attempt, error)
                # Its user is stopped, or has a timeout of its own. Others may have asked behind it (`--depth`).
                if not isinstance(error, RequestFailure) and connection.in_flight < 2:
                    connection.drop()
                raise
            finally:
                trip.note(connection, call, answer is not None)
                call.reply = None  # an idle connection must not keep a body alive
                if gives_back:
                    connections.give(connection)

    def _hold(self, connections: Connections, connection: HttpConnection, answer: ParsedResponse) -> bool:
        """Keep the connection until the stream has ended; False if it has already."""
        stream = answer.stream
        assert stream is not None
        closes = answer.closes

        def over(is_whole: bool) -> None:
            if closes or not is_whole:
                connection.drop()
            connections.give(connection)

        if stream.is_over:
            if closes:
                connection.drop()
            return False
        connection.hold(stream)
        stream.on_end = over
        return True
