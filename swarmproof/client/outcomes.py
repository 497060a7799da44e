"""Turns the end of a request into its `CallOutcome`."""

from time import monotonic_ns
from typing import Any, ClassVar, Protocol

from swarmproof.client.connections.base import BaseConnection
from swarmproof.client.connections.connector import Connector
from swarmproof.client.recording.failures import CheckFailed, ServerError, ServerRefused
from swarmproof.load.tracking.call_outcomes import CallKind, CallOutcome, ScriptDecision
from swarmproof.protocols.calls.messages import as_bytes
from swarmproof.records.histories.attempts import Delivery, ServerAnswer


class _Sender(Protocol):
    """What an outcome tells of its `Client`."""

    request_type: ClassVar[str]
    connection: BaseConnection
    connector: Connector

    def only_reads(self, request: Any) -> bool: ...


def outcome_of(
    client: _Sender, name: str, request: Any, sent_ns: int, failure: BaseException | None, *, reply: Any = None
) -> CallOutcome:
    """`reply` is None if none came, and `failure` if the request ended as it should."""
    delivery, answer, code, decision = Delivery.ANSWERED, None, None, None
    if not sent_ns:
        delivery = Delivery.NOT_SENT
    elif isinstance(failure, ServerError):
        answer = ServerAnswer.REFUSAL if failure.is_refusal else ServerAnswer.ERROR
        code, decision = failure.code, ScriptDecision.ACCEPTED if failure.is_allowed else None
    elif isinstance(failure, ServerRefused):
        answer = ServerAnswer.REFUSAL if failure.busy else ServerAnswer.ERROR
    elif reply is not None:
        answer, decision = ServerAnswer.REPLY, None if failure is None else ScriptDecision.FAILED
    elif isinstance(failure, CheckFailed):
        answer = ServerAnswer.VIOLATION
    else:
        delivery = Delivery.ONE_WAY if failure is None else Delivery.UNANSWERED
    return CallOutcome(
        CallKind.MESSAGE,
        client.request_type.upper(),
        name,
        name,
        sent_ns,
        request=as_bytes(request),
        ended_ns=monotonic_ns(),
        delivery=delivery,
        peer=client.connection.peer,
        answer=answer,
        code=code,
        decision=decision,
        only_reads=client.only_reads(request),
        lacks_setup=bool(client.connector.start_requests.missing),
    )
