"""Records the requests of other clients in our histograms: `request` events and direct writes to Locust's stats."""

import math
import sys
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from http.client import HTTPException
from ssl import SSLError
from types import FrameType
from typing import Any, Final

from gevent import GreenletExit, Timeout, get_hub, getcurrent
from locust import FastHttpUser, User
from locust.clients import ResponseContextManager
from locust.contrib.fasthttp import ErrorResponse, FastResponse
from locust.env import Environment
from locust.exception import CatchResponseError
from locust.runners import MasterRunner
from locust.stats import StatsError
from requests import Response

from swarmproof.core.redaction import redact
from swarmproof.core.script_objects import attribute_of, text_of
from swarmproof.core.units import NS_PER_MS, NS_PER_S
from swarmproof.load.locust_adapter.frames import STATISTICS_LISTENER, caught_by_locust
from swarmproof.load.locust_adapter.http_clients.diversions import diversion_of
from swarmproof.load.locust_adapter.http_clients.in_flight import mark_reported, record_request, track_stock_clients
from swarmproof.load.locust_adapter.listeners import add_recording_listener
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.locust_adapter.statistics import intercept_logging
from swarmproof.load.locust_adapter.task_starts import is_in_late_task, lateness_ns, note_request, take_lateness_ns
from swarmproof.load.script.blocked_users import note_activity
from swarmproof.load.script.exchanges import QuotedCredentials
from swarmproof.load.script.failure_examples import failure_examples
from swarmproof.load.script.raised_calls import mark_failure_reported
from swarmproof.load.script.renamed_errors import renamed_error
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.load.tracking.latest_reply import LATEST_REPLY
from swarmproof.load.tracking.lineage import note_failure, note_loss
from swarmproof.load.tracking.recorder import RecordedStart, recorder
from swarmproof.load.tracking.stream_life import waiting_since_ns
from swarmproof.load.tracking.task_failures import note_task_failure
from swarmproof.load.tracking.user_life import (
    UserLife,
    count_foreign_request,
    count_redirect,
    fail_task,
    life_of,
    sender_of,
)
from swarmproof.records.examples.folding import FailureTexts
from swarmproof.records.measurements.latency import CANCELLED, FAILED, NO_RESPONSE, OK
from swarmproof.records.run.load_kinds import OTHER_PROTOCOL
from swarmproof.records.service.control_counts import UnaskedReply, control_counts

#: The error of a duration that was converted to float milliseconds and back.
_ROUNDING_NS: Final = 1_000
#: An event is fired when the reply arrives, or at the end of its `with` block. A `start_time` that puts the reply
#: further back than this, or in the future, must come from another clock and is ignored.
_MAX_EVENT_DELAY_NS: Final = 60_000_000_000
#: Callers of Locust's statistics whose requests are recorded elsewhere, and how far up they are looked for: a plugin
#: may have wrapped the method.
_RECORDING_CALLERS: Final = frozenset({STATISTICS_LISTENER, "Tally.record_few", "fail_afterwards"})
_CALLERS_SEARCHED: Final = 4
_LOCUST_RESPONSES: Final = (FastResponse, ResponseContextManager)
#: What Locust's HTTP clients return, with the status 0, if no response came.
_MAY_LACK_A_STATUS: Final = (Response, ErrorResponse)
#: What they report if a body breaks off, after any status. OSError is too wide: requests raises one for a 4xx status.
_BROKE_OFF: Final = (ConnectionError, TimeoutError, Timeout, SSLError, HTTPException)


def note_ignored_http2(user_classes: Iterable[type]) -> None:
    """Only swarmproof's FastHttpUser knows the attribute `http2`."""
    for one in user_classes:
        if issubclass(one, FastHttpUser) and getattr(one, "http2", False) is True:
            text = f"{one.__name__} used HTTP/1.1, because Locust's FastHttpUser ignores http2; import swarmproof's"
            recorder.evidence.observe(OTHER_PROTOCOL, one.__name__, text)


