"""Fixed HTTP requests in the engine (`FastHttpUser.engine_mix`).

A server's response to the same request is mostly the same, but for the second in its Date header and the id of the
request if it sends that back. So the last response tells the next one, for all connections to the server; the first
that differs is read by the parser, judged, and is what is expected from then on.
"""

import random
from functools import lru_cache
from socket import MSG_PEEK
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, Final

from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import TlsFilter
from swarmproof.client.engine.connection import dialling
from swarmproof.client.engine.fast_path import FastPath, Times
from swarmproof.client.engine.state import Columns, EngineRequest
from swarmproof.client.engine.stream import FIRST_TRIAL_REPLIES, StreamConnection
from swarmproof.client.recording.failures import ConnectionLost, RequestFailure
from swarmproof.client.recording.statistics import Tally
from swarmproof.core.units import NS_PER_S
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.http_parsing.heads import Head, head_of
from swarmproof.users.http.cookies import Cookies
from swarmproof.users.http.fixed import Mix
from swarmproof.users.http.ids import is_echoed, owner, trace_id
from swarmproof.users.http.messages.reader import HttpReader, ParsedResponse, keep_alive_of
from swarmproof.users.http.transport.connecting import connect
from swarmproof.users.http.transport.connection import NotTaken
from swarmproof.users.http.transport.idle_limit import BUSY_NS, idle_limit_of
from swarmproof.users.http.transport.round_trips import REPEATABLE

if TYPE_CHECKING:
    import _socket

# Requests drawn in advance, gone through again and again: the mix is that of the weights.
_DRAWN: Final = 4_096
# Longer responses are read by the parser each time: they do not come in one piece.
_MAX_FORETOLD_BYTES: Final = 60_000
_END: Final = b"\r\n\r\n"
# The length of a response that comes alone: it is whole when all that is due has come.
_ALONE: Final = 1 << 62

#: A request under way: its place in the mix, its id, and how many bytes its response has if that is foretold.
Note = tuple[int, int, int]


@lru_cache(maxsize=16)
def _drawn(weights: tuple[int, ...]) -> list[int]:
    """Places in the mix in the order in which they are sent, by all connections together."""
    if len(weights) == 1:
        return [0]
    places = range(len(weights))
    drawn = [*places, *random.choices(places, weights, k=_DRAWN)]
    random.shuffle(drawn)
    return drawn


