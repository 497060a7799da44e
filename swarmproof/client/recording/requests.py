"""Everything that is written down about a request, in one place.

Each ended request goes to Locust (its `request` event: the tables, the web UI, the exit code) and to our own
recorder (three timestamps with full resolution; the outcome). While nobody but Locust's statistics listens to the
event, those that ended well reach both in batches (`client.recording.statistics`), with the same numbers. What broke
the protocol also goes to the violation log, with ids and bytes that have no place in Locust's tables.

| how it ended                         | Locust                    | latency recorder | violations |
|---|---|---|---|
| as it should                         | success                   | OK               |            |
| a check failed                       | failure, by kind          | FAILED           | yes        |
| refused, lost, timed out             | failure, by reason        | FAILED / UNKNOWN |            |
| the user's own code raised           | failure, by exception     | FAILED           |            |
| its user was stopped meanwhile       | nothing                   | CANCELLED        |            |
| the circuit breaker refused it       | nothing                   | a refused call   |            |
| a reply that no request waited for   | an error, no request      |                  | yes        |
"""

import copy
import time
from collections.abc import Callable, Iterable
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, Final, Protocol

from gevent import Timeout, getcurrent

from swarmproof.client.recording.breakers import breaker_of
from swarmproof.client.recording.failures import (
    ConnectFailed,
    ConnectTimeout,
    ReplyTimeout,
    RequestFailure,
    ScriptTimeout,
    UserCodeRaised,
)
from swarmproof.client.recording.start_requests import StartRequests
from swarmproof.client.recording.statistics import Statistics, Tally, statistics_of
from swarmproof.client.recording.stray import Stray
from swarmproof.core.script_objects import attribute_of
from swarmproof.core.units import NS_PER_MS, NS_PER_S
from swarmproof.load.locust_adapter.listeners import ENDINGS, feeds_statistics, listeners_of
from swarmproof.load.scheduling.timing.pace import end_wait
from swarmproof.load.tracking.call_log import OBSERVERS
from swarmproof.load.tracking.call_outcomes import CallKind, CallOutcome
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.hidden_failures import (
    fail_afterwards,
    observe_resend,
    observe_unfinished_body,
)
from swarmproof.load.tracking.internal_errors import bookkeeping, internal_errors
from swarmproof.load.tracking.lineage import note_loss
from swarmproof.load.tracking.recorder import RecordedStart, recorder
from swarmproof.load.tracking.request_watches import WATCHES
from swarmproof.load.tracking.stream_life import waiting_since_ns
from swarmproof.load.tracking.task_failures import note_task_failure
from swarmproof.load.tracking.user_life import count_request, fail_task, life_of, note_request_name, sender_of
from swarmproof.load.tracking.user_service import UserService
from swarmproof.records.histories.attempts import READING, Delivery
from swarmproof.records.measurements import violations
from swarmproof.records.measurements.latency import CANCELLED, FAILED, OK, UNKNOWN
from swarmproof.records.measurements.latency_recorder import BY_CLIENT
from swarmproof.records.measurements.refused_calls import UNNAMED
from swarmproof.records.measurements.request_names import OTHER_MESSAGES, OTHER_NAMES
from swarmproof.records.measurements.roles import CONNECT, LISTEN, Role
from swarmproof.records.run.load_kinds import CUT_IDS, LATE_REPLY, UNRETURNED_IDS
from swarmproof.records.service.control_counts import UnaskedReply, control_counts
from swarmproof.records.service.reply_gaps import GapKind
from swarmproof.records.service.rhythm import LONG_NS

if TYPE_CHECKING:
    from locust import User
    from locust.env import Environment

# Locust's start_time is seconds since the epoch; ours are monotonic. One offset for the process: the table of
# slow requests needs no better.
EPOCH_OFFSET_S: Final = time.time() - monotonic_ns() / NS_PER_S


UNASKED: Final = "unasked reply"
#: Bounds the seconds that are recorded of a pause before a retry, which doubles with each attempt.
_MAX_PAUSE_S: Final = 3600
#: Until a recording has found its user's. It is never told of a reply, so that its `working` stays empty.
_NO_SERVICE: Final = UserService.unrecorded()
_UNRECORDED: Final = UserService.unrecorded()