class OthersRequests:
    """A listener of Locust's `request` event that records the requests of clients other than swarmproof's."""

    #: Our clients need not fire the event for this listener (`swarmproof.client.recording.requests`).
    skips_recorded = True

    def __call__(
        self,
        request_type: Any = "",
        name: Any = "",
        response_time: Any = None,
        exception: Any = None,
        start_time: Any = None,
        *,
        response: Any = None,
        url: Any = None,
        **_: Any,
    ) -> None:
        if (
            type(response) is FastResponse
            and exception is None
            and _record_plain_success(request_type, name, response_time, start_time, response)
        ):
            return
        if exception:
            mark_failure_reported(exception)
            failure_examples.add(request_type, name, exception, response, response_time)
        if (exception or not isinstance(start_time, RecordedStart)) and attribute_of(response, "status_code") is None:
            _keep_reply(request_type, name, response_time, response, exception)
        if isinstance(start_time, RecordedStart):
            return
        took_ns = _ns(response_time, NS_PER_MS)
        # The clocks are read together and in this order, so that a delay here cannot date a reply before it arrived.
        wall_ns, now_ns, greenlet = time.time_ns(), time.monotonic_ns(), getcurrent()
        is_stock = mark_reported(greenlet) or isinstance(response, _MAY_LACK_A_STATUS)
        handled = sys.exception()
        is_stopped = handled is not None and isinstance(handled, GreenletExit)
        in_on_stop = is_stopped and caught_by_locust(handled)
        if not in_on_stop:
            note_activity(now_ns)
        if recorder.latency.newest and _was_recorded(f"{request_type} {name}", took_ns):
            outcome = FAILED if exception else OK
            count_foreign_request(life_of(greenlet), f"{request_type} {name}", outcome, took_ns or 0, now_ns)
            return
        operation = recorder.names.operation(request_type, name)
        if not isinstance(response, _LOCUST_RESPONSES):
            recorder.evidence.custom.add(operation)
            control_counts.sent += not is_stock  # an unknown client is first seen here
            if not exception:
                _count_if_indirect(greenlet)
        if is_stopped and not in_on_stop and took_ns is not None and response is None:
            # Fired from a `finally`, as `events.request.measure` does: it looks like a success, but had no response.
            recorder.evidence.heard.add(operation)
            since_ns = waiting_since_ns(now_ns - took_ns, now_ns)
            due_ns = since_ns - note_request(greenlet, since_ns)
            recorder.latency.cancelled(operation, due_ns, since_ns, now_ns, sender_of(life_of(greenlet)))
            count_foreign_request(life_of(greenlet), operation, CANCELLED, now_ns - since_ns, now_ns)
            return
        note_loss(greenlet, now_ns if exception else None)
        return_ns = _returned_ns(start_time, took_ns, now_ns, wall_ns)
        if exception:
            outcome = FAILED
            _note_cause(operation, exception, response)
            note_task_failure(operation)
        else:
            outcome = NO_RESPONSE if isinstance(response, _MAY_LACK_A_STATUS) and not response.status_code else OK
            if (
                outcome == OK
                and response is not None
                and (destination := diversion_of(url, response, is_read=request_type == "GET"))
            ):
                call_ns = return_ns - (took_ns or 0)
                times = call_ns - lateness_ns(call_ns), call_ns, return_ns
                count_redirect(operation, text_of(url, str), destination, response, times)
        record_request(operation, took_ns, return_ns, outcome, response=response, error=exception)


def _record_plain_success(request_type: Any, name: Any, took_ms: Any, start_s: Any, response: FastResponse) -> bool:
    """A shortcut for most requests of FastHttpUser: a 2xx without a redirect, in the greenlet of a running user.

    Returns False, and records nothing, for any other request.
    """
    wall_ns, now_ns, greenlet = time.time_ns(), time.monotonic_ns(), getcurrent()  # in the order of `OthersRequests`
    state = greenlet_state(greenlet)
    if not (
        state.is_counted_user
        and type(took_ms) is type(start_s) is float
        and 0.0 <= took_ms < math.inf
        and 200 <= response.status_code < 300
        and not getattr(response, "history", True)
        and sys.exception() is None
        and recorder.latency.newest is None
    ):
        return False
    mark_reported(greenlet)
    state.reported_ns, state.lost_request_ns = now_ns, None
    took_ns = int(took_ms * NS_PER_MS)
    return_ns = _returned_ns(start_s, took_ns, now_ns, wall_ns)
    record_request(recorder.names.operation(request_type, name), took_ns, return_ns, OK, response=response)
    return True


def _count_if_indirect(greenlet: Any) -> None:
    """A thread that one user's `on_start` has started may report the requests of all users."""
    state = greenlet_state(greenlet)
    if state.lane is not None or (life := state.life) is None:
        return
    if not any(isinstance(argument, User) for argument in getattr(greenlet, "args", ())):
        recorder.evidence.load.classes[life.class_name].indirect += 1


