"""What becomes of a request whose outcome its task decides (`catch_response=True`)."""

from collections.abc import Callable
from time import monotonic_ns
from typing import Any

from gevent import GreenletExit, getcurrent
from locust.exception import CatchResponseError, LocustError, ResponseError

from swarmproof.client.recording.failures import UserCodeRaised
from swarmproof.core.units import NS_PER_MS
from swarmproof.load.locust_adapter.http_clients.raised_blocks import fail_if_unhandled, is_stream_given_up
from swarmproof.load.locust_adapter.http_clients.session_calls import leave_observed, note_decision, note_report
from swarmproof.load.locust_adapter.listeners import ENDINGS
from swarmproof.load.locust_adapter.runtime.hidden_exceptions import note_hidden_exception
from swarmproof.load.tracking.call_outcomes import CallOutcome
from swarmproof.load.tracking.lineage import note_failure
from swarmproof.load.tracking.stream_life import StreamLife
from swarmproof.load.tracking.user_life import count_redirect
from swarmproof.records.service.control_counts import control_counts
from swarmproof.users.http.recording import HttpRecording, epoch_s

# The arguments of Locust's request event. A script may add others for its listeners.
_STANDARD = {
    "request_type",
    "name",
    "context",
    "response",
    "exception",
    "response_length",
    "response_time",
    "start_time",
    "url",
}
_WITHOUT_BLOCK = (
    "Tried to set status on a request that has not yet been made. Make sure you use a with-block, like this:\n\n"
    "with self.client.request(..., catch_response=True) as response:\n    response.{}"
)


class RequestReport:
    """Told to Locust when the with-block ends; until then a script may change what will be told (`request_meta`).

    It does not keep the response, which keeps it: a cycle would leave every body to the garbage collector.
    """

    def __init__(
        self,
        recording: HttpRecording | None,
        name: str,
        times: tuple[int, int, int],
        context: Callable[[], dict[str, Any]],
    ) -> None:
        """Without `recording` the request was never made, and nothing is told."""
        self._recording = recording
        self._name = name
        self._times = times
        self._context = context
        self._meta: dict[str, Any] | None = None
        self.cut: Exception | None = None
        #: While it counts as a success: its recording, name and end.
        self._success: tuple[HttpRecording, str, int] | None = None

    def meta(self, response: Any) -> dict[str, Any]:
        if self._meta is None:
            intended_ns, call_ns, return_ns = self._times
            self._meta = {
                "request_type": "" if self._recording is None else self._recording.request_type,
                "name": self._name,
                "context": self._context(),
                "response": response,
                "exception": response.error,
                "response_length": response.length,
                "response_time": (return_ns - intended_ns) / NS_PER_MS,
                "start_time": epoch_s(call_ns),
                "url": response.asked_url,
            }
        return self._meta

    @property
    def exception(self) -> Exception | None:
        """What the script may have put into `request_meta`."""
        return None if self._meta is None else self._meta["exception"]

    def send(self, response: Any, failure: Exception | None) -> None:
        """The request has ended like this."""
        recording, self._recording = self._recording, None  # once
        if recording is None:
            return
        name, times, meta = self._name, self._times, self._meta
        extra = None
        if failure is None and response.diverted_to:
            operation = recording.operation(name if meta is None else meta["name"])
            count_redirect(operation, response.asked_url, response.diverted_to, response, times)
        if meta is None:
            self._success = (recording, name, times[2]) if failure is None else None
            first_byte_ns = response.first_byte_ns
            is_plain = failure is None and first_byte_ns >= 0 and response.status_code
            if is_plain and recording.count(name, *times, response.length, first_byte_ns, response):
                return
            length, context, url = response.length, self._context(), response.asked_url
        else:
            name, length, context, url = meta["name"], meta["response_length"], meta["context"], meta["url"]
            recording = recording.for_method(meta["request_type"])
            extra = {key: value for key, value in meta.items() if key not in _STANDARD}
            intended_ns, call_ns, _ = times
            times = intended_ns, call_ns, intended_ns + round(meta["response_time"] * NS_PER_MS)
            self._success = (recording, name, times[2]) if failure is None else None
        recording.ended(name, times, failure, length=length, response=response, context=context, url=url, extra=extra)

    def begin_stream(self) -> StreamLife | None:
        """Return the life of its streamed body. Call it before `send`."""
        recording, (intended_ns, _, return_ns) = self._recording, self._times
        return None if recording is None else StreamLife(recording.operation(self._name), intended_ns, return_ns)

    def cut_short(self, failure: Exception) -> None:
        """Its streamed body has broken off. The request fails at this moment, and keeps the time to its head."""
        if self._recording is not None:  # its block is still open
            self.cut = failure
            intended_ns, call_ns, return_ns = self._times
            later_ns = monotonic_ns() - return_ns
            self._times = intended_ns + later_ns, call_ns + later_ns, return_ns + later_ns
        else:
            self._fail_afterwards(failure)

    def withdraw(self, error: BaseException) -> None:
        """Nobody has handled the exception that ended its block."""
        self._fail_afterwards(UserCodeRaised(error, is_told=True))

    def _fail_afterwards(self, failure: Exception) -> None:
        if success := self._success:
            (recording, name, return_ns), self._success = success, None
            recording.fail_afterwards(name, return_ns, failure)

    def raised(self, error: BaseException, first_byte_ns: int = 0, response: Any = None) -> None:
        """The block ended by an exception."""
        recording, self._recording = self._recording, None
        if recording is not None:
            recording.raised(self._name, self._times, error, first_byte_ns, is_answered=True, response=response)


