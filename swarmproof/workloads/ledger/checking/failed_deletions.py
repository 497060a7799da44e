"""Keeps a deletion that may have failed because its entry was lost from excusing that loss."""

from collections.abc import Iterator
from http import HTTPStatus
from typing import Final

import numpy as np

from swarmproof.core.message import Message
from swarmproof.core.network.grpc_codes import Code
from swarmproof.judge.checker import Asked
from swarmproof.judge.foreign.events import LARGEST
from swarmproof.records.histories.attempts import Delivery
from swarmproof.records.histories.block_traces import GRPC_OK, NOT_FOUND, BlockTrace, Ending, StoredAttempt
from swarmproof.records.histories.ledgers import CHANGE, DELETE, WRITE
from swarmproof.workloads.ledger.checking.audit import Audit
from swarmproof.workloads.ledger.checking.discrepancies import Cause, Uncertainty
from swarmproof.workloads.ledger.checking.evidence import entries
from swarmproof.workloads.ledger.checking.indeterminate import IN_FLIGHT_NS
from swarmproof.workloads.ledger.history import Step

#: These say that the wait for the result has ended, and nothing about the entry.
_TIMEOUTS: Final = frozenset({HTTPStatus.GATEWAY_TIMEOUT, GRPC_OK + Code.DEADLINE_EXCEEDED})
_UNAVAILABLE: Final = frozenset({HTTPStatus.BAD_GATEWAY, HTTPStatus.SERVICE_UNAVAILABLE, GRPC_OK + Code.UNAVAILABLE})


def failed_deletions(audit: Audit) -> Iterator[Uncertainty]:
    """Doubt that absent entries had survived, if all their deletions failed without being cut off."""
    if audit.leader or audit.tally is None or audit.ledger.read is None:
        return
    known, counted = audit.entries, audit.tally
    is_open = known.having(known.deletions()) & ~known.having(known.acknowledged(DELETE))
    is_open &= known.having(known.acknowledged(WRITE) | known.acknowledged(CHANGE))
    in_flight_ns, failed = _in_flight_ns(audit), list[Step]()
    for entry in map(known.__getitem__, np.flatnonzero(is_open).tolist()):
        exists = audit.ledger.read.counts[entry.key] if entry.row is None else counted.copies[entry.row]
        steps = entry.deletions()
        if not exists and all(_has_failed(step) and not _may_be_cut(step, audit.asked, in_flight_ns) for step in steps):
            failed.append(steps[0])
    if failed:
        text = f"{entries(len(failed), 'absent ')} may have been lost before a failed deletion ({failed[0].trace})"
        remedy = "in `with ledger.delete(...) as ref:`, call ref.refuse() if the error means that nothing was deleted"
        if audit.ledger.resource:
            remedy = "see in the application's log why it failed; the DELETE of a missing object should get 404 or 410"
        yield Uncertainty(Cause.FAILED_DELETION, Message(text.removesuffix(" ()"), remedy))


def _in_flight_ns(audit: Audit) -> int:
    """The end of an indeterminate deletion is not known, so it may have taken as long as any outside faults."""
    known = audit.entries
    is_usual = known.acknowledged(DELETE)
    for fault in audit.asked.faults:
        is_usual &= (known.return_ns < fault.requested_ns) | (known.call_ns > (fault.healed_ns or LARGEST))
    return int((known.return_ns[is_usual] - known.call_ns[is_usual]).max(initial=IN_FLIGHT_NS))


def _has_failed(step: Step) -> bool:
    """The block of a killed process has no source."""
    trace = step.trace
    is_stopped = trace.ending is Ending.STOPPED
    if is_stopped and trace.attempts and trace.attempts[-1].delivery is not Delivery.ANSWERED:
        trace = trace._replace(attempts=trace.attempts[:-1])
    if BlockTrace(trace.last_tries).has_failure:
        return True
    if is_stopped or not step.source or trace.old_text:
        return False
    is_confirmed = HTTPStatus.NO_CONTENT in trace.statuses  # unlike a 200, it cannot wrap an error
    return not is_confirmed and (trace.ending is Ending.RAISED or not trace.attempts)


def _may_be_cut(step: Step, asked: Asked, in_flight_ns: int) -> bool:
    """Return whether it may have taken effect, and failed only because its reply was lost or replaced."""
    trace, end_ns = step.trace, step.call_ns + in_flight_ns
    # A deletion that found nothing is indeterminate only if it may have been sent twice.
    if trace.statuses & (_TIMEOUTS | NOT_FOUND):
        return True
    if any(fault.status in trace.statuses and fault.overlaps(step.call_ns, end_ns) for fault in asked.injected):
        return True
    if trace.attempts and all(map(_is_turned_away, trace.attempts)):
        return False
    lacks_reply = any(
        attempt.delivery in (Delivery.UNANSWERED, Delivery.CUT) or attempt.status in _UNAVAILABLE
        for attempt in trace.attempts
    )
    # A crash cuts off requests when it begins. A later error may come from a successor that lacks the entry.
    return any(
        lacks_reply or not asked.traits_of(fault).is_crash or step.call_ns <= fault.effect_ns + IN_FLIGHT_NS
        for fault in asked.faults
        if fault.requested_ns <= end_ns and step.call_ns <= (fault.healed_ns or LARGEST)
    )


def _is_turned_away(attempt: StoredAttempt) -> bool:
    return attempt.delivery is Delivery.NOT_SENT or 400 <= (attempt.status or 0) < 500