def _keep_reply(request_type: Any, name: Any, took_ms: Any, response: Any, exception: Any) -> None:
    """HTTP clients keep their own replies. An object of a script's client may hold a connection, so it is not kept."""
    data = response if isinstance(response, str | bytes | dict | list) else None
    call_ns = time.monotonic_ns() - (_ns(took_ms, NS_PER_MS) or 0)
    LATEST_REPLY.keep((getcurrent(), request_type, name, call_ns, data, None, exception))


def _note_cause(operation: str, exception: Any, response: Any) -> None:
    if isinstance(exception, BaseException):
        recorder.evidence.note_shortage(exception)
    if not isinstance(exception, _BROKE_OFF):
        recorder.evidence.note_failed_status(operation, attribute_of(response, "status_code"))


class LoggedRequests:
    """Records direct calls of `stats.log_request` and `stats.log_error`, and limits the names and texts of all calls.

    A failed request is one call of each, in either order, so they are paired when the caller next yields.
    """

    def __init__(self, stats: Any) -> None:
        self._requests: list[tuple[str, int | None, int, int, UserLife | None]] = []
        self._errors: Counter[tuple[str, UserLife | None]] = Counter()
        self._stats, self._quoted, self._texts = stats, QuotedCredentials(), FailureTexts()
        self._log_request, self._log_error = intercept_logging(stats, self.log_request, self.log_error)
        recorder.gatherers.add(self)

    def on_test_start(self, **_: Any) -> None:
        self._texts = FailureTexts()

    def log_request(self, method: Any, name: Any, response_time: Any, content_length: Any) -> None:
        try:
            frame = sys._getframe(1)
            if (caller := frame.f_code.co_qualname) != STATISTICS_LISTENER:
                caller = _recording_caller(frame)
            is_late = caller in ("", STATISTICS_LISTENER) and is_in_late_task()
            shown_ms = _with_lateness(response_time) if is_late else response_time
            row_method, row_name = recorder.names.row(method, name)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise
        self._log_request(row_method, row_name, shown_ms, content_length)
        control_counts.locust_requests += 1
        if not caller:
            control_counts.sent += 1
            self._add_request(method, name, response_time)

    @guarded
    def _add_request(self, method: Any, name: Any, response_time: Any) -> None:
        self._schedule()
        took_ns, now_ns = _ns(response_time, NS_PER_MS), time.monotonic_ns()
        late_ns = take_lateness_ns(getcurrent(), took_ns, now_ns)
        self._requests.append((recorder.names.operation(method, name), took_ns, now_ns, late_ns, life_of(getcurrent())))

    def log_error(self, method: Any, name: Any, error: Any) -> None:
        try:
            method, row_name = recorder.names.row(method, name)
            caller, shown = _recording_caller(sys._getframe(1)), renamed_error(error, name, row_name)
        except Exception as internal:
            internal_errors.add_and_log(internal)
            raise
        rows = self._stats.errors
        known = len(rows)
        self._log_error(method, row_name, shown)
        belongs_to_request = not isinstance(error, UnaskedReply)
        control_counts.locust_failures += belongs_to_request
        if len(rows) > known:
            self._fold_newest(rows)
        if not belongs_to_request:
            return
        if caller in {"", "fail_afterwards"}:  # these fire no event
            failure_examples.add(method, name, error)
        if not caller:
            self._add_error(f"{method} {row_name}", error)

    @guarded
    def _add_error(self, operation: str, error: Any) -> None:
        self._schedule()
        self._errors[operation, life_of(getcurrent())] += 1
        mark_failure_reported(error)
        fail_task()
        note_task_failure(operation)
        note_failure(getcurrent(), time.monotonic_ns())
        if life := life_of(getcurrent()):  # the user may stop before the calls are paired
            life.note_failed_request(operation)

    @guarded
    def _fold_newest(self, rows: dict[str, Any]) -> None:
        """Hide credentials in the newest row of failures, and merge it with one that differs only in ids."""
        key, row = next(reversed(rows.items()))
        original, row.error = row.error, self._quoted.hidden_in(row.name, row.error)
        is_message = isinstance(row.error, CatchResponseError)
        text = redact(text_of(row.error, str)) if is_message else StatsError.parse_error(row.error)
        if (folded := self._texts.row(f"{row.method} {row.name}", text)) != text:
            row.error = CatchResponseError(folded) if is_message else folded
        if row.error is not original:
            folded_key = StatsError.create_key(row.method, row.name, row.error)
            if (earlier := rows.setdefault(folded_key, rows.pop(key))) is not row:
                earlier.occurred()

    def parts(self) -> Iterator[None]:
        """Record the pending calls now. The recorder calls this before it flushes."""
        self._record()
        return iter(())

    def _schedule(self) -> None:
        note_activity(now_ns := time.monotonic_ns())
        if life := life_of(getcurrent()):  # its task may end before the calls are paired
            life.service.note_activity(now_ns)
            _count_if_indirect(getcurrent())
        if not self._requests and not self._errors:
            get_hub().loop.run_callback(self._record)

    def _record(self) -> None:
        requests, errors, self._requests, self._errors = self._requests, self._errors, [], Counter()
        unpaired = errors - Counter((operation, life) for operation, *_, life in requests)
        requests += [(operation, None, time.monotonic_ns(), 0, life) for operation, life in unpaired.elements()]
        for operation, took_ns, return_ns, late_ns, life in requests:
            recorder.evidence.custom.add(operation)
            outcome = FAILED if errors[operation, life] > 0 else OK
            record_request(operation, took_ns, return_ns, outcome, late_ns, sender=sender_of(life))
            count_foreign_request(life, operation, outcome, took_ns or 0, return_ns)
            errors[operation, life] -= 1


