"""The requests made in a `write()` block, and the outcome that follows from them."""

import re
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Any, Final, NamedTuple
from urllib.parse import unquote

from swarmproof.core.redaction.known import redact_path
from swarmproof.core.redaction.urls import without_tokens
from swarmproof.load.tracking.call_outcomes import GRPC, REPEATING, CallKind, CallOutcome, ScriptDecision
from swarmproof.records.histories.attempts import Delivery, ServerAnswer
from swarmproof.records.histories.block_traces import GRPC_OK, MAX_PATH_LENGTH, StoredAttempt
from swarmproof.records.histories.operations import FAIL, INFO, OK
from swarmproof.workloads.ledger.acknowledgement import is_acknowledgement

#: What may differ between the attempts of one operation: times, counters and random ids.
_VARYING: Final = re.compile(rb"(?<![\w-])(?:[A-Za-z_-]*+\d[\w-]*+|[a-f]{8,}\b)")
_WORD: Final = re.compile(r"[^\W_]+")


@dataclass(slots=True, eq=False, init=False)
class BlockAttempt:
    """An attempt in its blocks. A chain of 307 and 308 is one, with the path of its first hop and its last result."""

    call: CallOutcome
    #: The number of blocks around it.
    depth: int
    #: The refs of those blocks that occur in it.
    refs: set[str]
    #: A 307 or 308 has led to another page, whose 200 may be that of a login form.
    is_diverted: bool
    first: CallOutcome
    method: str

    def __init__(self, call: CallOutcome, depth: int = 1, refs: set[str] | None = None) -> None:
        self.call, self.method, self.depth = call, call.request_type, depth
        self.refs, self.is_diverted = set() if refs is None else refs, False
        while call.previous_hop:
            call = call.previous_hop
        self.first = call

    @property
    def path(self) -> str:
        return self.first.path

    @property
    def status(self) -> int | None:
        """The status of HTTP, or `GRPC_OK` plus that of gRPC."""
        call = self.call
        if call.code is None or call.kind is CallKind.MESSAGE:
            return None
        return int(call.code) + (GRPC_OK if call.kind is CallKind.GRPC else 0)

    @property
    def code(self) -> str | None:
        """The code of a TCP or WebSocket server's error."""
        return str(self.call.code) if self.call.kind is CallKind.MESSAGE and self.call.code is not None else None

    @property
    def unsent(self) -> bool:
        return self.call.delivery is Delivery.NOT_SENT

    @property
    def is_unobserved(self) -> bool:
        return self.call.kind is CallKind.UNSEEN

    @property
    def failed(self) -> bool:
        """Whether it acknowledges nothing, whatever its status."""
        call = self.call
        if call.decision is not None and call.has_failed_check:
            return True
        if call.answer is ServerAnswer.REPLY:  # a streaming server sends its status before the work, but 201 means done
            return call.code != 201 and call.is_cut
        return call.kind is CallKind.MESSAGE or self.is_2xx

    @property
    def writes(self) -> bool:
        return self.call.writes and (bool(self.refs) or self.call.delivery is not Delivery.ONE_WAY)

    @property
    def _operation(self) -> bytes:
        return _VARYING.sub(b"", self.first.query.encode(errors="replace") + b" " + self.call.request)

    @property
    def is_2xx(self) -> bool:
        return (status := self.status) is not None and (200 <= status < 300 or status == GRPC_OK)

    @property
    def has_result(self) -> bool:
        """Whether the server reported success, whatever the script made of it."""
        return self.call.answer is ServerAnswer.REPLY and self.call.kind is not CallKind.EVENT

    @property
    def is_redirect(self) -> bool:
        return self.call.answer is ServerAnswer.REDIRECT

    def stored(self, destinations: Collection[str] = ()) -> StoredAttempt:
        """Return the part that is recorded, without secrets. `destinations` are the paths of its block's redirects."""
        call, status, code = self.call, self.status, self.code
        hops: list[Any] = []
        hop = call.previous_hop
        while hop:
            hops, hop = [hop.code, *hops], hop.previous_hop
        location = call.destination if self.is_redirect and status not in REPEATING else ""
        location = call.path if self.is_diverted else location
        delivery = call.delivery
        if call.kind is CallKind.EVENT and delivery is Delivery.UNANSWERED:
            delivery = Delivery.UNSEEN  # a failed event does not say whether the server answered
        return StoredAttempt(
            self.method,
            storable(without_tokens(self.path) if self.path in destinations else self.path),
            None if self.is_unobserved else delivery,
            status,
            call.answer if status is None else None,
            code and storable(code),
            self.failed,
            call.decision is ScriptDecision.REJECTED,
            location and storable(without_tokens(re.split(r"[;,\s]", location)[0])),
            tuple(hops),
            bool(location) and set() < _words(_last_segment(location)) <= _words(call.request.decode(errors="replace")),
        )


