"""Where clients report their attempts, and who hears of them.

Each greenlet has a `CallLog` while somebody wants its attempts: a ledger's block wants all of its greenlets', and
listeners those of the whole process that may write. Otherwise a client only tests `LISTENERS`, and builds no record.
"""

import contextlib
import functools
import re
from collections.abc import Callable, Iterator
from enum import IntEnum, auto
from time import monotonic_ns
from typing import Any, Final

from greenlet import getcurrent

from swarmproof.load.tracking.call_outcomes import MAX_BODY_BYTES, REPEATING, CallKind, CallOutcome
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.records.histories.attempts import READING, Delivery, ServerAnswer

_URL: Final = re.compile(r"(?:\w++://[^/?#]*+|)([^?#;]*+)([^#]*+)")
#: A redirect is looked for among so many of the latest attempts, as an event loop interleaves requests.
_HOPS_SEARCHED: Final = 8
_ANSWERS: Final = {2: ServerAnswer.REPLY, 3: ServerAnswer.REDIRECT}


class CallMoment(IntEnum):
    """When a listener is given a record. It is the same record each time, and the client completes it."""

    #: Its method and path are known.
    BEGUN = auto()
    #: It has a status, or has failed. A hand-written client that never reads its socket does not get here.
    ENDED = auto()


_BEGUN: Final = CallMoment.BEGUN
_ENDED: Final = CallMoment.ENDED

Listener = Callable[[CallOutcome], None]

#: They are called in the greenlet that sends. Add one with `locust_adapter.attempts.subscription.subscribe`.
LISTENERS: Final[dict[CallMoment, list[Listener]]] = {}
#: The `CallLog` of each greenlet that is in a ledger's block. A process that has blocks also has listeners.
OBSERVERS: Final[dict[Any, Any]] = {}
#: The blocks whose refs are looked for in the requests of all greenlets, oldest first.
WATCHED: Final[dict[Any, None]] = {}
#: By `request_key`, the frequent requests outside blocks: how many were only counted since the last was examined.
SKIPPED: Final[dict[str, int]] = {}
MAX_SKIPPED: Final = 1000


@functools.lru_cache(1024)
def request_key(method: str, name: object) -> str:
    """Return a request's method and name, without its ids and query."""
    return f"{method.upper()} " + re.sub(r"(?<=/)[^/\d*]*[\d*][^/]*", "", str(name).partition("?")[0])


def skips(key: str) -> bool:
    """Count a request and return True, if its client need not report it."""
    try:
        if key in SKIPPED and SKIPPED[key] < MAX_SKIPPED and not WATCHED and getcurrent() not in OBSERVERS:
            SKIPPED[key] += 1
            return True
        return False
    except Exception as error:
        internal_errors.add_and_log(error)
        raise


def split_url(url: str) -> tuple[str, ...]:
    """Return the path, and what follows it. Only the path may be stored: the rest may hold credentials."""
    return match.groups() if (match := _URL.match(url)) else ("", "")


def _bytes_of(part: object) -> bytes:
    if isinstance(part, str):
        return part.encode("utf-8", "replace")
    return bytes(part) if isinstance(part, (bytes, bytearray)) else b""


def _publish_end(call: CallOutcome) -> None:
    if _ENDED in LISTENERS and not call.only_reads:
        for listener in LISTENERS[_ENDED]:
            listener(call)