class HttpFastPath(FastPath):
    """The requests of one mix."""

    __slots__ = (
        "_appends",
        "_at",
        "_cookies",
        "_drawn",
        "_last",
        "_notes",
        "_plain",
        "forms",
        "head",
        "is_repeatable",
        "shots",
    )

    mixes = True

    def __init__(self, columns: Columns, mix: Mix) -> None:
        super().__init__(columns)
        self.shots = [shot for shot, _ in mix]
        #: Whether every request of the mix may be sent again.
        self.is_repeatable = all(shot.template.method in REPEATABLE for shot in self.shots)
        #: That of the latest response that was neither foretold nor read by a connection's parser.
        self.head: Head | None = None
        self._drawn = _drawn(tuple(weight for _, weight in mix))
        self._at = random.randrange(len(self._drawn))
        self._plain = [b"" if shot.body.data or not shot.form.takes_number else shot.form.plain for shot in self.shots]
        self._last = columns.numbers()  # the place in the mix of the request that was made alone
        self._notes: list[list[Note]] = columns.objects([])  # of those that were made together
        self._cookies: list[Cookies | None] = columns.objects(None)  # None: there are none
        #: By place in the mix: the whole response for `%` with the id, how often the id is in it, its body's size.
        self.forms: list[tuple[bytes, int, int] | None] = [None] * len(mix)
        self._appends: list[Any] = [None] * len(mix)  # what counts a response of this form

    def opened(self, fd: int, connection: Any) -> None:
        cookies: Cookies = connection.client.cookies
        self._cookies[fd] = None if cookies.is_empty else cookies

    def learn(self, place: int, response: bytes, request_id: int, body_bytes: int) -> None:
        """The server has answered so."""
        if len(response) > _MAX_FORETOLD_BYTES:
            self.forms[place] = None
            return
        digits = b"%016x" % request_id
        times = response.count(digits)
        form = response.replace(b"%", b"%%") if times else response
        if tag := self.shots[place].form.trace_tag:  # both halves of a trace's id differ from request to request
            form = form.replace(b"%032x" % trace_id(request_id, tag), b"%(trace)032x")
        form = form.replace(digits, b"%(request)016x" if tag else b"%016x")
        self.forms[place] = form, times, body_bytes
        self._appends[place] = self.tally(place, body_bytes).appends

    def tally(self, place: int, body_bytes: int) -> Tally:
        """Where these are counted."""
        shot = self.shots[place]
        return shot.recording.tally(shot.key.partition(" ")[2], body_bytes)

    def draw(self) -> int:
        """The next one's place in the mix."""
        at = self._at
        self._at = at + 1 if at + 1 < len(self._drawn) else 0
        return self._drawn[at]

    def together(self, fd: int, count: int) -> int:
        drawn, at, forms = self._drawn, self._at, self.forms
        number = 0
        while number < count and forms[drawn[(at + number) % len(drawn)]] is not None:
            number += 1
        return number or 1

    def make(self, fd: int, count: int) -> tuple[bytes, bytes]:
        if count == 1:
            self._last[fd] = place = self.draw()
            return self._make_one(fd, place)
        places = [self.draw() for _ in range(count)]
        made, notes = [], []
        for place in places:
            out, due = self._make_one(fd, place)
            made.append((out, due))
            notes.append((place, self._ids[fd], len(due)))
        self._notes[fd] = notes
        return b"".join([out for out, _ in made]), b"".join([due for _, due in made])

    def _make_one(self, fd: int, place: int) -> tuple[bytes, bytes]:
        self._ids[fd] = request_id = (self._ids[fd] + self._id_step) & self._id_mask
        shot, cookies, form = self.shots[place], self._cookies[fd], self.forms[place]
        line = b"" if cookies is None else cookies.line(shot.template.cookie_url)
        out = shot.form.write(line, request_id, shot.body.data)
        if form is None:
            return out, b""
        text, times, _ = form
        if not times:
            return out, text
        if tag := shot.form.trace_tag:
            return out, text % {b"trace": trace_id(request_id, tag), b"request": request_id}
        return out, text % ((request_id,) * times)

    def notes(self, fd: int, count: int) -> list[Note]:
        return [(self._last[fd], self._ids[fd], _ALONE)] if count == 1 else self._notes[fd]

    def record(self, fd: int, notes: Any, count: int, times: Times) -> None:
        for place, *_ in notes:
            for append, value in zip(self._appends[place], (*times, 1), strict=True):
                append(value)

    def renew(self, fd: int, return_ns: int) -> bytes:
        count = self._sizes[fd]
        if count != 1:
            if self.together(fd, count) == count:
                return super().renew(fd, return_ns)
            self.record(fd, self._notes[fd], count, (self._intended_ns[fd], self._call_ns[fd], return_ns))
            return b""
        add_intended, add_call, add_returned, add_count = self._appends[self._last[fd]]
        add_intended(self._intended_ns[fd])
        add_call(self._call_ns[fd])
        add_returned(return_ns)
        add_count(1)
        place = self._drawn[self._at]
        form, plain = self.forms[place], self._plain[place]
        if form is None:
            return b""
        self._intended_ns[fd] = return_ns
        self._last[fd] = place = self.draw()
        if form[1] or not plain or self._cookies[fd] is not None:
            out, self._due[fd] = self._make_one(fd, place)
            return out
        self._ids[fd] = request_id = (self._ids[fd] + self._id_step) & self._id_mask
        self._due[fd] = form[0]
        request: bytes = plain % request_id
        return request


