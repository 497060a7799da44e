"""The requests made in a `write()` block, and the outcome that follows from them."""

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final, NamedTuple
from urllib.parse import unquote, urljoin, urlsplit

from swarmproof.core.redaction import redact
from swarmproof.records.histories.block_traces import GRPC_OK, MAX_PATH_LENGTH, StoredAttempt
from swarmproof.records.histories.operations import FAIL, INFO, OK
from swarmproof.records.tracking.call_outcomes import Answer, CallOutcome, Delivery
from swarmproof.workloads.ledger.recording import graphql

READING: Final = frozenset({"GET", "HEAD", "OPTIONS", "TRACE", "QUERY", "PROPFIND", "SELECT"})
#: The method of a gRPC call.
GRPC: Final = "GRPC"
#: The last part of a gRPC method's path says whether it reads, unless it joins two verbs as in GetOrCreate.
_GRPC_READING: Final = re.compile(
    r".*/(?!\w*(?:And|Or)[A-Z])(?:Batch)?(?:Get|List|Range|Read|Search|Find|Lookup|Fetch|Describe|Watch)(?:[A-Z]\w*)?"
)
#: These statuses ask for the same request at another address (RFC 9110, 15.4.8 and 15.4.9).
REPEATING: Final = (307, 308)
LOGIN: Final = re.compile(r"log[-_]?[io]n|sign[-_]?in|\b(?:sso|o?auth2?|authorize|sessions?|token)\b", re.IGNORECASE)
#: What may differ between the attempts of one operation: times, counters and random ids.
_VARYING: Final = re.compile(rb"(?<![\w-])(?:[A-Za-z_-]*+\d[\w-]*+|[a-f]{8,}\b)")
#: So much of a body is kept until its block ends.
MAX_BODY_BYTES: Final = 1 << 14


@dataclass(slots=True, eq=False)
class Attempt:
    """One HTTP request or gRPC call, or one `request` event of another client. Unanswered until stated otherwise."""

    method: str
    path: str
    #: The number of blocks around it.
    depth: int = 1
    #: The refs of those blocks that occur in it.
    refs: set[str] = field(default_factory=set)
    status: int | None = None
    #: Certainly no byte was sent.
    unsent: bool = False
    #: The script or the client reported a failure, whatever the status.
    failed: bool = False
    is_http: bool = True
    #: A `request` event has been matched with it.
    reported: bool = False
    #: The socket address of the server, if it is known.
    peer: tuple[str, int] | None = None

    #: As its client has stated it, if it does.
    stated: CallOutcome | None = None

    #: These tell operations on one path apart. They may hold credentials, and are never recorded.
    query: str = field(default="", repr=False)
    body: bytes = field(default=b"", repr=False)
    location: str = field(default="", repr=False)
    #: The attempt whose 307 or 308 led to this one.
    previous_hop: "Attempt | None" = None
    #: It stands for whatever the client named by `path` has done.
    is_unobserved: bool = False
    #: The script called `failure()` on its response.
    is_rejected: bool = False
    #: A gRPC call that is still running, or that the script has left before its status.
    is_open: bool = False
    #: The body of a response that our client reads as it arrives.
    stream: Any = field(default=None, repr=False)

    def note_cut(self) -> None:
        """The response broke off. A streaming server sends its status before it does the work, but 201 means done."""
        self.failed |= self.is_2xx and self.status != 201

    @property
    def code(self) -> str | None:
        """The code of a TCP or WebSocket server's error."""
        return None if self.stated is None or self.stated.code is None else str(self.stated.code)

    @property
    def writes(self) -> bool:
        if self.stated is not None:
            return not self.stated.only_reads and (self.stated.delivery is not Delivery.ONE_WAY or bool(self.refs))
        if self.method == GRPC:
            return not _GRPC_READING.fullmatch(self.path)
        is_query = 0 < len(self.body) < MAX_BODY_BYTES and graphql.only_reads(self.path, self.body)
        return self.method not in READING and not is_query

    @property
    def _operation(self) -> bytes:
        return _VARYING.sub(b"", self.query.encode(errors="replace") + b" " + self.body)

    @property
    def _destination(self) -> str:
        """The path that a redirect leads to, as it may be recorded."""
        try:
            path = urlsplit(urljoin(self.path, self.location.strip())).path if self.location else ""
        except ValueError:
            return ""
        return _storable(re.split(r"[;,\s]", path)[0])

    def is_continued_by(self, method: str, path: str) -> bool:
        """Return whether a request repeats this one, as its response demanded."""
        if self.status not in REPEATING or not self.location or method != self.method:
            return False
        try:
            target = urlsplit(urljoin(self.path, self.location.strip())).path
        except ValueError:
            return False
        return unquote(target, "latin-1").rstrip("/") == unquote(path, "latin-1").rstrip("/")

    @property
    def is_2xx(self) -> bool:
        return self.status is not None and (200 <= self.status < 300 or self.status == GRPC_OK)

    @property
    def has_result(self) -> bool:
        """Whether the server reported success, whatever the script made of it."""
        return self.is_2xx or (self.stated is not None and self.stated.answer is Answer.REPLY)

    @property
    def is_redirect(self) -> bool:
        return self.status is not None and 300 <= self.status < 400

    def result(self) -> str:
        return self.stored().result()

    def stored(self) -> StoredAttempt:
        """Return the part that is recorded, without secrets."""
        answer = None if self.is_http else Answer.REPLY
        if self.is_unobserved or self.unsent:
            delivery, answer = None if self.is_unobserved else Delivery.NOT_SENT, None
        elif self.stated is not None:
            delivery, answer = self.stated.delivery, self.stated.answer
        else:
            delivery = Delivery.UNANSWERED if self.is_http and self.status is None else Delivery.ANSWERED
        hop = self.previous_hop
        return StoredAttempt(
            self.method,
            _storable(self.path),
            delivery,
            self.status,
            answer,
            self.code and _storable(self.code),
            self.failed,
            self.is_rejected,
            self._destination if self.is_redirect and self.status not in REPEATING else "",
            (*hop.stored().hops, hop.status or 0) if hop else (),
        )