class CallLog:
    """The attempts of one greenlet."""

    # Each block of a ledger makes a log, so the defaults are not assigned to it.
    in_block = has_used_http2 = False
    #: The attempts whose 307 or 308 has not been followed yet.
    _redirected: tuple[CallOutcome, ...] = ()
    #: Locust's name for the request that a session is making.
    name = ""
    #: The `request` event that is being fired belongs to a known attempt.
    is_reporting = False
    #: So does the traffic on sockets.
    is_covered = False

    def __init__(self) -> None:
        #: Outside a block, only the latest.
        self.calls: list[CallOutcome] = []
        self.last: CallOutcome | None = None
        #: By the id of its socket, each attempt that is followed there, and its response so far.
        self.on_wire: dict[int, tuple[CallOutcome, bytes]] = {}

    def add(self, call: CallOutcome) -> CallOutcome:
        """Add an attempt that begins, and return it."""
        try:
            call.in_block, self.last = self.in_block, call
            self.calls.append(call)
            if not self.in_block:
                del self.calls[:-_HOPS_SEARCHED]
            if not call.only_reads:
                for listener in LISTENERS.get(_BEGUN, ()):
                    listener(call)
            return call
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def begin_http(self, method: str, url: str, *headers: object, name: str = "", body: object = b"") -> CallOutcome:
        """Add an HTTP request. It is unanswered until stated otherwise. Its body may also follow, with `add_part`."""
        try:
            data = body if type(body) is bytes else _bytes_of(body)
            is_searched = headers and (self.in_block or WATCHED)
            rest = ("%s\n" * len(headers) % headers).encode("utf-8", "replace") + data if is_searched else data
            return self.begin_encoded(method.upper(), url, name or self.name, data, rest)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def begin_encoded(self, method: str, url: str, name: str, body: bytes, message: bytes) -> CallOutcome:
        """As `begin_http`, for a method in upper case. `message` has the body, and the headers that are known."""
        try:
            path, query = split_url(url)
            call = CallOutcome(
                CallKind.HTTP, method, path, name, monotonic_ns(), query, body[:MAX_BODY_BYTES], method in READING
            )
            if self._redirected:
                self._link_to_redirect(call)
            self.add(call)
            if WATCHED:
                self._search(call, url.encode("utf-8", "replace") + b"\n" + message)
            elif self.in_block:
                self.examine(call, url.encode("utf-8", "replace") + b"\n" + message)
            return call
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def _link_to_redirect(self, call: CallOutcome) -> None:
        for hop in self._redirected:
            if hop.is_continued_by(call):
                call.previous_hop = hop
        self._redirected = tuple(hop for hop in self._redirected if hop is not call.previous_hop)

    def add_part(self, call: CallOutcome, data: object, *, is_body: bool = False) -> None:
        """Note a part of a request. Streams are left unread."""
        try:
            if part := data if type(data) is bytes else _bytes_of(data):
                if is_body:
                    call.request += part[: MAX_BODY_BYTES - len(call.request)]
                self._search(call, part)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def _search(self, call: CallOutcome, part: bytes) -> None:
        self.examine(call, part)
        if WATCHED:
            for block in list(WATCHED):
                block.look_for_ref(call, part)

    def end(self, call: CallOutcome, delivery: Delivery = Delivery.UNANSWERED) -> None:
        """End an attempt, unless it has ended."""
        try:
            if not call.ended_ns:
                call.delivery, call.ended_ns = delivery, monotonic_ns()
                if delivery is Delivery.NOT_SENT:
                    call.sent_ns = 0
                _publish_end(call)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def end_http(self, call: CallOutcome, status: int, location: str = "") -> None:
        """Note the head of a response. It may follow an error in sending, if the server has answered early."""
        try:
            call.code, call.location, call.answer = status, location, _ANSWERS.get(status // 100) or ServerAnswer.ERROR
            call.delivery = Delivery.ANSWERED
            if status in REPEATING and call not in self._redirected:
                self._redirected = (*self._redirected[-_HOPS_SEARCHED:], call)
            if not call.ended_ns:
                call.ended_ns = monotonic_ns()
                if _ENDED in LISTENERS:
                    _publish_end(call)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def add_outcome(self, call: CallOutcome) -> None:
        """Add a complete record. A client that learns more later changes the record."""
        try:
            body, call.request, call.is_reported = call.request, b"", True
            self.add_part(self.add(call), body, is_body=True)
            _publish_end(call)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def since(self, earlier: CallOutcome | None) -> list[CallOutcome]:
        """Return the attempts that have begun since `earlier` was the last."""
        return self.calls[self.calls.index(earlier) + 1 if earlier and earlier in self.calls else 0 :]

    def covering(self, send: Callable[..., Any], /, *arguments: Any, **named: Any) -> Any:
        """Call a function whose traffic belongs to a known attempt."""
        before, self.is_covered = self.is_covered, True
        try:
            return send(*arguments, **named)
        finally:
            self.is_covered = before

    def stating(self, send: Callable[..., Any], /, *arguments: Any, **named: Any) -> Any:
        """Call a function whose traffic and `request` events belong to known attempts."""
        before = self.is_reporting, self.is_covered
        self.is_reporting = self.is_covered = True
        try:
            return send(*arguments, **named)
        finally:
            self.is_reporting, self.is_covered = before

    # The log of a block overrides the rest.

    def examine(self, call: CallOutcome, part: bytes | bytearray) -> None:
        """Look at a part of a request in full."""

    def note_traffic(self, data: bytes) -> None:
        """An unknown client has sent this or, if it is empty, opened a connection."""

    def note_unobserved(self, client: str) -> None:
        """A client whose requests cannot be seen is at work."""

    def drop_unobserved(self) -> None:
        """A `request` event gives the result of such a client."""

    def resume(self) -> None:
        """Its greenlet has left `unobserved`."""


def current_log() -> CallLog | None:
    """Return the log of the current greenlet, if anybody wants its attempts."""
    try:
        greenlet = getcurrent()
        log: CallLog | None = OBSERVERS.get(greenlet)
        if log is None and LISTENERS and not (state := greenlet_state(greenlet)).is_unobserved:
            log = state.call_log
            if log is None:
                log = state.call_log = CallLog()
        return log
    except Exception as error:
        internal_errors.add_and_log(error)
        raise


def log_for(method: object) -> CallLog | None:
    """Return the log for a request with this method. Only blocks want reads."""
    return OBSERVERS.get(getcurrent()) or (None if method in READING else current_log())


@contextlib.contextmanager
def unobserved() -> Iterator[None]:
    """Hide what the current greenlet does meanwhile, such as a reconnect, from its blocks and from the listeners."""
    try:
        state = greenlet_state(getcurrent())
        of_block, was_unobserved = OBSERVERS.pop(getcurrent(), None), state.is_unobserved
        state.is_unobserved = True
    except Exception as error:
        internal_errors.add_and_log(error)
        raise
    try:
        yield
    finally:
        state.is_unobserved = was_unobserved
        if of_block is not None:
            of_block.resume()
