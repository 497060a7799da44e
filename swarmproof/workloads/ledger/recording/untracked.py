"""Collects the writing requests outside all blocks, with which the script may itself have deleted or changed entries.

Their words may be secrets. They stay in memory as digests, and only the refs and ids among them are stored.
"""

import functools
import random
import re
import time
import zlib
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final, NamedTuple
from urllib.parse import unquote

from locust import events

from swarmproof.core.redaction import redact
from swarmproof.load.fleet.recording.observers import is_observing
from swarmproof.load.locust_adapter.attempts.subscription import subscribe
from swarmproof.records.clock import read_clock, shift_ns
from swarmproof.records.histories.ledgers import OutsideRequests
from swarmproof.records.recorder import recorder
from swarmproof.records.tracking.call_log import Moment
from swarmproof.records.tracking.call_outcomes import Answer, CallOutcome, Decision, Delivery, Kind
from swarmproof.workloads.resources.routes import shape_of

_REPORT_KEY: Final = "swarmproof_outside"
#: Requests are examined in batches, once they have ended. So many are waited for.
_BATCH: Final = 20
_MAX_PENDING: Final = 1000
#: A process examines the first requests of each kind and a sample of the rest, until it has so many words.
_MAX_KINDS: Final = 200
_FIRST_REQUESTS: Final = 2000
_SAMPLED_SHARE: Final = 0.01
_MAX_WORDS: Final = 500_000
_MAX_TRAITS: Final = 12
_NOT_APPLIED: Final = frozenset({307, 308, *range(400, 500)})
_FAILURES: Final = (Decision.FAILED, Decision.REJECTED)
_WORD: Final = re.compile(r"[\w@-]+(?:\.[\w@-]+)*", re.ASCII)
_REF: Final = re.compile(r"r[0-9a-f]{19}")
#: A binary format may put letters next to a generated ref or a UUID.
_EMBEDDED: Final = re.compile(_REF.pattern + r"|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class _Kind(NamedTuple):
    method: str
    path: str
    #: Its name in the statistics tells the operations of one endpoint apart.
    name: str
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
    words: Sequence[int]
    places: Sequence[int]


@functools.lru_cache(_MAX_KINDS)
def _kind(method: str, path: str, name: str, is_http: bool, is_event: bool) -> _Kind:
    has_path = (is_http or is_event) and "/" in path
    shape = shape_of(path) if is_http or is_event else path
    return _Kind(method, shape, shape_of(name.partition("?")[0]), not has_path, is_event)


def _digest(text: str) -> int:
    data = text.encode(errors="replace")
    return zlib.crc32(data) << 32 | zlib.adler32(data)


def _examined(call: CallOutcome, has_succeeded: bool | None, *, has_id: bool) -> _Request:
    text = unquote(f"{call.path} {call.query} {call.request.decode('latin-1')}")
    place, words = 0, dict.fromkeys((_digest(word), 0) for word in _EMBEDDED.findall(text))
    for word in _WORD.findall(text):
        if ((digest := _digest(word)), 0) not in words:
            words[digest, place] = None
        if word.replace("_", "").replace("-", "").isalpha():
            place = digest >> 56
    digests, places = zip(*words, (0, place), strict=True)
    target = _digest(call.path if has_id or _REF.search(text) else text)
    ended_ns = call.ended_ns or time.monotonic_ns()
    return _Request(call.sent_ns, ended_ns, has_succeeded, target, digests, places)


class Untracked:
    """The requests of one test. Workers pass theirs to the master with their reports."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._pending: list[tuple[CallOutcome, bool]] = []
        self._requests: dict[_Kind, list[_Request]] = defaultdict(list)
        self._seen, self._omitted = Counter[_Kind](), Counter[_Kind]()
        #: By method and name, the kinds that are only sampled from now on.
        self._frequent: dict[tuple[str, str], _Kind] = {}
        self._words, self._flush_at, self._random = 0, _BATCH, random.Random(0).random

    def on_attempt(self, call: CallOutcome) -> None:
        if call.in_block:
            return
        kind = self._frequent.get((call.request_type, call.name or call.path))
        if kind and self._random() > _SAMPLED_SHARE:
            self._omitted[kind] += 1
        elif not is_observing():
            if len(self._pending) >= self._flush_at:
                self._flush(_MAX_PENDING)
            self._pending.append((call, call.kind is Kind.EVENT))

    def _flush(self, awaited: int) -> None:
        """Examine all but so many of the newest requests that have not ended."""
        pending, self._pending = self._pending, []
        for call, is_event in reversed(pending):
            if not call.ended_ns and len(self._pending) < awaited:
                self._pending.append((call, is_event))
            else:
                self._add(call, is_event=is_event)
        self._pending.reverse()
        self._flush_at = len(self._pending) * 5 // 4 + _BATCH

    def _add(self, call: CallOutcome, *, is_event: bool) -> None:
        is_http = call.kind is Kind.HTTP
        is_refused = call.code in _NOT_APPLIED if is_http else call.answer is Answer.REFUSAL
        if is_refused or call.delivery is Delivery.NOT_SENT or not call.writes:
            return
        kind = _kind(call.request_type, call.path, call.name, is_http, is_event)
        if len(self._seen) >= _MAX_KINDS and kind not in self._seen:
            kind = _Kind(call.request_type, "(other)", "", True, is_event)
        has_failed = call.answer is Answer.ERROR or call.decision in _FAILURES
        self._seen[kind] += 1
        key, is_early = (call.request_type, call.name or call.path), self._seen[kind] <= _FIRST_REQUESTS
        is_chosen = is_early or key in self._frequent or self._random() < _SAMPLED_SHARE
        if not is_early and len(self._frequent) < _MAX_KINDS:
            self._frequent[key] = kind
        if is_chosen and self._words < _MAX_WORDS:
            request = _examined(call, False if has_failed else bool(call.answer) or None, has_id=kind.path != call.path)
            self._requests[kind].append(request)
            self._words += len(request.words)
        else:
            self._omitted[kind] += not has_failed

    def on_report_to_master(self, data: dict[str, Any], **_: Any) -> None:
        self._flush(_MAX_PENDING if self._pending and recorder.events is not None else 0)
        if kinds := {*self._requests, *self._omitted}:
            batches = [(kind, self._requests.pop(kind, []), self._omitted.pop(kind, 0)) for kind in kinds]
            data[_REPORT_KEY] = read_clock(), batches

    def on_worker_report(self, data: dict[str, Any], **_: Any) -> None:
        clock, batches = data.get(_REPORT_KEY, (None, ()))
        for fields, requests, omitted in batches:
            kind, shift = _Kind(*fields), shift_ns(clock, read_clock())
            self._requests[kind] += [_Request(sent + shift, ended + shift, *rest) for sent, ended, *rest in requests]
            self._omitted[kind] += omitted

    def about(self, keys: Iterable[str], *, only_events: bool = False) -> Iterator[OutsideRequests]:
        """Yield each kind of request, with those of a ledger's refs and ids that it contained."""
        self._flush(0)
        kinds = sorted({*self._requests, *self._omitted})
        kinds = [kind for kind in kinds if not only_events or (kind.is_event and not kind.is_rpc)]
        by_digest = {_digest(key): key for key in keys} if kinds else {}
        for kind in kinds:
            named, unnamed = [], []
            for request in self._requests[kind]:
                found = [pair for pair in zip(request.words, request.places, strict=True) if pair[0] in by_digest]
                facts = request.ended_ns, bool(request.has_succeeded), list(dict.fromkeys(request.places))[:_MAX_TRAITS]
                named += [[by_digest[word], place, *facts] for word, place in found]
                if not found and request.has_succeeded is not False:
                    unnamed.append(request)
            done = [request for request in unnamed if request.has_succeeded]
            yield OutsideRequests(
                redact(f"{kind.method} {kind.path}"),
                kind.method,
                "" if kind.is_rpc else redact(kind.path),
                named=named,
                unnamed=len(unnamed),
                succeeded=len(done),
                targets=len({request.target for request in done}),
                last_sent_ns=max((request.sent_ns for request in done), default=0),
                last_ended_ns=max((request.ended_ns for request in unnamed), default=0),
                omitted=self._omitted[kind],
            )


UNTRACKED: Final = Untracked()


@functools.cache
def collect_untracked() -> None:
    """In each test of this process, from now on."""

    def on_test_start(**_: Any) -> None:
        UNTRACKED.reset()
        subscribe(UNTRACKED.on_attempt, Moment.BEGUN)

    events.test_start.add_listener(on_test_start)
    events.report_to_master.add_listener(UNTRACKED.on_report_to_master)
    events.worker_report.add_listener(UNTRACKED.on_worker_report)