class _Progress(Protocol):
    """How far a request had come: the fields of its connection's `PendingCall`."""

    call_ns: int
    return_ns: int
    reply: Any


class Recording:
    """Records the requests of one client: `request_type` and `url` are the same for all of them."""

    # Every request reads these, and the other attributes of an object become slower once it has been copied.
    __slots__ = (
        "__dict__",
        "__weakref__",
        "_tallies",
        "_working",
        "breaker",
        "control",
        "known_service",
        "listeners",
        "locust_alone",
        "request_type",
    )

    #: The row for names beyond the limit.
    others = OTHER_NAMES
    role = Role.REQUEST
    #: The address under which requests are counted, if the host lists several.
    node = ""
    #: Whether the row "connect" is taken by connection attempts, so that a request of that name needs another.
    reserves_connect = False
    #: Whether the client's calls can declare several replies.
    has_streams = False
    #: Whether the client's operations belong in `Evidence.compared`.
    compares_replies = False
    #: Those of the client's user, if it has one connection.
    start_requests: StartRequests | None = None
    #: Whose requests these are; None for the user of the current greenlet.
    user: Any = None
    #: False for requests that only keep the connection alive.
    serves_user = True
    _one_way_ns = 0
    _attempts: Recording | None = None
    #: Returns the failure to show instead of a request's, for a client that has advice to add.
    explain: Callable[[RequestFailure], RequestFailure] | None = None

    @bookkeeping
    def __init__(
        self,
        environment: Environment,
        request_type: str,
        url: str,
        context: Callable[[], dict[str, Any]],
        class_name: str = "",
    ) -> None:
        #: The user class in whose account the requests are counted.
        self.class_name = class_name
        self.request_type = request_type
        self._environment = environment
        self._url = url
        self._context = context
        self._fire: Callable[..., None] = environment.events.request.fire
        self.listeners: list[Any] = listeners_of(environment.events.request)
        self.locust_alone = [listener for listener in self.listeners if _is_locusts_own(listener, environment)]
        self._tallies: dict[str, tuple[Tally, Callable[[int], None], Callable[[int], None], Callable[[int], None]]] = {}
        #: The tallies of the names whose quick successes need no other step. The user's service empties it.
        self._working: dict[str, Tally] = {}
        self.breaker = breaker_of(environment, url)
        #: For hot paths, which use `service` unless a name is in its `working`.
        self.known_service = _NO_SERVICE
        #: A client increments `control.sent` for each request, which then needs an outcome here.
        self.control = control_counts

    @staticmethod
    @bookkeeping
    def of_user(user: User, request_type: str, url: str) -> Recording:
        recording = Recording(user.environment, request_type, url, user.context, type(user).__name__)
        recording.user = user
        return recording

    @property
    def service(self) -> UserService:
        """That of the user, which gets one only when it starts."""
        try:
            if self.known_service is not _NO_SERVICE:
                return self.known_service
            greenlet = getattr(self.user, "greenlet", None)
            life = life_of(getcurrent() if self.user is None else greenlet)
            service = _UNRECORDED if life is None else life.service
            if greenlet is not None:
                self.known_service = service
            return service
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    @bookkeeping
    def use_node(self, address: str) -> None:
        """Count the following requests for this node. Each node has separate tallies, so a request costs no more."""
        if address != self.node:
            self.node = self._url = address
            self._tallies, self._working = {}, {}

    def _count_for_node(self, outcome: int) -> None:
        recorder.evidence.load.classes[self.class_name].count_for_node(self.node, outcome, monotonic_ns())

    def _record(
        self,
        operation: str,
        intended_ns: int,
        call_ns: int,
        return_ns: int,
        outcome: int,
        *,
        response: Any = None,
        error: Any = None,
    ) -> None:
        sender = sender_of(life := life_of(getcurrent()), self.class_name)
        recorder.latency.record(operation, intended_ns, call_ns, return_ns, outcome, sender, BY_CLIENT)
        if return_ns - intended_ns > (watch := WATCHES[operation, sender]).floor_ns:
            watch.add(intended_ns, call_ns, return_ns, response, error)
        count_request(life, operation, outcome, self.class_name)
        if outcome == OK:
            self._note_success(operation, call_ns, return_ns)
        elif outcome in (FAILED, UNKNOWN):
            self._note_interruption(operation, call_ns, return_ns)
        else:
            self.service.note_activity(return_ns)

    def _note_success(self, operation: str, call_ns: int, return_ns: int) -> None:
        role = self.role
        if role is Role.PUSH:
            self.service.note_push(operation, return_ns)
        elif role is Role.CONNECT:
            self.service.note_connection(return_ns)
        elif role is Role.REQUEST and self.serves_user and return_ns != self._one_way_ns:
            self.service.note_reply(operation, call_ns, return_ns)
        elif self.serves_user:
            self.service.note_auxiliary(operation, return_ns)

    def _note_interruption(self, operation: str, call_ns: int, return_ns: int) -> None:
        is_of_connection = self.role is Role.CONNECT or not self.serves_user
        if not is_of_connection:  # the task's request may still succeed after another attempt
            fail_task()
        if is_of_connection or (self.role is Role.PUSH and operation == self.operation(LISTEN)):
            self.service.note_connection_failure(operation, call_ns, return_ns)
        else:
            self.service.note_failure(operation, return_ns if self.role is Role.PUSH else call_ns, return_ns)

    def refuses(self, name: str | None = None) -> bool:
        """Whether the circuit breaker refuses the call that is about to be made; the refusal is counted then.

        If not, the call must end in `succeeded`, `failed` or `cancelled`.
        """
        try:
            if self.breaker is None or not self.breaker.refuses():
                return False
            operation, now_ns = UNNAMED if name is None else self.operation(name), monotonic_ns()
            recorder.latency.record_refused(operation, now_ns, self.class_name)
            note_loss(getcurrent(), now_ns)
            if operation and (life := life_of(getcurrent())):
                life.note_failed_request(operation)
                self._note_interruption(operation, now_ns, now_ns)
            else:  # a user whose calls are refused is not idle
                fail_task()
                self.service.note_activity(now_ns)
            if log := OBSERVERS.get(getcurrent()):
                method = self.request_type.upper()
                log.end(
                    log.add(CallOutcome(CallKind.EVENT, method, "", only_reads=method in READING)), Delivery.NOT_SENT
                )
            return True
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    @bookkeeping
    def in_role(self, role: Role) -> Recording:
        """Return a recording for something other than the tasks' requests. The circuit breaker does not see it."""
        recording = copy.copy(self)
        recording.role, recording.breaker, recording._tallies, recording._working = role, None, {}, {}
        if role in (Role.CONNECT, Role.PUSH):
            recording.node = ""
        if role is Role.PUSH:
            recording.others = OTHER_MESSAGES
        return recording

    def connection_attempt(self, began_ns: int, ended_ns: int, failure: RequestFailure | None = None) -> None:
        """Record an attempt to connect. It has its own row, and is not a request."""
        try:
            self.control.sent += 1
            attempts = self._attempts = self._attempts or self.in_role(Role.CONNECT)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise
        if failure is None:
            attempts.succeeded(CONNECT, began_ns, began_ns, ended_ns)
        else:
            attempts.failed(CONNECT, began_ns, began_ns, ended_ns, failure)

    @bookkeeping
    def abandon_connection(self, needed_ns: int, began_ns: int) -> None:
        """Record that the user was stopped while its task waited for a connection, before any request."""
        self.control.sent += 1
        attempts = self._attempts = self._attempts or self.in_role(Role.CONNECT)
        operation = attempts._row(CONNECT)[0]
        count_request(None, operation, CANCELLED, self.class_name)
        recorder.latency.cancelled(operation, needed_ns, began_ns, monotonic_ns(), self.class_name)

    def _shown(self, name: str) -> str:
        is_taken = name == CONNECT and self.reserves_connect and self.role is not Role.CONNECT
        return f"{name} ({'push' if self.role is Role.PUSH else 'request'})" if is_taken else name

    def operation(self, name: str) -> str:
        """What the histograms call it: "envelope echo"."""
        try:
            if name in self._tallies:
                return self._tallies[name][0].operation
            return recorder.names.operation(self.request_type, self._shown(name), self.others)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def _row(self, name: str) -> tuple[str, str, str]:
        """Return the operation, type and name under which something is about to be counted, and record its role."""
        request_type, row_name = recorder.names.row(self.request_type, self._shown(name), self.others)
        operation = f"{request_type} {row_name}"
        recorder.evidence.note_role(operation, self.role)
        if self.compares_replies:
            recorder.evidence.compared.add(operation)
        if self.start_requests is not None and self.start_requests.may_prepare:
            recorder.evidence.after_on_start.add(operation)
        return operation, request_type, row_name

    @property
    def statistics(self) -> Statistics:
        """Where this environment's requests are counted in batches."""
        try:
            return statistics_of(self._environment)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    @bookkeeping
    def tally(self, name: str, length: int) -> Tally:
        """The batch of operation `name` with responses of this size."""
        return self.statistics.tally(*self._row(name), length, class_name=self.class_name, node=self.node)

    def tally_of(self, name: str) -> Any:
        """The batch of operation `name`, and what adds to it: when a request was meant to go, went, was answered."""
        try:
            known = self._tallies.get(name)
            if known is not None:
                return known
            tally = self.statistics.tally(*self._row(name), 0, singly=True, class_name=self.class_name, node=self.node)
            note_request_name(life_of(getcurrent()), self.operation(name))
            known = (tally, tally.intended.append, tally.call.append, tally.returned.append)
            if tally.name == self._shown(name):  # there is no end to the others
                self._tallies[name] = known
            return known
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def succeeded(  # noqa: PLR0917 - calls with keywords are slower
        self, name: str, intended_ns: int, call_ns: int, return_ns: int, length: int = 0, response: Any = None
    ) -> None:
        """A request that was answered as it should be."""
        try:
            if self.listeners == self.locust_alone:
                if return_ns - call_ns < LONG_NS and name in self._working:
                    tally = self._working[name]
                    self.known_service.served_ns = return_ns
                else:
                    tally = self._note_batched(name, call_ns, return_ns)
                if length:
                    tally.lengths_sum += length
                tally.intended.append(intended_ns)
                tally.call.append(call_ns)
                tally.returned.append(return_ns)
                if return_ns - intended_ns > tally.watch.floor_ns:
                    tally.watch.add(intended_ns, call_ns, return_ns)
                return
            if self.breaker is not None:
                self.breaker.succeeded()
            self._record(self._row(name)[0], intended_ns, call_ns, return_ns, OK)
            if self.node:
                self._count_for_node(OK)
            shown = self._shown(name)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise
        self._fire(
            request_type=self.request_type,
            name=shown,
            response_time=(return_ns - intended_ns) / NS_PER_MS,
            response_length=length,
            response=response,
            context=self._context(),
            exception=None,
            start_time=RecordedStart(EPOCH_OFFSET_S + call_ns / NS_PER_S),
            url=self._url,
        )

    def _note_batched(self, name: str, call_ns: int, return_ns: int) -> Tally:
        """Tell the breaker and the user's service of a success, and return its batch."""
        tally: Tally = (self._tallies.get(name) or self.tally_of(name))[0]
        self._note_success(tally.operation, call_ns, return_ns)
        if self.breaker is not None:
            self.breaker.succeeded()
        elif tally.operation in self.known_service.working and self.role is Role.REQUEST and name in self._tallies:
            if not self._working:
                self.known_service.share_working(self._working)
            self._working[name] = tally
        return tally

    def failed(
        self,
        name: str,
        intended_ns: int,
        call_ns: int,
        return_ns: int,
        failure: RequestFailure,
        *,
        unknown: bool = False,
        caller: object = None,
    ) -> None:
        """A request that was not; `unknown` when the server may have acted on it all the same.

        `caller`: who asked the circuit breaker, if not the current greenlet.
        """
        try:
            if isinstance(failure, UserCodeRaised):
                self._tell_user_error(failure)
                if self.breaker is not None:
                    self.breaker.cancelled(caller)  # it says nothing of the server's health
            elif self.breaker is not None:
                self.breaker.failed(failure.text, caller)
            self._note_failure(failure)
            if attribute_of(failure, "is_overload"):  # a script's client may pass any exception
                recorder.evidence.note_overload(self.operation(name), return_ns)
            outcome = UNKNOWN if unknown else FAILED
            if self.node and call_ns and not isinstance(failure, ConnectFailed):
                self._count_for_node(outcome)
            call_ns = call_ns or intended_ns
            operation, received = self._row(name)[0], attribute_of(failure, "received")
            self._record(operation, intended_ns, call_ns, return_ns, outcome, response=received, error=failure)
            if not isinstance(failure, UserCodeRaised):
                note_task_failure(None if unknown else operation)
            shown = self._shown(name)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise
        self._fire(
            request_type=self.request_type,
            name=shown,
            response_time=(return_ns - intended_ns) / NS_PER_MS,
            response_length=0,
            response=None,
            context=self._context(),
            exception=failure if self.explain is None else self.explain(failure),
            start_time=RecordedStart(EPOCH_OFFSET_S + call_ns / NS_PER_S),
            url=self._url,
        )

    @bookkeeping
    def turn_into_failure(self, name: str, return_ns: int, failure: Exception) -> None:
        """Turn a request that was counted as a success into a failure. Locust's event is not fired again."""
        self.statistics.flush()  # the success may still be in a batch
        if isinstance(failure, UserCodeRaised):
            self._tell_user_error(failure)
        else:
            note_task_failure(self.operation(name))
        fail_afterwards(
            self._environment.stats, self.request_type, name, return_ns, failure, class_name=self.class_name
        )

    @bookkeeping
    def cancelled(self, name: str, intended_ns: int, *, call_ns: int = 0, caller: object = None) -> None:
        """A request whose user was stopped before it ended; `call_ns` if it had been sent."""
        if self.breaker is not None:
            self.breaker.cancelled(caller)
        now_ns = monotonic_ns()
        if caller is None:  # it is the current greenlet, which may be reading the response
            intended_ns = waiting_since_ns(intended_ns, now_ns)
        operation = self._row(name)[0]
        count_request(None, operation, CANCELLED, self.class_name)
        if self.serves_user:
            self.service.note_cancelled(operation, max(call_ns, intended_ns), now_ns)
        recorder.latency.cancelled(operation, intended_ns, max(call_ns, intended_ns), now_ns, self.class_name)

    def interrupted(
        self,
        name: str,
        intended_ns: int,
        call: _Progress,
        error: BaseException,
        *,
        call_ns: int = 0,
        is_answered: bool = False,
    ) -> None:
        """Record a request that ended because its user was stopped, or by the script's timeout or exception.

        `call_ns`: when it was sent first, if `call` does not know.
        """
        try:
            call_ns = call_ns or call.call_ns
            failure: RequestFailure
            if isinstance(error, Timeout) and not is_answered:
                return_ns, failure = end_wait(), ScriptTimeout()
            elif ends_a_user(error):
                if exception_state(error).was_in_body:
                    observe_unfinished_body(self.operation(name), monotonic_ns() - call_ns)
                self.cancelled(name, intended_ns, call_ns=call_ns)
                return
            else:
                return_ns = call.return_ns or monotonic_ns()
                failure = UserCodeRaised(error, is_told=True)
                failure.received = call.reply if is_answered else None
        except Exception as internal:
            internal_errors.add_and_log(internal)
            raise
        self.failed(name, intended_ns, call_ns, return_ns, failure)  # it calls the script's `context`

    @staticmethod
    def _note_failure(failure: Exception) -> None:
        """For the verdict: what the user's code does next may follow from it, and it may be this machine's fault."""
        note_loss(getcurrent(), monotonic_ns())
        recorder.evidence.note_shortage(failure)

    def _tell_user_error(self, failure: UserCodeRaised) -> None:
        """What a task raises Locust sees by itself; not what is raised in the event loop or in the engine."""
        if not failure.is_told:
            failure.is_told = True
            user, error = getattr(self._context, "__self__", None), failure.error
            self._environment.events.user_error.fire(user_instance=user, exception=error, tb=error.__traceback__)

    @bookkeeping
    def resends(self, name: str, failure: BaseException) -> None:
        """Report that the client repeats a request after this failure, which is then in no statistics."""
        observe_resend(self.operation(name), f"an attempt failed ({failure})")

    @bookkeeping
    def awaits_retry(self, name: str, failure: BaseException | None, pause_s: float) -> None:
        """Report that the client pauses before it repeats a request, so that this is not taken for a hang."""
        evidence, now_ns = recorder.evidence, monotonic_ns()
        until_ns = now_ns + int(min(pause_s, _MAX_PAUSE_S) * NS_PER_S)
        if isinstance(failure, ReplyTimeout | ConnectTimeout):
            counts = evidence.retried_timeouts
        else:
            counts = evidence.retried_connects if isinstance(failure, ConnectFailed) else evidence.retried_failures
            evidence.retry_pauses[self.operation(name)][until_ns // NS_PER_S] += 1
        counts[self.operation(name)].update(range(now_ns // NS_PER_S, until_ns // NS_PER_S + 1))

    def goes_one_way(self, name: str, return_ns: int = 0) -> None:
        """Count a send that expects no reply, so that its success and its time are not taken for a reply's."""
        try:
            self._one_way_ns = return_ns
            recorder.evidence.sends[self.operation(name)][(return_ns or monotonic_ns()) // NS_PER_S] += 1
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def note_listening(self, topic: str | None = None) -> None:
        """A user waits for pushes, so that the verdict can say if none came."""
        try:
            self._row(LISTEN)
            self.service.listen(monotonic_ns(), topic)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    @bookkeeping
    def stop_listening(self, names: Iterable[str] | None = None, topic: str | None = None) -> None:
        """The script expects no more pushes in these rows, or in any, until it listens to `topic` again."""
        self.service.stop_listening(monotonic_ns(), None if names is None else list(map(self.operation, names)), topic)

    @bookkeeping
    def note_end_of_pushes(self, name: str, topic: str) -> None:
        """The server has ended the subscription `topic`, whose pushes are in this row, without an error."""
        self.service.note_end_of_pushes(self.operation(name), monotonic_ns(), topic)

    def note_unchecked(self, name: str) -> None:
        """A reply to this operation was accepted without a look at its content."""
        try:
            recorder.evidence.unchecked.add(self.operation(name))
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    @bookkeeping
    def note_gap(self, name: str, kind: GapKind, member: str = "") -> None:
        """A reply to this operation was accepted, although a part of it was not compared."""
        recorder.evidence.replies.note(self.operation(name), kind, member)

    @bookkeeping
    def violation(
        self,
        kind: str,
        name: str,
        detail: str,
        *,
        request_id: Any,
        connection: str,
        expected: bytes = b"",
        got: bytes = b"",
        sent: bytes = b"",
    ) -> None:
        """The particulars of a reply that broke the protocol."""
        if request_id is not None and not isinstance(request_id, (int, str)):
            request_id = repr(request_id)
        if self.start_requests and self.start_requests.missing and kind not in violations.UNRELATED_TO_SETUP:
            kind, detail = violations.WITHOUT_SETUP, f"{kind}, {detail}" if detail else kind
        recorder.violations.add(
            kind,
            self.operation(name),
            detail,
            request_id=request_id,
            connection=connection,
            expected=expected,
            got=got,
            sent=sent,
        )

    @bookkeeping
    def stray(self, stray: Stray) -> None:
        """Something that belongs to no request of its own: an error in Locust's table, so that its exit code tells.

        A late reply is told in the records only: it is no fault of the server's.
        """
        if stray.kind in (CUT_IDS, UNRETURNED_IDS):
            recorder.evidence.observe(stray.kind, self.class_name, stray.detail)
            return
        self.violation(
            stray.kind,
            UNASKED,
            stray.detail,
            request_id=stray.request_id,
            connection=stray.connection,
            got=stray.got,
        )
        if stray.kind == violations.DUPLICATE and self.has_streams:
            recorder.evidence.possible_streams.add(self.operation(UNASKED))
        if stray.kind == violations.LATE:
            text = f"a {self.request_type} reply came after its request had timed out"
            recorder.evidence.observe(LATE_REPLY, self.request_type, text)
        if not stray.request_fails and stray.kind not in violations.INFORMATIONAL:
            self._environment.stats.log_error(self.request_type, UNASKED, UnaskedReply(stray.kind))


def ends_a_user(error: BaseException) -> bool:
    """Whether this exception is how a user, a task or a wait is ended, and no mistake of anybody's."""
    return not isinstance(error, Exception) or isinstance(error, ENDINGS)


def _is_locusts_own(listener: Any, environment: Environment) -> bool:
    """Whether this listener of the request event need not hear of what we count in batches: the runner's own, which
    feeds Locust's statistics, and one that records what others send."""
    return getattr(listener, "skips_recorded", False) or feeds_statistics(listener, environment.runner)
