"""The life of a request, which is the same for every protocol.

    intended_ns = life.begin(name)     it is due, the circuit breaker admits it, and it is counted
    ...                                the protocol sends it, waits for the reply and checks that
    life.succeeded(...)                or `failed`, `interrupted`, `posted` or `cancelled`: exactly one of them

The end of a request tells the schedule, keeps the evidence (what was sent, the latest reply, `last_failure`) and has
it recorded. HTTP and the fast path of JSON-RPC inline these steps for speed. tests/client/test_request_contract.py
holds all users to the same behaviour.
"""

from collections.abc import Callable
from time import monotonic_ns
from typing import Any, Final, Protocol

from gevent import getcurrent

from swarmproof.client.connections.call import PendingCall
from swarmproof.client.recording.failures import ConnectFailed, RequestFailure, WrongNode
from swarmproof.client.recording.requests import Recording
from swarmproof.load.scheduling.timing.pace import Pace
from swarmproof.load.tracking.latest_reply import LATEST_REPLY

#: What `begin` returns for a request that the circuit breaker has refused, and that is therefore over.
REFUSED: Final = -1
BREAKER_OPEN: Final = "the circuit breaker is open"


class _Caller(Protocol):
    """The client on which a script looks for the reason of a failure."""

    last_failure: RequestFailure | None


class _Unscheduled(Pace):
    __slots__ = ()

    def intended(self) -> int:
        return monotonic_ns()

    def returned(self, return_ns: int, greenlet: Any = None) -> None:
        pass

    def add_wait(self, waited_ns: int) -> None:
        pass

    def refused(self) -> None:
        pass


#: The pace of requests that are due when they are made, and whose end delays nothing.
UNSCHEDULED: Final = _Unscheduled()


class RequestLife:
    """Begins and ends the requests of one lane.

    It keeps nothing of a single request, because the greenlets that a task spawns share it.
    """

    __slots__ = ("_caller", "pace", "recording")

    def __init__(self, caller: _Caller, pace: Pace, recording: Recording) -> None:
        self._caller, self.pace, self.recording = caller, pace, recording

    def begin(self, name: str | None) -> int:
        """Return when the request is due, or `REFUSED`. In open load, wait until it is due.

        A request that another greenlet may send passes no name. Whoever sends it calls `admit`.
        """
        intended_ns = self.pace.intended()
        if name is not None:
            if self.recording.breaker is None:
                self.recording.control.sent += 1
            elif not self.admit(name):
                return REFUSED
        return intended_ns

    def admit(self, name: str) -> bool:
        """Count a request that is due. Returns False if the circuit breaker refuses it instead."""
        recording = self.recording
        if recording.breaker is not None and recording.refuses(name):
            self._give_up(ConnectFailed(BREAKER_OPEN), pauses=True)
            return False
        recording.control.sent += 1
        return True

    def succeeded(  # noqa: PLR0917 - calls with keywords are slower
        self,
        name: str,
        intended_ns: int,
        call_ns: int,
        return_ns: int,
        length: int,
        reply: Any,
        sent: Any,
        allowed: RequestFailure | None,
        instead: str = "",
    ) -> None:
        """End a request whose reply is correct, or is an error that the script has `allowed`.

        `instead` is kept for examples in place of the reply, which Locust's listeners still get.
        """
        self.pace.returned(return_ns, greenlet := getcurrent())
        recording, keep = self.recording, LATEST_REPLY.keep  # calling a slot like a method is slower
        keep((greenlet, recording.request_type, name, call_ns, instead or reply, sent))
        recording.succeeded(name, intended_ns, call_ns, return_ns, length, reply)
        self._caller.last_failure = allowed

    def posted(self, name: str, intended_ns: int, call_ns: int, return_ns: int, waited_ns: int) -> None:
        """End a request that gets no reply. The next one shows `waited_ns`, its wait for a connection."""
        pace = self.pace
        pace.returned(return_ns)
        pace.has_yielded = False  # nothing was waited for
        if waited_ns:
            pace.add_wait(waited_ns)
        self.recording.goes_one_way(name, return_ns)
        self.recording.succeeded(name, intended_ns, call_ns, return_ns)
        self._caller.last_failure = None

    def failed(
        self,
        name: str,
        intended_ns: int,
        call_ns: int,
        return_ns: int,
        failure: RequestFailure,
        *,
        sent: Any,
        reply: Any = None,
        request_id: Any = None,
        unknown: bool = False,
        pauses: bool = False,
        on_recorded: Callable[[], None] | None = None,
    ) -> None:
        """End a request without a result. `unknown`: the server may have acted on it all the same.

        `call_ns` is 0 if it was never sent. Then, or with `pauses`, this sleeps briefly, after calling `on_recorded`.
        """
        self.pace.returned(return_ns)
        if isinstance(failure, WrongNode):  # a redirected request counts where it ends
            self.recording.control.sent -= 1
        else:
            failure.sent, failure.request_id = sent, request_id if call_ns else None
            if reply is not None:
                failure.received = reply
            self.recording.failed(name, intended_ns, call_ns, return_ns, failure, unknown=unknown)
        if on_recorded is not None:
            on_recorded()
        self._give_up(failure, pauses=pauses or not call_ns)

    def interrupted(
        self, name: str, intended_ns: int, call: PendingCall, error: BaseException, *, call_ns: int = 0
    ) -> None:
        """End a request because of an exception, which the caller raises again.

        It is cancelled if its user was stopped, and has failed after a timeout or an exception of the script.
        `call` is its latest attempt, and `call_ns` when the first one was sent.
        """
        if call.return_ns:
            self.pace.returned(call.return_ns)
        self.recording.interrupted(name, intended_ns, call, error, call_ns=call_ns)

    def cancelled(self, name: str, intended_ns: int, call_ns: int) -> None:
        """End a request whose reply the script no longer wants."""
        self.recording.cancelled(name, intended_ns, call_ns=call_ns)

    def _give_up(self, failure: RequestFailure, *, pauses: bool) -> None:
        if pauses:
            self.pace.refused()
        self._caller.last_failure = failure


class SetupRequestLife(RequestLife):
    """For `on_connect` and readers. A failure raises, because None would pass for a login or an empty list."""

    __slots__ = ()

    def _give_up(self, failure: RequestFailure, *, pauses: bool) -> None:
        super()._give_up(failure, pauses=pauses)
        raise failure


class PushHandler:
    """The caller of the requests of `on_push`, which must leave the `last_failure` of the tasks alone."""

    last_failure: RequestFailure | None = None
