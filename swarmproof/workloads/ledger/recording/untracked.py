"""Collects the writing requests outside all blocks, with which the script may itself have deleted or changed entries.

Their words may be secrets. They stay in memory as digests, and only the refs and ids among them are stored.
"""

import contextlib
import functools
import math
import re
import time
import zlib
from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from typing import Any, Final, NamedTuple
from urllib.parse import unquote

from gevent import getcurrent
from locust import events

from swarmproof.core.redaction import redact
from swarmproof.load.locust_adapter.attempts.subscription import subscribe
from swarmproof.load.script.observers import is_observing
from swarmproof.load.setups.registry import SETUPS
from swarmproof.load.tracking.call_log import MAX_SKIPPED, SKIPPED, CallMoment, request_key
from swarmproof.load.tracking.call_outcomes import CallKind, CallOutcome
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.clock import read_clock, shift_ns
from swarmproof.records.histories.attempts import Delivery, ServerAnswer
from swarmproof.records.histories.ledgers import OutsideRequests
from swarmproof.workloads.ledger.request_paths import shape_of

_REPORT_KEY: Final = "swarmproof_outside"
#: A request is examined when so many have followed it, so that the script has seen it; more if it has not ended.
_BATCH: Final = 20
_MAX_PENDING: Final = 1000
#: A process examines the first requests of each kind and a sample of the rest, until it has so many words.
_MAX_KINDS: Final = 200
FIRST_REQUESTS: Final = 2000
_MAX_WORDS: Final = 500_000
_MAX_TRAITS: Final = 12
_NOT_APPLIED: Final = frozenset({307, 308, *range(400, 500)})
_WORD: Final = re.compile(r"[\w@-]+(?:\.[\w@-]+)*", re.ASCII)
_REF: Final = re.compile(r"r[0-9a-f]{19}")
#: A binary format may put letters next to a generated ref or a UUID.
_EMBEDDED: Final = re.compile(_REF.pattern + r"|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class _Kind(NamedTuple):
    #: Its name in the statistics tells the operations of one endpoint apart.
    key: str
    method: str
    path: str
    is_rpc: bool
    is_event: bool


class _Request(NamedTuple):
    sent_ns: int
    ended_ns: int
    #: None if it got no response.
    has_succeeded: bool | None
    #: The digest of the part that may have an id which the ledger does not know. A body with a ref needs none.
    target: int
    #: For each word, its digest and its place: 8 bits of the latest word without digits, such as a member's name.
    words: Sequence[tuple[int, int]]
    earlier_refs: Sequence[str]

    def identity(self, kind: _Kind) -> int:
        """The same for two requests with the same content."""
        return hash((kind.method, kind.path, self.target, *map(tuple, self.words)))


def note_write(ledger: str, ref: str) -> None:
    """Remember the current user's first and latest acknowledged write."""
    state = greenlet_state(getcurrent())
    if state.written_refs is None:
        state.written_refs = {}
    try:
        state.written_refs[ledger][1] = ref
    except KeyError:
        state.written_refs[ledger] = [ref, ref]


def _digest(text: str) -> int:
    data = text.encode(errors="replace")
    return zlib.crc32(data) << 32 | zlib.adler32(data)


def _kind_of(call: CallOutcome) -> _Kind:
    has_path = call.kind in (CallKind.HTTP, CallKind.EVENT)
    path = shape_of(call.path) if has_path else call.path
    key = request_key(call.request_type, call.name or call.path)
    return _Kind(key, call.request_type, path, not (has_path and "/" in path), call.is_event)


def _examined(call: CallOutcome, kind: _Kind, earlier_refs: Sequence[str]) -> _Request:
    text = unquote(f"{call.path} {call.query} {call.request.decode('latin-1')}")
    place, words = 0, dict.fromkeys((_digest(word), 0) for word in _EMBEDDED.findall(text))
    for word in _WORD.findall(text):
        if ((digest := _digest(word)), 0) not in words:
            words[digest, place] = None
        if word.replace("_", "").replace("-", "").isalpha():
            place = digest >> 56
    target = _digest(call.path if kind.path != call.path or _REF.search(text) else text)
    has_succeeded = False if call.answer is ServerAnswer.ERROR or call.has_failed_check else bool(call.answer) or None
    ended_ns = call.ended_ns or time.monotonic_ns()
    return _Request(call.sent_ns, ended_ns, has_succeeded, target, (*words, (0, place)), earlier_refs)


class Untracked:
    """The requests of one test. Workers pass theirs to the master with their reports."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._pending: deque[tuple[CallOutcome, _Kind, list[str]]] = deque()
        self._requests: dict[_Kind, list[_Request]] = defaultdict(list)
        self._seen, self._omitted, self._words = Counter[_Kind](), Counter[str](), 0
        #: By its greenlet, the requests of each read that is in progress.
        self._reading: dict[Any, list[CallOutcome]] = {}
        #: By a request's identity, how often one read has sent it at most.
        self._of_readers = Counter[int]()
        #: When the setups ended (monotonic), if they have had a block; otherwise 0.
        self._setups_until_ns: float = 0
        SKIPPED.clear()

    def follow_setups(self) -> None:
        """Also collect the requests of the setups, from their first block on."""
        self._setups_until_ns = math.inf
        subscribe(self.on_attempt, CallMoment.BEGUN)

    def on_test_start(self, **_: Any) -> None:
        if self._setups_until_ns:
            self._setups_until_ns = time.monotonic_ns()
        else:
            self.reset()
        subscribe(self.on_attempt, CallMoment.BEGUN)

    @contextlib.contextmanager
    def reading(self) -> Iterator[None]:
        """Surround a ledger's `read`. A request that it sends once is a read, also when a user sends it.

        One that it repeats may take an entry from a queue each time.
        """
        calls = self._reading[getcurrent()] = []
        try:
            yield
        finally:
            self._reading.pop(getcurrent(), None)
            kinds = ((call, _kind_of(call)) for call in calls if call.request or call.kind is CallKind.MESSAGE)
            self._of_readers |= Counter(_examined(call, kind, ()).identity(kind) for call, kind in kinds)

    def on_attempt(self, call: CallOutcome) -> None:
        if (of_read := self._reading.get(getcurrent()) if self._reading else None) is not None:
            if len(of_read) < _MAX_PENDING:
                of_read.append(call)
            return
        if call.in_block or (is_observing() and self._setups_until_ns != math.inf):
            return
        kind = _kind_of(call)
        if len(self._seen) >= _MAX_KINDS and kind not in self._seen:
            kind = _Kind(call.request_type, call.request_type, "(other)", True, call.is_event)
        if SKIPPED.get(kind.key, MAX_SKIPPED) < MAX_SKIPPED:
            SKIPPED[kind.key] += 1
            return
        if self._seen[kind] >= FIRST_REQUESTS:
            self._omitted[kind.key] += SKIPPED.get(kind.key, 0)
            SKIPPED[kind.key] = 0
        self._pending.append((call, kind, [*chain(*(greenlet_state(getcurrent()).written_refs or {}).values())]))
        while len(self._pending) > (_BATCH if self._pending[0][0].ended_ns else _MAX_PENDING):
            self._add(*self._pending.popleft())

    def _add(self, call: CallOutcome, kind: _Kind, earlier_refs: Sequence[str]) -> None:
        is_refused = call.code in _NOT_APPLIED if call.kind is CallKind.HTTP else call.answer is ServerAnswer.REFUSAL
        if is_refused or call.delivery is Delivery.NOT_SENT or not call.writes:
            return
        self._seen[kind] += 1
        requests = self._requests[kind]
        if self._words < _MAX_WORDS:
            requests.append(_examined(call, kind, earlier_refs))
            self._words += len(requests[-1].words)
        else:
            self._omitted[kind.key] += 1

    def _flush(self, *, is_running: bool) -> None:
        pending, self._pending = self._pending, deque()
        for call, kind, refs in pending:
            if is_running and not call.ended_ns:
                self._pending.append((call, kind, refs))
            else:
                self._add(call, kind, refs)
        self._omitted.update(SKIPPED)
        SKIPPED.clear()

    def on_report_to_master(self, data: dict[str, Any], **_: Any) -> None:
        self._flush(is_running=recorder.events is not None)
        data[_REPORT_KEY] = read_clock(), list(self._requests.items()), dict(self._omitted)
        self._requests.clear()
        self._omitted.clear()

    def on_worker_report(self, data: dict[str, Any], **_: Any) -> None:
        clock, batches, omitted = data.get(_REPORT_KEY, (None, (), {}))
        self._omitted.update(omitted)
        for fields, requests in batches:
            kind, shift = _Kind(*fields), shift_ns(clock, read_clock())
            self._requests[kind] += [_Request(sent + shift, ended + shift, *rest) for sent, ended, *rest in requests]

    def about(self, keys: Iterable[str], *, only_events: bool = False) -> Iterator[OutsideRequests]:
        """Yield each kind of request, with those of a ledger's refs and ids that it contained."""
        self._flush(is_running=False)
        kinds = [kind for kind in sorted(self._requests) if not only_events or (kind.is_event and not kind.is_rpc)]
        by_digest = {_digest(key): key for key in keys} if kinds else {}
        for kind in kinds:
            named, unnamed = [], []
            for request in self._requests[kind]:
                if self._of_readers[request.identity(kind)] == 1:
                    continue
                found = [(by_digest[word], place) for word, place in request.words if word in by_digest]
                traits = list(dict.fromkeys(place for _, place in request.words))[:_MAX_TRAITS]
                named += [[*pair, request.ended_ns, bool(request.has_succeeded), traits] for pair in found]
                # Setups usually go on to prepare other data, which would put all their earlier writes in doubt.
                is_preparation = request.sent_ns < self._setups_until_ns and kind.method != "DELETE"
                if not (found or is_preparation) and request.has_succeeded is not False:
                    unnamed.append(request)
            done = [request for request in unnamed if request.has_succeeded]
            yield OutsideRequests(
                redact(f"{kind.method} {kind.path}"),
                kind.method,
                "" if kind.is_rpc else redact(kind.path),
                named=named,
                ends_ns=[request.ended_ns for request in unnamed],
                succeeded=len(done),
                targets=len({request.target for request in done}),
                last_sent_ns=max((request.sent_ns for request in done), default=0),
                omitted=self._omitted[kind.key],
                earlier_refs=sorted({ref for request in done for ref in request.earlier_refs}),
                first_sent_ns=min((request.sent_ns for request in done if request.earlier_refs), default=0),
            )


UNTRACKED: Final = Untracked()


@functools.cache
def collect_untracked() -> None:
    """In each test of this process, from now on."""
    SETUPS.before.append(lambda **_: UNTRACKED.reset())
    events.test_start.add_listener(UNTRACKED.on_test_start)
    events.report_to_master.add_listener(UNTRACKED.on_report_to_master)
    events.worker_report.add_listener(UNTRACKED.on_worker_report)
