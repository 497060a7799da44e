"""What happened in one block of a ledger: its attempts, and how it ended.

A trace is stored as one string of JSON, and unpacked on demand: the judge holds a million of them and looks at few.
"""

import json
from collections.abc import Sequence
from enum import IntEnum
from itertools import groupby
from operator import attrgetter
from typing import Any, Final, NamedTuple

from swarmproof.core.message import Message
from swarmproof.core.network.grpc_codes import Code
from swarmproof.records.histories.attempts import READING, Delivery, ServerAnswer
from swarmproof.records.storage.streams import HistoryError

#: The status of a gRPC call if the server sent OK. Other codes follow that, clear of HTTP's statuses.
GRPC_OK: Final = 1000
NOT_FOUND: Final = frozenset({404, 410, GRPC_OK + Code.NOT_FOUND})
#: A retry loop must not make a record arbitrarily long. The last attempts are kept.
MAX_ATTEMPTS: Final = 20
MAX_PATH_LENGTH: Final = 200
_MAX_SHOWN_ATTEMPTS: Final = 6
_MAX_SHOWN_PATH: Final = 80
#: No description of an earlier release begins like this.
PACKED_PREFIX: Final = "[["

#: The index is stored, so only append to these.
_DELIVERIES: Final = (
    None,
    Delivery.ANSWERED,
    Delivery.UNANSWERED,
    Delivery.NOT_SENT,
    Delivery.ONE_WAY,
    Delivery.CUT,
    Delivery.UNSEEN,
)
_ANSWERED: Final = str(_DELIVERIES.index(Delivery.ANSWERED))
_ANSWERS: Final = (None, ServerAnswer.REPLY, ServerAnswer.REFUSAL, ServerAnswer.ERROR, ServerAnswer.VIOLATION)
_WITHOUT_ANSWER: Final = {
    None: "not observed",
    Delivery.NOT_SENT: "not sent",
    Delivery.ONE_WAY: "sent without a reply",
}
_encode: Final = json.JSONEncoder(separators=(",", ":"), check_circular=False).encode
_quoted: Final = json.encoder.encode_basestring_ascii
_STEP: Final = attrgetter("method", "path")


def status_name(status: int) -> str:
    return Code(status - GRPC_OK).name if status >= GRPC_OK else str(status)


class StoredAttempt(NamedTuple):
    """The part of an attempt that is stored. Its texts must be redacted."""

    method: str
    path: str
    #: What the connection did; None if the client, which `path` names, cannot be observed.
    delivery: Delivery | None
    #: What the server said: a status of HTTP or gRPC, or the answer and error code of another protocol.
    status: int | None = None
    answer: ServerAnswer | None = None
    code: str | None = None
    #: The client or the script reported a failure, whatever the server said.
    failed: bool = False
    #: The script called `failure()` on the response.
    is_rejected: bool = False
    #: The path that it was redirected to.
    location: str = ""
    #: The statuses 307 and 308 that led to the response.
    hops: Sequence[int] = ()
    #: The words at the end of `location` are in the request's body, as with a page that is named after a title.
    names_location: bool = False

    @property
    def is_success(self) -> bool:
        """Whether it got a 2xx or gRPC's OK, and nobody reported a failure."""
        return self.status is not None and (200 <= self.status < 300 or self.status == GRPC_OK) and not self.failed

    @property
    def is_redirect(self) -> bool:
        return self.status is not None and 300 <= self.status < 400

    @property
    def name(self) -> str:
        """Such as `POST /orders`."""
        return f"{self.method} {self.path}".strip()[:_MAX_SHOWN_PATH]

    def result(self) -> str:
        """Such as `201`, `302 to /orders/7` or `no response`."""
        if self.status is not None:
            text = status_name(self.status)
            if self.failed and self.status < 400:
                text += " (failed)"
            elif self.location:
                text += f" to {self.location[:_MAX_SHOWN_PATH]}"
        elif self.failed and self.delivery is Delivery.UNSEEN:
            text = "failed"
        elif self.answer is None:
            text = _WITHOUT_ANSWER.get(self.delivery, "no response")
        elif self.answer is ServerAnswer.REPLY:
            text = "failed" if self.failed else "ok"
        else:
            text = f"{self.answer.name.lower()} {self.code or ''}".strip()
        return " -> ".join([*map(str, self.hops), text])


class Ending(IntEnum):
    COMPLETED = 0
    RAISED = 1
    #: Its user was stopped, usually by the end of the load.
    STOPPED = 2