def _storable(text: str) -> str:
    return redact(text)[:MAX_PATH_LENGTH].encode("utf-8", "backslashreplace").decode()


class Statuses(NamedTuple):
    """What statuses mean for one ledger."""

    acknowledged: Collection[int]
    refused: Collection[int]
    is_asynchronous: bool
    #: The same for the error codes of TCP and WebSocket servers, as text.
    acknowledged_codes: Collection[str] = ()
    refused_codes: Collection[str] = ()

    def acknowledges(self, attempt: Attempt) -> bool:
        if attempt.code in self.acknowledged_codes:
            return True
        if attempt.failed or self.refuses(attempt):
            return False
        if not attempt.is_http or attempt.status in self.acknowledged:
            return True
        return attempt.is_2xx and (attempt.status != 202 or self.is_asynchronous)

    def refuses(self, attempt: Attempt) -> bool:
        return attempt.unsent or self.is_refusal(attempt)

    def is_refusal(self, attempt: Attempt) -> bool:
        """Whether the server's answer means that it has done nothing."""
        if attempt.stated is None or attempt.code in self.acknowledged_codes:
            return attempt.status in self.refused
        return attempt.stated.answer is Answer.REFUSAL or attempt.code in self.refused_codes


def join_hops(attempts: Sequence[Attempt]) -> list[Attempt]:
    """Make each chain of 307 and 308 one attempt, with the path of its first hop and the result of its last."""
    continued = {one.previous_hop for one in attempts}
    joined = []
    for last in (one for one in attempts if one not in continued):
        first = last
        while first.previous_hop:
            first = first.previous_hop
        if first is last:
            joined.append(last)
        else:  # some frameworks send a 307 to their login page, whose 200 stores nothing
            failed = last.failed or bool(LOGIN.search(last.path) and not LOGIN.search(first.path))
            joined.append(replace(last, path=first.path, query=first.query, refs=first.refs | last.refs, failed=failed))
    return joined


def writing_attempts(attempts: Sequence[Attempt], ref: str) -> list[Attempt]:
    """Leaves out reads, the requests for other refs, and what precedes the first use of `ref`, such as a login.

    An earlier gRPC call stays: it may be the write, and the call with the ref a read that is not named like one.
    """
    writing = [one for one in attempts if one.writes and (ref in one.refs or not one.refs)]
    first = next((place for place, one in enumerate(writing) if ref in one.refs), 0)
    return [one for one in writing[:first] if one.method == GRPC] + writing[first:]


def outcome(writing: Sequence[Attempt], statuses: Statuses) -> str:
    """Requests to one path are retries, of which one must succeed. Each path is a step, and all steps must succeed.

    Which step stores the write is unknown: it is the second of cart and checkout, but the first of order and audit log.
    """
    if not writing:
        return INFO
    if all(map(statuses.refuses, writing)):
        return FAIL
    steps: dict[tuple[str, str, bool], bool] = {}
    for attempt in writing:
        step = attempt.method, attempt.path.rstrip("/"), bool(attempt.refs)
        # Without a ref, two requests to one path may be different operations (GraphQL), so the last one decides.
        steps[step] = statuses.acknowledges(attempt) or (bool(attempt.refs) and steps.get(step, False))
    return OK if all(steps.values()) else INFO


def is_ambiguous(writing: Sequence[Attempt], statuses: Statuses) -> bool:
    """Return whether a step failed in one form and succeeded in another, so that its requests may be no retries."""
    if all(map(statuses.acknowledges, writing)):
        return False
    succeeded = {(one.method, one.path.rstrip("/"), one._operation) for one in writing if statuses.acknowledges(one)}
    for failed in (one for one in writing if not statuses.acknowledges(one) and not one.unsent):
        step = failed.method, failed.path.rstrip("/")
        # Only a prefix is compared, because the body of a request that was cut off is incomplete.
        if not any(other[:2] == step and other[2].startswith(failed._operation) for other in succeeded):
            return True
    return False


def times_sent(writing: Sequence[Attempt]) -> int:
    """The attempts of the step that had the most."""
    counts: dict[tuple[str, str], int] = {}
    for attempt in writing:
        counts[attempt.method, attempt.path] = counts.get((attempt.method, attempt.path), 0) + 1
    return max(counts.values(), default=1)
