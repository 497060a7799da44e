"""Turns the end of a request into its `CallOutcome`."""

from time import monotonic_ns
from typing import TYPE_CHECKING, Any

from swarmproof.load.recording.failures import CheckFailed, ServerError, ServerRefused
from swarmproof.protocols.calls.messages import as_bytes
from swarmproof.records.tracking.call_outcomes import Answer, CallOutcome, Delivery

if TYPE_CHECKING:
    from swarmproof.load.client import Client


def outcome_of(
    client: "Client", name: str, request: Any, sent_ns: int, failure: BaseException | None, *, reply: Any = None
) -> CallOutcome:
    """`reply` is None if none came, and `failure` if the request ended as it should."""
    delivery, answer, code, is_accepted = Delivery.ANSWERED, None, None, failure is None
    if not sent_ns:
        delivery = Delivery.NOT_SENT
    elif isinstance(failure, ServerError):
        answer = Answer.REFUSAL if failure.is_refusal else Answer.ERROR
        code, is_accepted = failure.code, failure.is_allowed
    elif isinstance(failure, ServerRefused):
        answer = Answer.REFUSAL if failure.busy else Answer.ERROR
    elif reply is not None:
        answer = Answer.REPLY
    elif isinstance(failure, CheckFailed):
        answer = Answer.VIOLATION
    else:
        delivery = Delivery.ONE_WAY if failure is None else Delivery.UNANSWERED
    return CallOutcome(
        client.request_type,
        name,
        sent_ns,
        monotonic_ns(),
        delivery,
        answer,
        code,
        is_accepted,
        as_bytes(request),
        client.connection.peer,
        only_reads=client.only_reads(request),
        lacks_setup=bool(client.connector.start_requests.missing),
    )
