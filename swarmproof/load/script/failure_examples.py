"""Keeps examples of the failed requests of this process, until they go to the master with the next delta.

Examining a failure costs more than a request, so most are dismissed by a fingerprint of their text. If a request's
replies keep having new fingerprints, as with an id in each, a coarser kind of fingerprint takes over.

A process does not know of faults. So the requests that keep failing take turns to send the master a repetition, which
it keeps if that is the first after a heal, or the last.

Only the master stores examples, so one limit holds for any number of workers.
"""

from dataclasses import dataclass, replace
from heapq import nsmallest
from time import monotonic_ns, thread_time_ns
from typing import Any, Final

from swarmproof.core.redaction.credentials import Credentials
from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.core.units import NS_PER_MS, NS_PER_S
from swarmproof.load.locust_adapter.http_clients.responses import received_body
from swarmproof.load.script.exchanges import HEX_DIGITS, RawExchange
from swarmproof.load.script.renamed_errors import renamed_error
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.load.tracking.latest_reply import LATEST_REPLY, KeptReply
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_life import redirect_listeners
from swarmproof.records.clock import read_clock
from swarmproof.records.examples.described_failure import DescribedFailure
from swarmproof.records.examples.exchange import LINE_CHARS, REPLY_CHARS, Exchange, safe_line, safe_text
from swarmproof.records.examples.selection import Selection, Words, words_of
from swarmproof.records.examples.stored import MAX_EXAMPLES, Example
from swarmproof.records.measurements.evidence import Place
from swarmproof.records.service.routes import route_of

#: The kinds of fingerprint, from fine to coarse, and how many of one kind a request may have.
_EXACT, _WITHOUT_NUMBERS, _LENGTH = range(3)
_MAX_FINGERPRINTS: Final = 32
_MAX_LENGTHS: Final = 256
#: A known fingerprint is examined again in a later second, with at most this share of the process's CPU time.
_CPU_SHARE: Final = 0.005
#: So many request names, or lines that raise, get a turn with each delta.
_TURNS: Final = 3


@dataclass(slots=True, eq=False)
class _Turn:
    """Whether the next failure is sent even if its reason has enough examples, and when that was last granted."""

    is_due: bool = False
    granted_ns: int = 0
    #: Whether it has failed since the latest delta.
    is_waiting: bool = False


class _Fingerprints:
    """Those of one request name, each with the time when it is due again."""

    __slots__ = ("due_ns", "kind", "turn")

    def __init__(self, turn: _Turn) -> None:
        self.kind, self.turn = _EXACT, turn
        self.due_ns: dict[int, int] = {}