def _with_lateness(response_time: Any) -> Any:
    """Return the time since a request was due, for Locust's table, which scripts and the web UI read."""
    took_ns = _ns(response_time, NS_PER_MS)
    if took_ns and (late_ns := lateness_ns(time.monotonic_ns() - took_ns)):
        return float(response_time) + late_ns / NS_PER_MS
    return response_time


def _recording_caller(caller: FrameType | None) -> str:
    """Return the function that records this call of Locust's statistics anyway; "" if it comes from a script."""
    for _ in range(_CALLERS_SEARCHED):
        if caller is None:
            break
        if (name := caller.f_code.co_qualname) in _RECORDING_CALLERS:  # each use of `f_code` calls audit hooks
            return name
        caller = caller.f_back
    return ""


def _was_recorded(operation: str, took_ns: int | None) -> bool:
    """Whether the scenario has just recorded this same request itself, before it fired the event."""
    newest, recorder.latency.newest = recorder.latency.newest, None
    return newest is not None and newest[0] == operation and abs(newest[1] - (took_ns or 0)) <= _ROUNDING_NS


def _returned_ns(start_time: Any, took_ns: int | None, now_ns: int, wall_ns: int) -> int:
    """Return when the reply arrived, on the monotonic clock. `start_time` is in seconds since the epoch."""
    start_ns = _ns(start_time, NS_PER_S)
    if start_ns is None or took_ns is None:
        return now_ns
    ago_ns = wall_ns - start_ns - took_ns
    return now_ns - ago_ns if 0 <= ago_ns <= _MAX_EVENT_DELAY_NS else now_ns


def _ns(value: Any, ns_per_unit: float) -> int | None:
    """Convert a time to nanoseconds. Returns None unless it is a finite, nonnegative number."""
    if type(value) is float:
        return int(value * ns_per_unit) if 0.0 <= value < math.inf else None
    try:
        is_time = math.isfinite(value) and value >= 0  # any number: numpy's, Decimal, Fraction
    except TypeError, ValueError, OverflowError:
        return None
    return int(float(value) * ns_per_unit) if is_time else None


def _on_master_request(**event: Any) -> None:
    """A master has no users. Outside its listeners, it only notes failures for groups."""
    if recorder.latency.listeners_since_ns is not None:
        OthersRequests()(**event)
    elif event.get("exception"):
        note_failure(getcurrent(), time.monotonic_ns())


def record_all_requests(environment: Environment) -> None:
    """Start recording the requests of other clients."""
    recorder.on_lost_batch = internal_errors.add_and_log
    if isinstance(environment.runner, MasterRunner):
        environment.events.request.add_listener(_on_master_request)
    else:
        add_recording_listener(environment.events.request, OthersRequests())
        environment.events.test_start.add_listener(LoggedRequests(environment.stats).on_test_start)
        track_stock_clients(environment)