class CaughtResponse:
    """Mixed into a response with `catch_response=True`: the task says in a with-block whether it is a success."""

    _manual_result: Exception | bool | None = None
    _entered = False
    #: Set by `note_response`.
    wire_attempts: list[CallOutcome] | None = None
    is_streamed: bool
    #: Made only when needed: most blocks just count a success. Until then `unreported` has its arguments.
    request_report: RequestReport | None = None
    unreported: tuple[HttpRecording, str, int, int, int, int, Any]  # name, three times, length, user
    _is_counted = False
    first_byte_ns: int
    error: Exception | None

    def _full_report(self) -> RequestReport:
        if self.request_report is None:
            recording, name, intended_ns, call_ns, return_ns, _, user = self.unreported
            times = intended_ns, call_ns, return_ns
            self.request_report = RequestReport(None if self._is_counted else recording, name, times, user.context)
        return self.request_report

    @property
    def request_meta(self) -> dict[str, Any]:
        """The arguments of Locust's request event, such as `name`. They can be changed until the block ends."""
        return self._full_report().meta(self)

    def __enter__(self) -> Any:
        if not self._entered:  # however the block ends, it reports the request
            self._entered = True
            control_counts.withheld -= 1
            if self.error is not None:
                control_counts.withheld_errors -= 1
        return self

    def _failure(self) -> Exception | None:
        return self.error or (self.request_report.exception if self.request_report else None)

    def __exit__(self, exc: Any, value: Any, traceback: Any) -> bool:
        result = self._manual_result
        if exc is None and self.request_report is None and (result is True or (result is None and self.error is None)):
            recording, name, intended_ns, call_ns, return_ns, length, _ = self.unreported
            if self._is_counted or recording.count(
                name, intended_ns, call_ns, return_ns, length, self.first_byte_ns, self
            ):
                self._is_counted = True
                if self.wire_attempts and result is None:  # neither the script nor a check has decided anything
                    self.wire_attempts[0].is_reported, self.wire_attempts = True, None
                elif self.wire_attempts:
                    note_report(note_decision(self, has_raised=False), has_failed=self.error is not None)
                return True
        if self.wire_attempts:
            return bool(leave_observed(CaughtResponse.__exit__, self, (exc, value, traceback), self._failure))
        try:
            return self._report_end(exc, value)
        except ENDINGS:  # of a listener
            note_hidden_exception(value)
            raise

    def _report_end(self, exc: Any, value: Any) -> bool:
        """Report the request at the end of its block, and return whether an exception counts as handled."""
        report, result = self._full_report(), self._manual_result
        if result is not None:
            report.send(self, result if isinstance(result, Exception) else None)
            return exc is None
        if exc is None:
            report.send(self, self.error or report.exception)
            return True
        if isinstance(value, ResponseError) or value is report.cut:
            report.send(self, value)
            return value is not report.cut
        # A stream that is open when its user is stopped was answered.
        is_unfinished = is_stream_given_up(value) if self.is_streamed else isinstance(value, GreenletExit)
        failure = self._failure()
        if failure is None and (is_unfinished or isinstance(value, AssertionError)):
            report.raised(value, self.first_byte_ns, self)
        else:
            report.send(self, failure)
            fail_if_unhandled(value, report.withdraw)
        return False

    def withdraw_success(self) -> None:
        """Its body has broken off, so an earlier `success()` was only about the head."""
        if self._manual_result is True:
            self._manual_result = None

    def success(self) -> None:
        """Record the request as a success, whatever its status. Raises LocustError outside a with-block."""
        if not self._entered:
            raise LocustError(_WITHOUT_BLOCK.format("success()"))
        self._manual_result = True

    def failure(self, exc: Any) -> None:
        """Record the request as failed with `exc`, a message or exception. Raises LocustError outside a with-block."""
        if not self._entered:
            raise LocustError(_WITHOUT_BLOCK.format("failure(...)"))
        self._manual_result = exc if isinstance(exc, Exception) else CatchResponseError(exc)
        note_failure(getcurrent(), monotonic_ns())  # for a group inside the block

    def raise_for_status(self) -> None:
        """Raise the exception set by `failure`, or else `error`, unless `success` was called."""
        if isinstance(self._manual_result, Exception):
            raise self._manual_result
        if self._manual_result is None and self.error is not None:
            raise self.error