def _words(text: str) -> set[str]:
    return set(_WORD.findall(unquote(text).lower()))


def storable(text: str) -> str:
    """Return a path or code as it is recorded: without secrets, and of bounded length."""
    text = redact_path(text)[:MAX_PATH_LENGTH]
    return text if text.isascii() else text.encode("utf-8", "backslashreplace").decode()


class Statuses(NamedTuple):
    """What statuses mean for one ledger."""

    acknowledged: Collection[int]
    refused: Collection[int]
    is_asynchronous: bool
    #: The same for the error codes of TCP and WebSocket servers, as text.
    acknowledged_codes: Collection[str] = ()
    refused_codes: Collection[str] = ()

    def acknowledges(self, attempt: BlockAttempt) -> bool:
        if self.acknowledged_codes and attempt.code in self.acknowledged_codes:
            return True
        if attempt.failed or (self.refused and attempt.status in self.refused):
            return False
        if attempt.call.answer is ServerAnswer.REPLY and is_acknowledgement(
            attempt.call.code, trusts_202=self.is_asynchronous
        ):
            return True
        return attempt.status in self.acknowledged

    def refuses(self, attempt: BlockAttempt) -> bool:
        return attempt.unsent or self.is_refusal(attempt)

    def is_refusal(self, attempt: BlockAttempt) -> bool:
        """Whether the server's answer means that it has done nothing."""
        if attempt.call.kind is not CallKind.MESSAGE or attempt.code in self.acknowledged_codes:
            return attempt.status in self.refused
        return attempt.call.answer is ServerAnswer.REFUSAL or attempt.code in self.refused_codes


def join_hops(attempts: list[BlockAttempt], *, has_id: bool = False) -> list[BlockAttempt]:
    """Keep the last attempt of each chain of 307 and 308. `has_id`: the script has found an id in a response.

    Some frameworks send a 307 to their login page, whose 200 stores nothing. A resource that has moved keeps the end of
    its path, or shows by another status or an id that it was written.
    """
    chains: dict[CallOutcome, BlockAttempt] = {}
    for attempt in attempts:
        if earlier := chains.pop(attempt.first, None):
            attempt.refs |= earlier.refs
            is_elsewhere = _last_segment(attempt.call.path) != _last_segment(attempt.path)
            attempt.is_diverted = is_elsewhere and attempt.status == 200 and not has_id
        chains[attempt.first] = attempt
    return list(chains.values())


def _last_segment(path: str) -> str:
    return unquote(path).rstrip("/").rpartition("/")[2].lower()


def writing_attempts(attempts: Sequence[BlockAttempt], ref: str) -> list[BlockAttempt]:
    """Leaves out reads, the requests for other refs, and what precedes the first use of `ref`, such as a login.

    An earlier gRPC call stays: it may be the write, and the call with the ref a read that is not named like one.
    """
    writing = [one for one in attempts if one.writes and (ref in one.refs or not one.refs)]
    first = next((place for place, one in enumerate(writing) if ref in one.refs), 0)
    return [one for one in writing[:first] if one.method == GRPC] + writing[first:]


def outcome(writing: Sequence[BlockAttempt], statuses: Statuses) -> str:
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


def is_ambiguous(writing: Sequence[BlockAttempt], statuses: Statuses) -> bool:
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


def times_sent(writing: Sequence[BlockAttempt]) -> int:
    """The attempts of the step that had the most."""
    return max(Counter((attempt.method, attempt.path) for attempt in writing).values()) if len(writing) > 1 else 1