class BlockTrace(NamedTuple):
    """`str` gives the text for messages, such as `POST /orders -> 504, 201`."""

    #: Those that may have written or, if there were none, all.
    attempts: Sequence[StoredAttempt] = ()
    ending: Ending = Ending.COMPLETED
    #: The class of the exception that ended it.
    exception: str = ""
    #: The script has declared the write acknowledged.
    by_script: bool = False
    #: The number of earlier attempts that were not stored.
    omitted: int = 0
    #: What an earlier release stored instead of the fields. It is only displayed.
    old_text: str = ""

    @property
    def last_tries(self) -> list[StoredAttempt]:
        """The last attempt of each step. Successive attempts with one method and path are one step."""
        return [list(tries)[-1] for _, tries in groupby(self.attempts, _STEP)]

    @property
    def statuses(self) -> set[int | None]:
        return {attempt.status for attempt in self.attempts}

    @property
    def has_failure(self) -> bool:
        return any(
            attempt.delivery in (Delivery.UNANSWERED, Delivery.NOT_SENT)
            or (attempt.failed and attempt.delivery is not Delivery.ONE_WAY)
            or (attempt.status and not (attempt.is_success or attempt.is_redirect))
            for attempt in self.attempts
        )

    @property
    def has_only_reads(self) -> bool:
        """Whether it has attempts, and none has a method that could acknowledge the block."""
        return bool(self.attempts) and all(attempt.method in READING for attempt in self.attempts)

    def advice(self) -> Message:
        """Return the end of a message about an unclear outcome: the attempts, and how the script can make it clear."""
        remedy = "check the response in the block, and call ref.acknowledge(), ref.refuse() or ref.unknown()"
        if self.has_only_reads:
            remedy = f"{self.attempts[0].method} counts as a read; if it changes data, {remedy}"
        elif 202 in self.statuses:
            remedy = f'status 202 needs a deadline, such as within="30s"; otherwise {remedy}'
        return Message(f"a block ({str(self) or 'no request was seen in it'})", remedy)

    def __str__(self) -> str:
        shown = self.attempts[-_MAX_SHOWN_ATTEMPTS:]
        earlier = self.omitted + len(self.attempts) - len(shown)
        parts = [f"{earlier} earlier"] if earlier else []
        for name, tries in groupby(shown, attrgetter("name")):
            parts.append(f"{name} -> {', '.join(attempt.result() for attempt in tries)}")
        parts += [f"ended by {self.exception}"] if self.exception else []
        parts += ["acknowledged by the script"] if self.by_script else []
        return self.old_text or "; ".join(parts)

    def pack(self) -> str:
        """Return the stored form. It leaves out the later fields if all have their defaults, as most do."""
        rows = []  # joined here, because the encoder takes several times as long for a list as for a string
        for method, path, delivery, status, answer, *rest in self.attempts:
            more = f",{_ANSWERS.index(answer)},{_encode(rest)[1:-1]}" if answer or any(rest) else ""
            rows.append(f"[{_quoted(method)},{_quoted(path)},{_DELIVERIES.index(delivery)},{status or 'null'}{more}]")
        ending = f",{_encode(self[1:-1])[1:-1]}" if any(self[1:-1]) else ""
        return f"[[{','.join(rows)}]{ending}]"

    @classmethod
    def unpack(cls, packed: str) -> BlockTrace:
        """Errors: HistoryError."""
        try:
            rows, *rest = json.loads(packed)
            attempts = tuple(_unpack_attempt(*row) for row in rows)
            return cls(attempts, Ending(rest[0]), str(rest[1]), bool(rest[2]), int(rest[3])) if rest else cls(attempts)
        except (TypeError, ValueError, LookupError, RecursionError) as error:
            raise HistoryError(f"invalid ledger event: the attempts {packed[:100]!r} cannot be read") from error


def pack_reply(method: str, path: str, status: int) -> str:
    """Return the stored form of a complete block with one attempt, whose response nobody has failed."""
    return f"[[[{_quoted(method)},{_quoted(path)},{_ANSWERED},{status}]]]"


def _unpack_attempt(method: str, path: str, delivery: int, status: int, answer: int = 0, *rest: Any) -> StoredAttempt:
    attempt = StoredAttempt(method, path, _DELIVERIES[delivery], status, _ANSWERS[answer], *rest)
    if not (type(method) is type(path) is type(attempt.location) is str):
        raise TypeError("methods and paths must be strings")
    if status is not None:
        status_name(status)  # raises for what is no status
    return attempt._replace(hops=tuple(attempt.hops)) if rest else attempt
