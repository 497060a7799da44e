"""Connections whose replies come in order, and are mostly known to the byte before they come.

An echo server must answer each request with certain bytes and no others, and most servers answer in order. So the
engine keeps the bytes that are due instead of a map of requests: one comparison of what a recv brought with what is
due checks every field of sixteen replies at once, and more strictly than any parser. Requests that were sent
together and are answered together are one *batch*: they share their three times and are recorded in one stroke.
Where a correct reply can be written in several ways (JSON), replies that differ are checked by `FastPath.decode`.

The moment that anything else arrives (another order, a fragment, a ping, a wrong byte) or does not arrive in time,
everything under way moves into the connection's pending map (`move_to_pending`), and the bytes go to the session's
parser and the client's checks as they would without all this (`client.engine.connection`): those say what is wrong.
After a while without trouble the connection is tried as a stream again: when nothing is under way. Only a connection at
full throttle whose server has answered in order is made to wait for that, a moment; elsewhere it would hold up requests
whose time has come, for as long as the slowest reply takes.

At full throttle a stream enters the fast path (`client.engine.fast_path`) while there is nothing to it but one batch.
"""

from collections import deque
from time import monotonic_ns
from typing import Any

from swarmproof.client.engine.connection import EngineConnection
from swarmproof.client.engine.descriptors import BY_DESCRIPTOR, RECV_BYTES
from swarmproof.client.engine.fast_path import FastPath, Times
from swarmproof.client.engine.state import Batch, EngineRequest, Ready
from swarmproof.records.service.rhythm import LONG_NS

# Replies that the parser handles before the stream is tried again; doubles each time that it fails at once, so that
# a server that answers in another order, which is its right, is not tried for ever.
FIRST_TRIAL_REPLIES = 64
MAX_TRIAL_REPLIES = 1 << 20


