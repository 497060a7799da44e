"""Puts into words what the protocol check did not compare, and which `--ack` fits a refused reply."""

from collections.abc import Iterator
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.message import SERVER_LOG
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.measurements.latency import OK, LatencyStore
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
    """Say how many of the successful replies were compared with their requests, and how many were only received."""
    received = sum(latency.outcomes(name)[OK] for name in latency.evidence.replies.unmatched)
    matched = f"{grouped(answered - received)} replies matched their requests"
    if not received:
        return matched
    acknowledged = f"{plural(received, 'request')} {'was' if received == 1 else 'were'} acknowledged"
    return f"{matched}, and {acknowledged}" if answered > received else acknowledged


def describe_gaps(found: ReplyGaps) -> Iterator[str]:
    """Yield the lines for `not_checked`."""
    for kind, phrase in _PHRASES.items():
        for operation in sorted(found.operations(kind)):
            members = sorted(f"`{gap.member}`" for gap in found.gaps if (gap.operation, gap.kind) == (operation, kind))
            yield phrase.format(operation=operation, members=name_some(members))


def step_for_other_form(found: ReplyGaps) -> str:
    """Return the next step after replies in another form than the expected one; "" if there were none."""
    return next((step for ack, step in _STEPS.items() if ack in found.fitting_acks), "")
