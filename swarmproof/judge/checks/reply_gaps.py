"""Puts into words what the protocol check did not compare, and which `--ack` fits a refused reply."""

from collections.abc import Iterator
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.message import SERVER_LOG
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.measurements.latency import OK, LatencyStore
from swarmproof.records.measurements.roles import Role, is_http
from swarmproof.records.service.reply_gaps import GapKind, ReplyGaps

_PHRASES: Final = {
    GapKind.BARE: "the ids and payloads of replies to {operation}: a bare ACK has neither",
    GapKind.ANY: "the ids and payloads of replies to {operation}: --ack any compares neither",
    GapKind.ABSENT: "the {members} of {operation}: replies did not repeat it",
    GapKind.MEMBER: "{members} in replies to {operation}: at least one request had no expect= or check for that",
}
#: The most specific comes first.
_STEPS: Final = {
    "framed": "the device sent a framed acknowledgement; if it is meant to, use --ack framed",
    "raw": "the device sent a bare ACK; if it is meant to, use --ack raw",
    "any": f"look up the reply in {SERVER_LOG}; if the device is meant to send it, use --ack any, which checks nothing",
}


def describe_replies(answered: int, latency: LatencyStore) -> str:
    """Say how many of the successful replies were compared with their requests, and how many were only received.

    An HTTP response need not repeat anything of its request.
    """
    evidence = latency.evidence
    received = sum(latency.outcomes(name)[OK] for name in evidence.replies.unmatched)
    ours = {name for name in latency.rows_in(Role.REQUEST) if is_http(name)} - evidence.heard - evidence.one_way
    http = min(sum(latency.outcomes(name)[OK] for name in ours), answered - received)
    matched = answered - received - http
    parts = (
        (matched, f"{grouped(matched)} replies matched their requests"),
        (http, f"{plural(http, 'HTTP request')} succeeded"),
        (received, f"{plural(received, 'request')} {'was' if received == 1 else 'were'} acknowledged"),
    )
    return ", and ".join(text for count, text in parts if count > 0)


def describe_gaps(found: ReplyGaps) -> Iterator[str]:
    """Yield the lines for `not_checked`."""
    for kind, phrase in _PHRASES.items():
        for operation in sorted(found.operations(kind)):
            members = sorted(f"`{gap.member}`" for gap in found.gaps if (gap.operation, gap.kind) == (operation, kind))
            yield phrase.format(operation=operation, members=name_some(members))


def step_for_other_form(found: ReplyGaps) -> str:
    """Return the next step after replies in another form than the expected one; "" if there were none."""
    return next((step for ack, step in _STEPS.items() if ack in found.fitting_acks), "")