class FailureExamples:
    def __init__(self) -> None:
        self.start()

    def start(self) -> None:
        """Forget the previous test."""
        self._selection = Selection()
        self._requests: dict[object, _Fingerprints] = {}
        self._new: list[Example] = []
        #: Names that differ only in ids share a turn.
        self._turns: dict[Words, _Turn] = {}
        self._places: dict[object, _Turn] = {}
        #: By route and destination.
        self._redirects: dict[object, _Turn] = {}
        self._waiting: set[_Turn] = set()
        LATEST_REPLY.clear()
        #: The time of the latest `take`, which saves each failure a call of the clock.
        self._taken_ns = monotonic_ns()
        #: The CPU time that is left for known fingerprints, and that of the process when it was granted.
        self._credit_ns, self._cpu_ns = 0, thread_time_ns()

    def take(self) -> list[dict[str, Any]]:
        """Return the examples since the last call, which comes about once a second."""
        new, self._new, self._taken_ns = self._new, [], monotonic_ns()
        before_ns, self._cpu_ns = self._cpu_ns, thread_time_ns()
        self._credit_ns = min(0, self._credit_ns) + int((self._cpu_ns - before_ns) * _CPU_SHARE)
        for turn in nsmallest(_TURNS, self._waiting, key=lambda turn: turn.granted_ns):
            turn.is_due, turn.granted_ns = True, self._taken_ns
        while self._waiting:
            self._waiting.pop().is_waiting = False
        return [example.to_json() for example in new]

    def add(self, request_type: Any, name: Any, error: Any, response: Any = None, took_ms: Any = None) -> None:
        """Consider a failed request, given as in Locust's event. Never raises."""
        try:
            reply = getattr(error, "received", None) if response is None else response
            body = b"" if reply is None else getattr(reply, "received_data", None) or received_body(reply)
            if isinstance(error, DescribedFailure):
                text = str(error.text)
            else:
                arguments = getattr(error, "args", None) or (error,)
                text = arguments[0][:LINE_CHARS] if type(arguments[0]) is str else ""
                text = f"{type(error).__name__} {getattr(reply, 'status_code', '')} {text}"
        except Exception:  # these are the script's objects; all that cannot be read share a fingerprint
            body, text = b"", ""
        try:
            if type(body) is not bytes:
                body = bytes(body) if type(body) is bytearray else b""
            known = self._requests.get((request_type, name)) or self._fingerprints_of(request_type, name)
            if not known.turn.is_waiting and self._enqueue(known.turn):
                self._examine(request_type, name, error, response, took_ms, may_repeat=True)
                return
            if len(body) > REPLY_CHARS:
                body = body[: REPLY_CHARS // 2] + body[-REPLY_CHARS // 2 :]
            if known.kind == _EXACT:
                fingerprint = hash(body) + hash(text)
            elif known.kind == _WITHOUT_NUMBERS:
                fingerprint = hash(body.translate(None, HEX_DIGITS)) + len(text)
            else:
                fingerprint = (len(body) + len(text)) % _MAX_LENGTHS
            due_ns = known.due_ns.get(fingerprint)
            if due_ns is not None and (self._credit_ns <= 0 or due_ns > self._taken_ns):
                return
            if due_ns is None and len(known.due_ns) == _MAX_FINGERPRINTS and known.kind != _LENGTH:
                known.kind, known.due_ns = known.kind + 1, {}
            # A coarse fingerprint can hide another reason, so only the share of the CPU limits those.
            known.due_ns[fingerprint] = monotonic_ns() if known.kind == _EXACT else 0
            began_ns, kept = thread_time_ns(), len(self._new)
            self._examine(request_type, name, error, response, took_ms)
            if due_ns is not None and len(self._new) == kept:  # the number of those that are kept is bounded anyway
                self._credit_ns -= thread_time_ns() - began_ns
        except Exception as internal:
            internal_errors.add_and_log(internal)

    def add_exception(self, place: Place, message: str, reply: KeptReply) -> None:
        """Consider an exception of the script, with the reply before it. Never raises."""
        try:
            if not self._take_turn(self._places, place):
                return
            raw = RawExchange(reply.request_type, reply.name, reply.response, reply.error, reply.sent)
            raw.error = ": ".join(filter(None, (place.exception, message)))
            example = _example(place.title, raw, (monotonic_ns() - reply.call_ns) / NS_PER_MS)
            exchange = _without_tokens(example.exchange, raw)
            is_new = self._selection.admits(place.title, exchange.status, exchange.error, exchange.comparable)
            self._new.append(replace(example, exchange=exchange, is_repetition=not is_new, is_exception=True))
        except Exception as internal:
            internal_errors.add_and_log(internal)

    def add_redirect(self, operation: str, page: str, response: Any, took_ns: int) -> None:
        """Consider a success that has led to another page than before. Never raises."""
        try:
            if not self._take_turn(self._redirects, (route_of(operation), page)):
                return
            method, _, name = operation.partition(" ")
            raw = RawExchange(method, name, response)
            raw.error = f"redirected to {page}"
            example = _example(operation, raw, took_ns / NS_PER_MS)
            exchange = _without_tokens(example.exchange, raw)
            is_new = self._selection.admits(operation, exchange.status, exchange.error, "")
            self._new.append(replace(example, exchange=exchange, is_repetition=not is_new, is_redirect=True))
        except Exception as internal:
            internal_errors.add_and_log(internal)

    def _take_turn(self, turns: dict[object, _Turn], key: object) -> bool:
        if not recorder.run or (key not in turns and len(turns) >= MAX_EXAMPLES):
            return False
        return self._enqueue(turns.get(key) or turns.setdefault(key, _Turn(is_due=True)))

    def _enqueue(self, turn: _Turn) -> bool:
        """Ask for a further turn, and return whether one was due."""
        self._waiting.add(turn)
        was_due, turn.is_due, turn.is_waiting = turn.is_due, False, True
        return was_due

    def _fingerprints_of(self, request_type: Any, name: Any) -> _Fingerprints:
        key = (request_type, name) if len(self._requests) < MAX_EXAMPLES else None
        if key not in self._requests:
            self._requests[key] = _Fingerprints(self._turns.setdefault(words_of(str(key), 0), _Turn()))
        return self._requests[key]

    def _examine(
        self, request_type: Any, name: Any, error: Any, response: Any, took_ms: Any, *, may_repeat: bool = False
    ) -> None:
        if (self._selection.is_full and not may_repeat) or not recorder.run:
            return
        row_type, row_name = recorder.names.row(request_type, name)
        operation, raw = f"{row_type} {row_name}", RawExchange(request_type, name, response, error)
        raw.error = str(renamed_error(raw.error, name, row_name))
        comparable = str(raw.content()[:LINE_CHARS] or raw.reply()[:REPLY_CHARS])
        is_new = self._selection.admits(operation, raw.status, raw.error[:LINE_CHARS], comparable)
        if is_new or may_repeat:
            self._new.append(replace(_example(operation, raw, took_ms), is_repetition=not is_new))


def _without_tokens(exchange: Exchange, raw: RawExchange) -> Exchange:
    """A successful reply may have a token that no request has used yet."""
    tokens = raw.possible_tokens()
    reply, error = safe_text(exchange.reply, REPLY_CHARS, tokens), safe_line(exchange.error, credentials=tokens)
    # The content is redacted anew, since its cut may have divided a token.
    content = safe_text(raw.content(), LINE_CHARS, Credentials([*raw.credentials().values, *tokens.values]))
    return replace(exchange, reply=reply, error=error, content=content)


def _example(operation: str, raw: RawExchange, took_ms: Any) -> Example:
    at_ns = monotonic_ns()
    is_timed = isinstance(took_ms, int | float) and 0 <= took_ms * NS_PER_MS < at_ns
    return example_of(operation, raw, raw.credentials(), int(took_ms * NS_PER_MS) if is_timed else 0, at_ns)


def example_of(operation: str, raw: RawExchange, credentials: Credentials, took_ns: int, at_ns: int) -> Example:
    """Return the redacted example of a request that ended at `at_ns`. `credentials` are those of `raw`."""
    SENT.hide(credentials.values)
    now_ns, wall_ns = read_clock()
    time = (wall_ns - now_ns + at_ns) / NS_PER_S
    return Example(safe_line(operation), at_ns, raw.redacted(credentials), took_ns, time, recorder.process)


failure_examples: Final = FailureExamples()
redirect_listeners.append(failure_examples.add_redirect)
