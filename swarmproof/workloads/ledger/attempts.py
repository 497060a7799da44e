"""The requests made in a `write()` block, and the outcome that follows from them."""

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from typing import Final, NamedTuple

from swarmproof.records.operations import FAIL, INFO, OK
from swarmproof.redaction import redact

_READING: Final = frozenset({"GET", "HEAD", "OPTIONS", "TRACE", "QUERY", "PROPFIND", "SELECT"})
_SUCCESS: Final = re.compile(r"(?:->|,) 2\d\d(?:[,;]|$)")
_MAX_SHOWN_PATH: Final = 80
_MAX_SHOWN_ATTEMPTS: Final = 6


@dataclass(slots=True, eq=False)
class Attempt:
    """One HTTP request on the wire, or one `request` event of another client. Unanswered until stated otherwise."""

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

    @property
    def writes(self) -> bool:
        return self.method not in _READING

    @property
    def is_2xx(self) -> bool:
        return self.status is not None and 200 <= self.status < 300

    @property
    def is_redirect(self) -> bool:
        return self.status is not None and 300 <= self.status < 400

    def result(self) -> str:
        if self.unsent:
            return "not sent"
        if self.status is not None:
            return f"{self.status} (failed)" if self.failed and self.status < 400 else str(self.status)
        if self.is_http:
            return "no response"
        return "failed" if self.failed else "ok"


class Statuses(NamedTuple):
    """What HTTP statuses mean for one ledger."""

    acknowledged: Collection[int]
    refused: Collection[int]
    is_asynchronous: bool

    def acknowledges(self, attempt: Attempt) -> bool:
        if attempt.failed or self.refuses(attempt):
            return False
        if not attempt.is_http or attempt.status in self.acknowledged:
            return True
        return attempt.is_2xx and (attempt.status != 202 or self.is_asynchronous)

    def refuses(self, attempt: Attempt) -> bool:
        return attempt.unsent or attempt.status in self.refused


def writing_attempts(attempts: Sequence[Attempt], ref: str) -> list[Attempt]:
    """Leaves out reads, the requests for other refs, and what precedes the first use of `ref`, such as a login."""
    writing = [one for one in attempts if one.writes and (ref in one.refs or not one.refs)]
    return writing[next((place for place, one in enumerate(writing) if ref in one.refs), 0) :]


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


def times_sent(writing: Sequence[Attempt]) -> int:
    """The attempts of the step that had the most."""
    counts: dict[tuple[str, str], int] = {}
    for attempt in writing:
        counts[attempt.method, attempt.path] = counts.get((attempt.method, attempt.path), 0) + 1
    return max(counts.values(), default=1)


def describe(attempts: Sequence[Attempt]) -> str:
    """Such as `POST /orders -> 504, 201`."""
    steps = groupby(attempts[-_MAX_SHOWN_ATTEMPTS:], lambda one: f"{one.method} {one.path}".strip())
    parts = [f"{redact(step)[:_MAX_SHOWN_PATH]} -> {', '.join(one.result() for one in same)}" for step, same in steps]
    if len(attempts) > _MAX_SHOWN_ATTEMPTS:
        parts.insert(0, f"{len(attempts) - _MAX_SHOWN_ATTEMPTS} earlier")
    return "; ".join(parts)


def had_success(description: str) -> bool:
    """Whether a text of `describe` has a 2xx that the script did not fail."""
    return _SUCCESS.search(description) is not None
