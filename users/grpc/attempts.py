"""Reports each call, while a ledger's block or a listener wants it."""

import functools
import sys
from time import monotonic_ns

from swarmproof.core.network.grpc_codes import is_standard_read
from swarmproof.load.tracking.call_log import CallLog, current_log
from swarmproof.load.tracking.call_outcomes import GRPC, CallKind, CallOutcome, peer_of
from swarmproof.records.histories.attempts import Delivery, ServerAnswer
from swarmproof.users.grpc.failures import BadStatus, Cancelled, status_of
from swarmproof.users.grpc.rpc import Method, Rpc


@functools.lru_cache(maxsize=1024)
def only_reads(path: str) -> bool:
    """Return whether a method changes nothing: by its `idempotency_level`, or by its name."""
    try:
        pool = sys.modules["google.protobuf.descriptor_pool"].Default()
        options = pool.FindMethodByName(path.strip("/").replace("/", ".")).GetOptions()
    except KeyError:  # the stub was not made by protoc
        return is_standard_read(path)
    return bool(options.idempotency_level == options.NO_SIDE_EFFECTS) or is_standard_read(path)


class ObservedCall:
    """Only a status that the server has sent is an answer: the client's own UNAVAILABLE may follow an applied write."""

    def __init__(self, log: CallLog, path: str) -> None:
        outcome = CallOutcome(CallKind.GRPC, GRPC, path, path, monotonic_ns(), only_reads=only_reads(path))
        outcome.delivery = Delivery.UNSEEN
        self._log, self._outcome = log, log.add(outcome)

    def on_request(self, message: bytes) -> None:
        self._log.add_part(self._outcome, message, is_body=True)

    def on_end(self, rpc: Rpc) -> None:
        outcome, failure = self._outcome, rpc.failure
        if failure is None or isinstance(failure, BadStatus):
            outcome.answer = ServerAnswer.REPLY if failure is None else ServerAnswer.ERROR
            outcome.code, outcome.peer = int(status_of(failure)[0]), peer_of(rpc.connection.sock)
            delivery = Delivery.ANSWERED
        elif not rpc.may_be_applied:
            delivery = Delivery.NOT_SENT
        else:
            delivery = Delivery.UNSEEN if type(failure) is Cancelled else Delivery.UNANSWERED
        self._log.end(outcome, delivery)


def observer_for(method: Method) -> ObservedCall | None:
    """Return the observer of a call that the current greenlet begins, if anybody wants the call."""
    log = current_log()
    return ObservedCall(log, method.path) if log and (log.in_block or not only_reads(method.path)) else None
