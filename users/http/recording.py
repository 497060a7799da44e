"""What is written down of an HTTP request: Locust's row is (method, name), as for its own users."""

from collections.abc import Callable, Mapping
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

from gevent import getcurrent

from swarmproof.client.connections.call import PendingCall
from swarmproof.client.recording.failures import ConnectionLost, ReplyTimeout
from swarmproof.client.recording.requests import EPOCH_OFFSET_S, Recording
from swarmproof.core.script_objects import attribute_of
from swarmproof.core.units import NS_PER_MS, NS_PER_S
from swarmproof.load.locust_adapter.environment.state import EnvironmentState
from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.load.tracking.recorder import RecordedStart, recorder
from swarmproof.load.tracking.task_failures import note_task_failure
from swarmproof.records.measurements.latency import FAILED, NO_RESPONSE, OK
from swarmproof.records.measurements.metrics import TIME
from swarmproof.records.service.rhythm import LONG_NS
from swarmproof.users.http.caches import CacheWatch
from swarmproof.users.http.transport.connecting import add_time

if TYPE_CHECKING:
    from locust.env import Environment


def epoch_s(monotonic_ns: int) -> float:
    return EPOCH_OFFSET_S + monotonic_ns / NS_PER_S


class HttpRecording(Recording):
    """Of one method, for all users of a class with the same host."""

    def __init__(self, environment: Environment, method: str, host: str, class_name: str = "") -> None:
        super().__init__(environment, method, host, dict, class_name)
        self._authority = host
        self._first_bytes: dict[str, Callable[[int], None]] = {}

    def for_method(self, method: str) -> HttpRecording:
        if method == self.request_type:  # as for nearly every caught response
            return self
        return recording_of(self._environment, method, self._authority, self.class_name)

    @cached_property
    def caches(self) -> CacheWatch:
        """Shared by all classes and methods: a cache answers HEAD with what GET has stored."""
        if self.request_type != "GET" or self.class_name:
            return recording_of(self._environment, "GET", self._authority).caches
        watch = CacheWatch()
        prepend_listener(self._environment.events.test_stop, watch.settle)  # before the last records are written
        return watch

    def first_byte_of(self, name: str) -> Callable[[int], None]:
        """Return the function that adds a time, in nanoseconds, to this request's metric `first byte`."""
        add = self._first_bytes.get(name)
        if add is None:
            metric = self._first_byte_metric(name)
            add = recorder.metrics.series(metric, TIME).add
            if metric == f"first byte {self.request_type} {name}":  # there is no end to the others
                self._first_bytes[name] = add
        return add

    def _first_byte_metric(self, name: str) -> str:
        return " ".join(("first byte", *recorder.names.row(self.request_type, name, self.others)))

    def count(  # noqa: PLR0917  # keywords are slower
        self,
        name: str,
        intended_ns: int,
        call_ns: int,
        return_ns: int,
        length: int,
        first_byte_ns: int = 0,
        response: Any = None,
        greenlet: Any = None,
    ) -> bool:
        """Add a success to its batch. False, with nothing recorded, if a listener needs Locust's event for it."""
        try:
            if self.listeners != self.locust_alone:
                return False
            if self.breaker is not None:
                self.breaker.succeeded()
            try:
                tally, add_first_byte = self._tallies[name][0], self._first_bytes[name]
            except KeyError:
                tally, add_first_byte = self.tally_of(name)[0], self.first_byte_of(name)
            tally.lengths_sum += length
            tally.intended.append(intended_ns)
            tally.call.append(call_ns)
            tally.returned.append(return_ns)
            if return_ns - intended_ns > tally.watch.floor_ns:
                tally.watch.add(intended_ns, call_ns, return_ns, response)
            if (life := greenlet_state(getcurrent() if greenlet is None else greenlet).life) is not None:
                service = life.service
                if (
                    return_ns - call_ns < LONG_NS
                    and tally.operation in service.working
                    and return_ns >= service.served_ns
                ):
                    service.served_ns = return_ns
                else:
                    service.note_reply(tally.operation, call_ns, return_ns)
            add_first_byte(first_byte_ns or return_ns - call_ns)
            return True
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def ended(
        self,
        name: str,
        times: tuple[int, int, int],
        failure: Exception | None,
        *,
        length: int,
        response: Any,
        context: dict[str, Any],
        url: str,
        extra: Mapping[str, Any] | None = None,
    ) -> None:
        """A request that its task has made something of. `times`: when it was meant to go, went, and was answered."""
        try:
            intended_ns, call_ns, return_ns = times
            if self.breaker is not None:
                if failure is None:
                    self.breaker.succeeded()
                else:
                    self.breaker.failed(attribute_of(failure, "text") or type(failure).__name__)
            if failure is not None:
                self._note_failure(failure)
                note_task_failure(self.operation(name))
                if not isinstance(failure, ConnectionLost | ReplyTimeout):  # a body can break off after any status
                    recorder.evidence.note_failed_status(self.operation(name), response.status_code)
            outcome = FAILED if failure is not None else OK if response.status_code else NO_RESPONSE
            self._record(self.operation(name), *times, outcome, response=response, error=failure)
            add_time(self._first_byte_metric(name), response.first_byte_ns)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise
        self._fire(
            request_type=self.request_type,
            name=name,
            response_time=(return_ns - intended_ns) / NS_PER_MS,
            response_length=length,
            response=response,
            context=context,
            exception=failure,
            start_time=RecordedStart(epoch_s(call_ns)),
            url=url,
            **(extra or {}),
        )

    def fail_afterwards(self, name: str, return_ns: int, failure: Exception) -> None:
        """Turn a request that was counted as a success into a failure. Locust's event is not fired again."""
        self.turn_into_failure(name, return_ns, failure)

    def violation(self, kind: str, name: str, detail: str, *, request_id: Any, **others: Any) -> None:
        """Its request is named by the digits that it went with, which are in the server's log too."""
        shown = f"{request_id:016x}" if isinstance(request_id, int) else request_id
        super().violation(kind, name, detail, request_id=shown, **others)

    def raised(
        self,
        name: str,
        times: tuple[int, int, int],
        error: BaseException,
        first_byte_ns: int = 0,
        *,
        is_answered: bool = False,
        response: Any = None,
    ) -> None:
        """A request that an exception in its task ended: its check has failed, or its user is stopped."""
        try:
            if first_byte_ns:  # otherwise it was stopped before it was sent
                add_time(self._first_byte_metric(name), first_byte_ns)
            call = PendingCall()
            intended_ns, call.call_ns, call.return_ns = times
            call.reply = response
        except Exception as internal:
            internal_errors.add_and_log(internal)
            raise
        self.interrupted(name, intended_ns, call, error, is_answered=is_answered)

    @property
    def is_quiet(self) -> bool:
        """Whether nobody but Locust's statistics listens to its request event."""
        return self.listeners == self.locust_alone


#: Recordings hold the rows of one test, so they are stored with its `recorder.names`.
_RECORDINGS: Final = EnvironmentState[tuple[object, dict[tuple[str, str, str], HttpRecording]]]("http_recordings")


def recording_of(environment: Environment, method: str, host: str, class_name: str = "") -> HttpRecording:
    """The one of this environment."""
    stored = _RECORDINGS.get(environment)
    if stored is None or stored[0] is not recorder.names:
        stored = recorder.names, {}
        _RECORDINGS.set(environment, stored)
    _, known = stored
    recording = known.get((method, host, class_name))
    if recording is None:
        recording = known[method, host, class_name] = HttpRecording(environment, method, host, class_name)
    return recording
