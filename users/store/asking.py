"""What a store does with more than single keys, asked of it and written down as events: transactions, queues, sets, ...

What may be repeated is as for keys: what surely was not done, and reads. In the tables "queue send" is one request.
"""

from collections.abc import Callable
from functools import partial
from time import monotonic_ns
from typing import Any, Final, NamedTuple, TypedDict, Unpack

from swarmproof.client.recording.failures import ConnectFailed, ServerRefused
from swarmproof.client.recording.requests import Recording
from swarmproof.client.request import REFUSED, RequestLife
from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.kv import GET, NOT_LEADER, PUT, UNKNOWN, KvReply
from swarmproof.protocols.kv import OK as ANSWERED
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.operations import FAIL, INFO, OK
from swarmproof.records.measurements.request_names import NOT_DONE_SUFFIX
from swarmproof.targets.stores.answering import Question
from swarmproof.targets.stores.store import Store
from swarmproof.users.kv.client import NO_LEADER, OUTCOME_UNKNOWN, Attempts, KvClient, OutcomeUnknown
from swarmproof.users.kv.cluster import Node

#: What a table adds to the name of a request that the store answered with "not now" (`NotDone`).
NOT_DONE: Final = NOT_DONE_SUFFIX


class StoreAnswer(NamedTuple):
    """The store's answer to an operation. `done` is False if the store did nothing and its method raised `NotDone`."""

    value: Any
    done: bool = True


class _Arguments(NamedTuple):
    """What an example knows of a request. The search for credentials takes the key for the name of the value."""

    key: str | None
    value: Any


class Where(TypedDict, total=False):
    """Where something is read, if not at the leader.

    `anywhere`: at any node. `node`: there and nowhere else, once. `final`: at the end of a run, when all is healed.
    `traceless`: it stands in no record and in no table. `is_down`: that node is known to answer nothing, so it is not
    asked, and the record says that there was no answer.
    """

    anywhere: bool
    node: Node
    final: bool
    traceless: bool
    is_down: bool


class AskingClient(KvClient):
    """A client that records operations other than those on keys. Each returns a `StoreAnswer`, or None on failure."""

    #: Whether the node said no to what was asked of it alone.
    was_refused = False
    _recordings: dict[str, Recording]

    def ask(
        self,
        model: str,
        what: str,
        key: str | None,
        value: Any,
        call: Callable[[Store], Any],
        *,
        reads: bool = False,
        **where: Unpack[Where],
    ) -> StoreAnswer | None:
        """Run `call(store)` on one connection, and record it as the operation `what` of the workload `model`.

        `key` and `value` are the operation's arguments in the history, as plain data. The result of `call` is recorded
        and returned as `StoreAnswer.value`; None is returned after a failure. Set `reads` if the call changes nothing
        and may be retried.
        """
        node, question = where.get("node"), Question(call, reads=reads)
        if node is not None and (where.get("traceless") or where.get("final")):
            return self._ask_outside_load(question, node, (model, what, key, value), where)
        life = RequestLife(self, self.pace, self._recording_of(model))
        if (intended_ns := life.begin(what)) == REFUSED:
            return None
        log, sent = recorder.events, _Arguments(key, value)
        identity = self._call.return_ns = 0
        attempts = Attempts(node is not None or where.get("anywhere", False))
        attempts.read_as = (life.recording, what) if reads else None
        try:
            if log is not None:
                number, is_final = node.id if node is not None else None, where.get("final", False)
                identity = log.invoke(self._number, model, what, key, value, node=number, final=is_final)
            if node is not None:
                reply = self._ask_once(question, node, attempts)
            else:
                ask = partial(self._ask_at, question.ask)
                reply = self._try(GET if reads else PUT, ask, attempts, intended_ns)
        except BaseException as error:  # stopped: without an answer the event stays open, which is `info`
            if question.is_answered and self._call.return_ns and log is not None and log is recorder.events:
                _complete(log, identity, question, attempts, self._call.return_ns)
            self._record_interruption(life, what, intended_ns, attempts, error, sent=sent)
            raise
        answered = reply is not None and attempts.failure is None
        call_ns, return_ns = attempts.first_call_ns, self._call.return_ns if answered else monotonic_ns()
        if log is not None and log is recorder.events:
            _complete(log, identity, question, attempts, return_ns if answered else None)
        if answered:
            name = what if question.not_done is None else f"{what} {NOT_DONE}"
            life.succeeded(name, intended_ns, call_ns or intended_ns, return_ns, 0, question.answer, sent, None)
            return StoreAnswer(question.answer, question.not_done is None)
        failure = attempts.failure or ConnectFailed(NO_LEADER)
        if attempts.doubtful:
            failure = OutcomeUnknown(f"{OUTCOME_UNKNOWN}: {failure.text}")
        life.failed(what, intended_ns, call_ns, return_ns, failure, sent=sent, unknown=attempts.doubtful)
        return None

    def _ask_outside_load(
        self, question: Question, node: Node, event: tuple[str, str, str | None, Any], where: Where
    ) -> StoreAnswer | None:
        """Without the load's pace, circuit breaker and statistics."""
        log = None if where.get("traceless") else recorder.events
        identity = log.invoke(self._number, *event, node=node.id, final=True) if log is not None else 0
        if where.get("is_down"):
            if log is not None:
                log.complete(identity, FAIL, node=node.id, error="the node is down")
            return None
        attempts = Attempts(anywhere=True)
        answered = self._ask_once(question, node, attempts) is not None and attempts.failure is None
        if log is not None:
            _complete(log, identity, question, attempts, self._call.return_ns if answered else None)
        self.last_error = question.not_done or self.last_error
        return StoreAnswer(question.answer, question.not_done is None) if answered else None

    def _ask_once(self, question: Question, node: Node, attempts: Attempts) -> KvReply | None:
        attempts.number = 1
        reply = self._ask_at(question.ask, node, attempts)
        self._note_error(reply, attempts)
        self.was_refused = reply is not None and reply.result == NOT_LEADER
        if reply is not None and reply.result != ANSWERED:
            attempts.failure = ServerRefused(self._why_not_here(reply))
            attempts.doubtful = reply.result == UNKNOWN
        return reply

    def _ask_at(self, ask: Callable[[Store], KvReply], node: Node, attempts: Attempts) -> KvReply | None:
        """Ask one node once, as `_attempt`."""
        raise NotImplementedError

    def _recording_of(self, model: str) -> Recording:
        recording = self._recordings.get(model)
        if recording is None:
            address = self.cluster.nodes[0].address
            recording = self._recordings[model] = Recording.of_user(self.user, model, address)
        return recording


def _complete(log: EventLog, identity: int, question: Question, attempts: Attempts, return_ns: int | None) -> None:
    """`return_ns`: when it was answered, if it was."""
    node = attempts.node.id if attempts.node is not None else None
    common: dict[str, Any] = {"return_ns": return_ns, "node": node, "attempts": attempts.number}
    if return_ns is None:
        error = attempts.failure.text if attempts.failure is not None else NO_LEADER
        log.complete(identity, INFO if attempts.doubtful else FAIL, error=error, **common)
    elif question.not_done is not None:
        log.complete(identity, FAIL, error=question.not_done, **common)
    else:
        log.complete(identity, OK, value=question.answer, **common)