class StreamConnection(EngineConnection):
    """Subclasses define `unmake` and set `_fast_path` and `unit_bytes`; `streams` False turns all of this off."""

    __slots__ = (
        "_answered",
        "_fast_path",
        "_is_streaming",
        "_later",
        "_matched",
        "_next_trial",
        "_notes",
        "_reorders",
        "_trial",
        "streams",
        "unit_bytes",
    )

    #: Bytes of each reply that is due.
    unit_bytes: int
    #: Whether replies can be foretold, with these options.
    streams: bool
    #: Makes and records the requests of all connections of this kind.
    _fast_path: FastPath

    def __init__(self, *arguments: Any) -> None:
        self.streams = True
        super().__init__(*arguments)

    # -- what a protocol defines ---------------------------------------------------------------------------------

    def find_fast_path(self) -> Any:
        """Return the fast path that counts in the tallies of the current node."""
        return self._fast_path

    def take_unforetold(self, data: bytes, start: int, now_ns: int) -> int:
        """Check and record the unpredicted reply at `start`, to a batch of one. May run the scenario's code.

        Returns its length, or 0 if it is incomplete or wrong.
        """
        return 0

    def whole(self, matched_bytes: int) -> int:
        """How many replies of the oldest batch are whole when so many bytes of it have arrived."""
        return matched_bytes // self.unit_bytes

    def start_of(self, number: int) -> int:
        """Where in the oldest batch's due bytes the reply to this one begins."""
        return number * self.unit_bytes

    def unmake(self, due: bytes, notes: Any) -> list[EngineRequest]:
        """The requests of one batch, with request_id, what and expected set as `_issue` would."""
        raise NotImplementedError

    def at_boundary(self) -> bool:
        """Whether the parser has nothing of an unfinished reply, so that it can be left out."""
        session: Any = self.session
        return bool(session.codec.pending_bytes == 0)

    # -- what is under way: the oldest batch in the engine's columns, those behind it in `_later` ------------------

    def _reset(self) -> None:
        super()._reset()
        self._notes: Any = None  # of the oldest batch; on the fast path that knows them
        self._matched = 0  # bytes of its replies that have arrived
        self._answered = 0  # requests of it that are recorded
        self._later: deque[Batch] = deque()
        self._is_streaming = self.streams
        self._reorders = False  # since the last trial the server has answered in another order, which is its right
        self._trial = 0
        self._next_trial = FIRST_TRIAL_REPLIES

    def opened(self) -> None:
        if self.failover is not None:
            self._fast_path = self.find_fast_path()
        self._columns.clear(self._fd)
        self._fast_path.opened(self._fd, self)

    @property
    def in_flight(self) -> int:
        oldest: int = self._columns.sizes[self._fd] - self._answered
        return oldest + sum(batch.size for batch in self._later) + len(self._pending)

    def times(self, now_ns: int) -> Times:
        """Of the oldest batch, if it is answered now."""
        columns, fd = self._columns, self._fd
        call_ns = columns.call_ns[fd]
        # A clock that was set, or replies to what was asked before, must not end a request before it began.
        return columns.intended_ns[fd], call_ns, max(now_ns, call_ns)

    def _put(self, batch: Batch) -> None:
        self._columns.put(self._fd, batch)
        self._notes = batch.notes

    def _take_next(self) -> None:
        """The oldest batch is answered."""
        self._matched = self._answered = 0
        if self._later:
            self._put(self._later.popleft())
        else:
            self._columns.clear(self._fd)

    # -- the fast path ---------------------------------------------------------------------------------------------

    @property
    def on_fast_path(self) -> bool:
        return self._columns.fast_paths[self._fd] is not None

    def _enter_fast_path(self) -> None:
        """The engine need not ask this connection any more, if there is nothing to it but one batch under way."""
        due = self._columns.due[self._fd]
        if (
            self.slots.is_instant
            and self._columns.sizes[self._fd]
            and not (self._later or self._matched or self._answered or self.slots.ready or self.writing)
            and self.tls_filter is None
            and self._timed is None
            and BY_DESCRIPTOR
            and len(due) < RECV_BYTES  # it comes in one piece, if anything does
        ):
            self._columns.fast_paths[self._fd] = self._fast_path

    def _leave_fast_path(self) -> None:
        columns, fd = self._columns, self._fd
        if columns.fast_paths[fd] is None:
            return
        columns.fast_paths[fd] = None
        self._notes = self._fast_path.notes(fd, columns.sizes[fd])
        # When the request that was answered last had been sent is not known: before its answer, which is when this
        # batch was meant to go.
        self._answered_call_ns = columns.intended_ns[fd]

    def answered_unforetold(self, return_ns: int) -> None:
        """The fast path has recorded the batch, and cannot predict the replies to the next one."""
        self._leave_fast_path()
        columns, fd = self._columns, self._fd
        self._answered_call_ns = columns.call_ns[fd]
        size = columns.sizes[fd]
        self._take_next()
        self.go([(return_ns, None)] * size)

    # -- a stream that comes in other portions than it went --------------------------------------------------------

    def receive(self, data: bytes) -> bytes:
        self._leave_fast_path()
        if not self._is_streaming:
            self._trial -= 1
            return self.receive_apart(data)
        out = self._receive_in_pieces(data)
        self._enter_fast_path()
        return out

    def receive_apart(self, data: bytes) -> bytes:
        """As `receive`, while nothing is foretold."""
        return super().receive(data)

    def _receive_in_pieces(self, data: bytes) -> bytes:
        now_ns = self._now()
        columns, fd = self._columns, self._fd
        start, freed, call_ns = 0, 0, columns.call_ns[fd]
        while start < len(data):
            due = columns.due[fd]
            left = len(due) - self._matched
            piece = data if start == 0 and len(data) <= left else data[start : start + left]
            if due and due.startswith(piece, self._matched):
                self._matched += len(piece)
                start += len(piece)
                whole = columns.sizes[fd] if len(piece) == left else self.whole(self._matched)
            else:
                correct = 0
                if columns.sizes[fd] and (not self._matched or self._matched == self.start_of(self._answered)):
                    correct, start = self._fast_path.decode(fd, data, start, self._notes, self._answered)
                if not correct:
                    taken = self.take_unforetold(data, start, now_ns) if not due and columns.sizes[fd] == 1 else 0
                    if not self.is_open:  # closed by the scenario's own check
                        break
                    if not taken:
                        return self._receive_otherwise(data[start:], freed, now_ns)
                    start += taken
                    freed += 1
                    self._answered_call_ns = columns.call_ns[fd]
                    self._take_next()
                    continue
                whole = self._answered + correct
                self._matched = self.start_of(whole) if due else 0
            freed += self._settle_first(whole, now_ns)
        if freed:
            self.note_served(call_ns, now_ns)
        if not self.is_open:
            self.slots.free(freed, now_ns)
            return b""
        if not self.slots.is_stopping:
            if self.slots.is_instant:
                if freed:
                    self.slots.ready += [(now_ns, None)] * freed
            elif freed:
                self.slots.ready += self.slots.next_turns(freed, now_ns)
            return self._outgoing()
        self.finish_if_idle()
        return b""

    def _settle_first(self, whole: int, now_ns: int) -> int:
        """The first `whole` requests of the oldest batch are answered: record those that are not recorded yet."""
        size = self._columns.sizes[self._fd]
        answered = whole - self._answered
        if answered:
            notes = self._notes[self._answered : whole] if self._notes else None
            self.told_breaker(answered)
            times = self.times(now_ns)
            self._fast_path.record(self._fd, notes, answered, times)
            self._answered_call_ns = times[1]
            self._answered = whole
        if whole == size:
            self._take_next()
        return answered

    def _receive_otherwise(self, data: bytes, freed: int, now_ns: int) -> bytes:
        """Not what was due: from here on the parser reads."""
        self.move_to_pending()
        if freed:
            self.slots.free(freed, now_ns)
        return self.receive_apart(data)

    def next_id(self) -> int:
        if self._is_streaming:  # a request of the scenario's own: its reply is not foretold
            self.move_to_pending()
        return super().next_id()

    # -- between stream and pending map ----------------------------------------------------------------------------

    def move_to_pending(self) -> None:
        self._leave_fast_path()
        if not self._is_streaming:
            return
        self._is_streaming = False
        self._try_later()
        columns, fd = self._columns, self._fd
        due = columns.due[fd]
        start = self.start_of(self._answered) if self._matched else 0
        if self._matched > start:
            # The parser must know of the reply that has begun to arrive.
            self._receive(due[start : self._matched])
        oldest = Batch(due, columns.sizes[fd], columns.intended_ns[fd], columns.call_ns[fd], self._notes)
        batches, answered = [oldest, *self._later], self._answered
        self._later.clear()
        self._take_next()
        for batch in batches:
            if not batch.size:
                continue
            for request in self.unmake(batch.due, batch.notes)[answered:]:
                request.intended_ns = batch.intended_ns
                request.call_ns = request.first_call_ns = batch.call_ns
                self._pending[request.request_id] = request
            answered = 0

    def was_disturbed_by_us(self) -> None:
        """What the server said between its replies had been asked for (a pong): the next trial need not wait longer."""
        self._next_trial = FIRST_TRIAL_REPLIES

    def _outgoing(self) -> bytes:
        if (
            not self._is_streaming
            and self.streams
            and self._trial <= 0
            and self.slots.ready
            and not self.slots.is_stopping
        ):
            # Time to try the stream again.
            if not self._pending:
                if self.at_boundary() and all(request is None for _, request in self.slots.ready):
                    self._is_streaming = True
            elif self.slots.is_instant and not self._reorders:
                return b""  # nothing new goes out until all that is under way has come back
            elif self.slots.is_instant:
                self._try_later()
                self._reorders = False
        return super()._outgoing()

    def _settle(self, replies: Any, now_ns: int) -> None:
        pending = self._pending
        if self._by_id and not self._reorders and pending:
            first = replies[0].request_id
            self._reorders = first in pending and first != next(iter(pending))
        super()._settle(replies, now_ns)

    def _try_later(self) -> None:
        self._trial = self._next_trial
        self._next_trial = min(self._next_trial * 2, MAX_TRIAL_REPLIES)

    def _issue(self, ready: list[Ready]) -> bytes:
        if not self._is_streaming:
            return super()._issue(ready)
        if any(request is not None for _, request in ready):
            self.move_to_pending()
            return super()._issue(ready)
        self._leave_fast_path()
        path, fd = self._fast_path, self._fd
        pieces = []
        start = 0
        while start < len(ready):
            intended_ns = ready[start][0]
            end = start + 1
            while end < len(ready) and ready[end][0] == intended_ns:
                end += 1
            if path.mixes:
                end = start + path.together(fd, end - start)
            out, due = path.make(fd, end - start)
            batch = Batch(due, end - start, intended_ns, monotonic_ns(), path.notes(fd, end - start))
            if self._columns.sizes[fd]:
                self._later.append(batch)
            else:
                self._put(batch)
            pieces.append(out)
            start = end
        return pieces[0] if len(pieces) == 1 else b"".join(pieces)

    # -- timeouts, the end -----------------------------------------------------------------------------------------

    def is_overdue(self, now_ns: int) -> bool:
        if self._is_streaming:
            columns, fd = self._columns, self._fd
            return bool(columns.sizes[fd]) and columns.call_ns[fd] + self.timeout_ns <= now_ns
        return super().is_overdue(now_ns)

    def sweep(self, now_ns: int) -> None:
        if self._is_streaming:
            if not self.is_overdue(now_ns):
                if now_ns - self._columns.call_ns[self._fd] > LONG_NS // 2:
                    self._leave_fast_path()  # so that `note_served` sees the end of this wait
                if self.slots.ready:
                    self.go([])
                return
            self.move_to_pending()
        super().sweep(now_ns)

    def watch_writing(self, wanted: bool) -> None:
        self._leave_fast_path()
        super().watch_writing(wanted)

    def _dispose(self) -> None:
        self._leave_fast_path()
        self._columns.clear(self._fd)
        super()._dispose()

    def finish_if_idle(self) -> None:
        if not self._columns.sizes[self._fd]:
            super().finish_if_idle()