class HttpEngineConnection(StreamConnection):
    """One connection's requests. Responses have no ids to match them by, and come in order."""

    __slots__ = ("_connect_ns", "_heard_ns", "_idle", "_reader")

    _fast_path: HttpFastPath

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._fast_path = self._columns.fast_path_of(HttpFastPath, self.client.mix)
        self._idle = idle_limit_of(self.endpoint.host, self.endpoint.port)
        self._heard_ns = 0  # not kept up on the fast path, where a connection is never idle
        self._connect_ns = 0  # at least one round trip

    def main_operation(self) -> str:
        return self._fast_path.shots[0].key

    def _dial(self, timeout_s: float) -> None:
        with dialling:
            began_ns = monotonic_ns()
            sock, tls = connect(self.endpoint, self.client.terms, timeout_s)
            self._connect_ns = monotonic_ns() - began_ns
            self._start(sock, tls, self.client.make_protocol_session())

    def _start(self, raw: _socket.socket, tls: TlsFilter | None, session: ProtocolSession) -> None:
        super()._start(raw, tls, session)
        assert isinstance(session, HttpReader)
        self._reader = session
        session.pending = self._pending

    # -- between requests ----------------------------------------------------------------------------------------

    @property
    def _is_idle(self) -> bool:
        """Whether it waits for its next turn, after a response."""
        if self.at_full_throttle or not (self.is_open and self._answered_call_ns):
            return False
        return not self.in_flight and self._reader.is_between

    def _outgoing(self) -> bytes:
        if not self._fast_path.is_repeatable and self.slots.ready and self._is_idle and self._is_stale():
            return b""  # the slots stay ready
        return super()._outgoing()

    def _is_stale(self) -> bool:
        """Whether the server has sent what the engine has yet to read, or is about to close. The latter drops it."""
        idle_ns = monotonic_ns() - self._heard_ns
        if idle_ns < BUSY_NS:
            return False
        try:
            self.sock.recv(1, MSG_PEEK)
        except BlockingIOError:
            announced_s = self._reader.keep_alive_s() or keep_alive_of(self._fast_path.head)
            if not self._idle.rules_out(self, idle_ns, announced_s * NS_PER_S, self._connect_ns):
                return False
            self.drop()
        except OSError:
            pass  # a reset, after which the socket reads as closed
        return True

    def on_eof(self) -> None:
        if self._is_idle:
            self._idle.note_close(monotonic_ns() - self._heard_ns)
        super().on_eof()

    # -- the stream ----------------------------------------------------------------------------------------------

    def whole(self, matched_bytes: int) -> int:
        number = 0
        for *_, due_bytes in self._notes:
            matched_bytes -= due_bytes
            if matched_bytes < 0:
                break
            number += 1
        return number

    def start_of(self, place: int) -> int:
        return sum(due_bytes for *_, due_bytes in self._notes[:place])

    def receive(self, data: bytes) -> bytes:
        self._leave_fast_path()
        columns, fd = self._columns, self._fd
        if self._is_streaming and columns.sizes[fd] == 1 and not self._matched and data != columns.due[fd]:
            columns.due[fd] = b""  # it is not what the last one was: judged for itself (`take_unforetold`)
        reader, was_idle = self._reader, self._is_idle
        before_ns, self._heard_ns = self._heard_ns, monotonic_ns()
        out = super().receive(data)
        if was_idle and not self.is_open:  # such as a 408
            self._idle.note_close(self._heard_ns - before_ns)
        if self.is_open and reader is self._reader and reader.failure is not None:
            self._break(reader.failure)
        return out

    def take_unforetold(self, data: bytes, start: int, now_ns: int) -> int:
        end = data.find(_END, start) + 4
        if end < 4:
            return 0
        ((place, request_id, _),) = self._notes
        raw = data[start:end]
        echoed = is_echoed(raw, request_id)
        try:
            head = head_of(raw)
        except RemoteProtocolError:
            return 0
        if head.closes or head.size < 0 or head.status < 200 or len(data) < end + head.size:
            return 0
        self._fast_path.head = head
        answer = ParsedResponse(head, data[end : end + head.size], echoed)
        shot = self._fast_path.shots[place]
        if self.client.judge(shot, answer, request_id) is not None:
            return 0
        other = "" if echoed else owner(head.echoes, shot.template.fields.own_ids, shot.template.tag)[0]
        if not other or shot.recording.caches.is_repeated(other):  # else the next response must be judged too
            self._fast_path.learn(place, data[start : end + head.size], request_id, head.size)
        self.told_breaker(1)
        self._fast_path.tally(place, head.size).add(*self.times(now_ns))
        return end + head.size - start

    def unmake(self, due: bytes, notes: Any) -> list[EngineRequest]:
        # What differs from one response to the next is no fault: the stream is tried again soon.
        self.was_disturbed_by_us()
        return [self._request(place, request_id) for place, request_id, _ in notes]

    def was_disturbed_by_us(self) -> None:
        self._next_trial = FIRST_TRIAL_REPLIES

    def at_boundary(self) -> bool:
        return self._reader.is_between

    # -- the map -------------------------------------------------------------------------------------------------

    def next_request(self, intended_ns: int) -> EngineRequest:
        request = self._request(self._fast_path.draw(), None)
        request.intended_ns = intended_ns
        return request

    def _request(self, place: int, request_id: int | None) -> EngineRequest:
        shot = self._fast_path.shots[place]
        request = EngineRequest(shot.key, shot, 0, 0)
        request.request_id, request.expected = request_id, shot
        return request

    def check(self, request: EngineRequest, reply: Any) -> RequestFailure | None:
        request.length = len(reply.body)
        failure: RequestFailure | None = self.client.judge(request.what, reply, request.request_id)
        return failure

    def _settle(self, replies: Any, now_ns: int) -> None:
        super()._settle(replies, now_ns)
        if self.is_open and any(reply.closes for reply in replies):
            self._break(NotTaken())

    def _on_eof(self) -> None:
        answer = self._reader.last_answer()
        if answer is not None:
            self._settle([answer], self._now())
        if self.is_open:
            super()._on_eof()

    def _fail_all(self, pending: dict[Any, Any], failure: RequestFailure, oldest: RequestFailure | None) -> None:
        if type(failure) is NotTaken and not self.slots.is_stopping:
            self.slots.ready += [(one.intended_ns, one) for one in pending.values() if type(one) is EngineRequest]
            pending = {}
            if self.slots.ready:
                self.wanted.set()
        super()._fail_all(pending, failure, oldest)

    def retry_after_s(self, request: EngineRequest, failure: RequestFailure) -> float | None:
        """At once, on another connection, if the server has left this one when it was used again."""
        was_used = bool(self._answered_call_ns) and self._reader.is_between
        if type(failure) is ConnectionLost and was_used and not request.tries:
            return 0.0 if request.what.template.method in REPEATABLE else None
        return None
