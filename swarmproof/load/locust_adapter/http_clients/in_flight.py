"""Requests of Locust's own HTTP clients for which no `request` event is fired.

HttpUser and FastHttpUser report a request when it ends. One that is still in flight when its user is stopped is
recorded here, with the time that it had waited. One whose `with` block is left by an exception counts as
`raised_blocks` says. Requests that their libraries send again are noticed here too, and streamed responses are handed
to `stock_streams`.
"""

import functools
import inspect
import sys
import time
import traceback
from collections.abc import Callable
from typing import Any, Final, NamedTuple

from gevent import GreenletExit, Timeout, getcurrent
from geventhttpclient.connectionpool import ConnectionPool
from geventhttpclient.response import HTTPConnectionClosed
from locust import User, clients
from locust.contrib import fasthttp
from locust.env import Environment
from locust.event import EventHook
from locust.exception import CatchResponseError
from requests import PreparedRequest, RequestException, Response
from requests import Timeout as RequestsTimeout
from urllib3 import Retry

from swarmproof.load.locust_adapter.http_clients.caught_responses import keep_ok_from_raising
from swarmproof.load.locust_adapter.http_clients.raised_blocks import (
    fail_if_unhandled,
    is_stream_given_up,
    withdraw_successes,
)
from swarmproof.load.locust_adapter.http_clients.session_calls import INTERCEPTORS, leave_observed, observing
from swarmproof.load.locust_adapter.http_clients.stock_streams import StockStream, iter_events
from swarmproof.load.locust_adapter.http_clients.unread_replies import measure_unread_replies
from swarmproof.load.locust_adapter.listeners import ENDINGS, add_recording_listener
from swarmproof.load.locust_adapter.patches import add_method, wrap
from swarmproof.load.locust_adapter.runtime.hidden_exceptions import note_hidden_exception
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.locust_adapter.task_starts import lateness_ns, note_request, take_lateness_ns
from swarmproof.load.tracking.call_log import LISTENERS, OBSERVERS
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.hidden_failures import (
    DROPPED,
    fail_afterwards,
    observe_resend,
    observe_unfinished_body,
    was_closed_while_idle,
)
from swarmproof.load.tracking.internal_errors import bookkeeping, internal_errors
from swarmproof.load.tracking.latest_reply import LATEST_REPLY
from swarmproof.load.tracking.lineage import note_loss
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.redirect_steps import FOLLOWING, RedirectStep, count_step
from swarmproof.load.tracking.request_watches import WATCHES
from swarmproof.load.tracking.stream_life import leave_all, never_began
from swarmproof.load.tracking.task_failures import note_task_failure
from swarmproof.load.tracking.user_life import count_foreign_request, life_of, sender_of
from swarmproof.records.histories.attempts import READING
from swarmproof.records.measurements.latency import CANCELLED, FAILED, OK
from swarmproof.records.measurements.latency_recorder import BY_CLIENT
from swarmproof.records.measurements.senders import NO_SENDER
from swarmproof.records.service.control_counts import control_counts

#: A response time that the histograms would store as 0 means, like None, that the event was not timed.
_LEAST_TIME_NS = 1_000


class _Request(NamedTuple):
    session: Any
    method: Any
    url: Any
    name: Any
    params: Any
    call_ns: int

    def operation(self) -> str:
        """The name that Locust would have given it."""
        name = self.name
        if not name and isinstance(self.session, clients.HttpSession):
            prepared = PreparedRequest()
            try:
                prepared.prepare_url(self.session._build_url(self.url), self.session.params)
                prepared.prepare_url(prepared.url or "", self.params)
                name = prepared.path_url
            except RequestException:
                pass
        return recorder.names.operation(self.method, name or self.url)


#: Where the two clients read a whole body.
_READING_BODY = (vars(Response)["content"].fget.__code__, fasthttp.FastResponse._content.__code__)

#: By the greenlet that waits for the response.
_in_flight: dict[Any, _Request] = {}
#: By greenlet, why the attempts of FastHttpUser's current request failed; "" for a connection closed while idle.
_failed_attempts: dict[Any, list[str]] = {}
#: A master records no requests, but may observe attempts.
_is_tracking = False
#: A session that reports to another hook, as scripts make for requests that are not load, is not counted.
_request_event: EventHook | None = None
#: The attribute of a response in `ControlCounts.withheld`, until its block ends: whether it had an error.
_WITHHELD: Final = "_swarmproof_withheld"
#: The attribute of a response whose last redirect went wrong. A with-block reports it after the request has ended.
_LAST_STEP: Final = "_swarmproof_step"


def mark_reported(greenlet: Any = None) -> bool:
    """Note that a greenlet, by default the current one, has fired an event. Returns whether it was in a request."""
    return _in_flight.pop(getcurrent() if greenlet is None else greenlet, None) is not None


def waiting_greenlets() -> list[Any]:
    """Those that have a request in flight."""
    return list(_in_flight)


def last_request_ns(user: User) -> int:
    """When the last request of a user's HTTP client ended, whether it was reported or not; 0 without such a request."""
    client = vars(user).get("client")
    is_stock = isinstance(client, clients.HttpSession | fasthttp.FastHttpSession)
    return vars(client).get("_idle_since_ns", 0) if is_stock else 0


def cancel_remaining() -> None:
    """At the end of a test: Locust does not stop the greenlets that tasks have spawned."""
    for greenlet in list(_in_flight):
        _cancel(greenlet)
    leave_all()


@guarded
def _cancel(greenlet: Any) -> None:
    if request := _in_flight.pop(greenlet, None):
        operation = request.operation()
        _end_step(greenlet, request, None)
        control_counts.sent += 1
        recorder.evidence.heard.add(operation)
        due_ns = request.call_ns - note_request(greenlet, request.call_ns)
        now_ns = time.monotonic_ns()
        count_foreign_request(life_of(greenlet), operation, CANCELLED, now_ns - request.call_ns, now_ns)
        recorder.latency.cancelled(operation, due_ns, request.call_ns, now_ns, sender_of(life_of(greenlet)))


def _tracking_request(request: Callable[..., Any]) -> Callable[..., Any]:
    observed = observing(request)
    _, _, _, *names = inspect.signature(request).parameters
    caught_at = names.index("catch_response")

    def tracked(self: Any, method: Any, url: Any, *arguments: Any, **named: Any) -> Any:
        is_observed = LISTENERS and (INTERCEPTORS or OBSERVERS or method not in READING)
        if not _is_tracking:
            if is_observed:
                return observed(self, method, url, arguments, named)
            return request(self, method, url, *arguments, **named)
        greenlet = getcurrent()
        name = (arguments[0] if arguments else named.get("name")) or getattr(self, "request_name", None)
        fields = self, method, url, name, named.get("params"), time.monotonic_ns()
        sent = _in_flight[greenlet] = tuple.__new__(_Request, fields)  # without the constructor's Python frame
        response = None
        is_streamed = named.get("stream", vars(self).get("stream"))  # requests has a default in the session
        due_ns = sent.call_ns - lateness_ns() if is_streamed else 0
        try:
            if is_observed:
                response = observed(self, method, url, arguments, named)
            else:
                response = request(self, method, url, *arguments, **named)
            try:
                if self.request_event is _request_event:
                    control_counts.sent += 1
                    if arguments[caught_at] if len(arguments) > caught_at else named.get("catch_response"):
                        setattr(response, _WITHHELD, has_error := _has_failed(response))
                        control_counts.withheld += 1
                        control_counts.withheld_errors += has_error
                if is_streamed and response.status_code:
                    StockStream(response, sent.operation(), due_ns, is_caught=bool(named.get("catch_response")))
                if is_streamed and not 0 < (response.status_code or 0) < 400:
                    never_began(sent.operation(), due_ns, time.monotonic_ns(), is_timeout=_has_timed_out(response))
            except Exception as internal:
                internal_errors.add_and_log(internal)
                raise
            return response
        except (GreenletExit, Timeout) as error:
            _record_interruption(greenlet, sent, error, due_ns, is_streamed=is_streamed)
            raise
        finally:
            _in_flight.pop(greenlet, None)
            if FOLLOWING and greenlet in FOLLOWING:
                _end_step(greenlet, sent, response)
            LATEST_REPLY.keep((greenlet, method, name or url, sent.call_ns, None if is_streamed else response))
            self._idle_since_ns = time.monotonic_ns()
            if _failed_attempts and (failed := _failed_attempts.pop(greenlet, None)):
                _record_resends(sent, response, failed)

    return tracked


@bookkeeping
def _record_interruption(
    greenlet: Any, sent: _Request, error: BaseException, due_ns: int, *, is_streamed: bool
) -> None:
    if any(frame.f_code in _READING_BODY for frame, _ in traceback.walk_tb(error.__traceback__)):
        observe_unfinished_body(sent.operation(), time.monotonic_ns() - sent.call_ns)
    if isinstance(error, Timeout):  # the script's own
        now_ns = time.monotonic_ns()
        note_loss(greenlet, now_ns)
        note_task_failure(sent.operation())
        record_request(sent.operation(), now_ns - sent.call_ns, now_ns, FAILED, error="the script's timeout expired")
        if is_streamed:
            never_began(sent.operation(), due_ns, now_ns, is_timeout=True)
    else:
        _cancel(greenlet)


@bookkeeping
def _record_resends(sent: _Request, response: Any, failed: list[str]) -> None:
    is_answered = response is not None and response.status_code
    for why in filter(None, failed if is_answered else failed[:-1]):
        observe_resend(sent.operation(), why)


@bookkeeping
def _end_step(greenlet: Any, sent: _Request, response: Any) -> None:
    status = None if response is None else response.status_code or 0
    if (step := FOLLOWING.pop(greenlet, None)) and (end := step.end(status)):
        count_step(sent.operation(), step, end)
        if isinstance(response, fasthttp.ResponseContextManager):  # a copy of the event's response
            setattr(response.request_meta["response"], _LAST_STEP, step)


def failed_step_of(response: Any) -> RedirectStep | None:
    """Return the redirect in which a request of FastHttpUser has failed. Its response knows only one of the two."""
    if (
        not isinstance(response, fasthttp.FastResponse | fasthttp.ErrorResponse)
        or 0 < (response.status_code or 0) < 400
    ):
        return None
    return getattr(response, _LAST_STEP, None) or FOLLOWING.get(getcurrent())


def _tracking_redirect(rebuild_auth: Callable[..., Any]) -> Callable[..., Any]:
    """requests calls this only for a redirect, when it has prepared the next request."""

    def tracked(self: Any, prepared_request: Any, response: Any) -> Any:
        if (greenlet := getcurrent()) in _in_flight:
            earlier = FOLLOWING[greenlet].history if greenlet in FOLLOWING else ()
            history = earlier if response in earlier else (*earlier, response)  # later steps are prepared twice
            FOLLOWING[greenlet] = RedirectStep(
                prepared_request.method, prepared_request.url, time.monotonic_ns(), history
            )
        return rebuild_auth(self, prepared_request, response)

    return tracked


def _tracking_fast_redirect(redirect: Callable[..., Any]) -> Callable[..., Any]:
    def tracked(self: Any, *arguments: Any, **named: Any) -> None:
        redirect(self, *arguments, **named)
        if (greenlet := getcurrent()) in _in_flight:
            FOLLOWING[greenlet] = RedirectStep(self.method, str(self.url), time.monotonic_ns())

    return tracked


def _keeping_history(initialize: Callable[..., Any]) -> Callable[..., Any]:
    """Locust makes this response after an error. Without a history, it would name the request after its last step."""

    def tracked(self: Any, *arguments: Any, **named: Any) -> None:
        initialize(self, *arguments, **named)
        if step := FOLLOWING.get(getcurrent()):
            self.history = list(step.history)

    return tracked


def _has_timed_out(response: Any) -> bool:
    error = getattr(response, "error", None)
    cause = getattr(error, "original", error)  # geventhttpclient wraps it in RetriesExceeded
    return isinstance(cause, TimeoutError | Timeout | RequestsTimeout)


def _tracking_release(release: Callable[..., Any]) -> Callable[..., Any]:
    """geventhttpclient gives up a socket while it handles the error, and then tries another one."""

    def tracked(self: Any, sock: Any) -> Any:
        try:
            # A response that is still open at exit gets here without an error, when `getcurrent` would raise.
            if (
                isinstance(error := sys.exception(), HTTPConnectionClosed)
                and (request := _in_flight.get(getcurrent())) is not None
                and not exception_state(error).is_attempt_noted
            ):
                exception_state(error).is_attempt_noted = True
                idle_ns = request.call_ns - getattr(request.session, "_idle_since_ns", request.call_ns)
                is_idle = was_closed_while_idle(
                    sock, idle_ns, is_reset=isinstance(error.__context__, ConnectionResetError)
                )
                _failed_attempts.setdefault(getcurrent(), []).append("" if is_idle else DROPPED)
        except Exception as internal:
            internal_errors.add_and_log(internal)
            raise
        return release(self, sock)

    return tracked


def _tracking_error(handle: Callable[..., Any]) -> Callable[..., Any]:
    """FastHttpUser's agent returns the errors that `max_retries` applies to, and raises the others."""

    def tracked(self: Any, *arguments: Any, **named: Any) -> Any:
        error = handle(self, *arguments, **named)
        if getcurrent() in _in_flight:
            _failed_attempts.setdefault(getcurrent(), []).append(type(error).__name__)
        return error

    return tracked


def _tracking_retry(increment: Callable[..., Any]) -> Callable[..., Any]:
    """urllib3 calls this before each further attempt. It raises if there is to be none."""

    def tracked(self: Any, *arguments: Any, **named: Any) -> Any:
        retry = increment(self, *arguments, **named)
        try:
            if (request := _in_flight.get(getcurrent())) and retry.history and not retry.history[-1].redirect_location:
                last = retry.history[-1]
                observe_resend(
                    request.operation(), type(last.error).__name__ if last.error else f"status {last.status}"
                )
        except Exception as error:
            internal_errors.add_and_log(error)
            raise
        return retry

    return tracked


def _tracking_exit(leave: Callable[..., Any]) -> Callable[..., Any]:
    def tracked(self: Any, kind: Any, error: Any, trace: Any) -> Any:
        if "wire_attempts" in vars(self):
            return leave_observed(tracked, self, (kind, error, trace), lambda: self.request_meta.get("exception"))
        if not _is_tracking:
            return leave(self, kind, error, trace)
        if (had_error := vars(self).pop(_WITHHELD, None)) is not None:
            control_counts.withheld -= 1
            control_counts.withheld_errors -= had_error
        if streamed := vars(self).get("_streamed"):
            streamed.before_exit(self, error)
        try:
            is_handled = leave(self, kind, error, trace)
            if error is not None and not is_handled and self._manual_result is None:
                if had_error is not None:  # otherwise it is no part of the load, or an earlier block has reported it
                    _report_raised_block(self, leave, error, streamed)
            elif streamed:
                streamed.reported()
        except ENDINGS:  # of a listener
            note_hidden_exception(error)
            raise
        return is_handled

    return tracked


def _report_raised_block(
    response: Any, leave: Callable[..., Any], error: BaseException, streamed: StockStream | None
) -> None:
    """Report a request that Locust has left out, because `error` has ended its block."""
    if not _has_failed(response) and _record_without_event(response, error, streamed):
        return
    state = greenlet_state(getcurrent())
    state.last_success = None
    leave(response, None, None, None)
    if streamed:
        streamed.reported()
    if success := state.last_success:
        fail_if_unhandled(error, functools.partial(_withdraw, *success, sender_of(state.life)))


@bookkeeping
def _record_without_event(response: Any, error: BaseException, streamed: StockStream | None) -> bool:
    """Record a good response if its user is stopped, or the script gives it up or rejects it; otherwise False."""
    if isinstance(error, GreenletExit):
        if streamed:  # it was answered, and its stream is open
            _record(response, OK, streamed.head_ns)
        else:
            _record(response, CANCELLED)
    elif streamed and streamed.life and is_stream_given_up(error):
        event, since_ns, now_ns = response.request_meta, streamed.life.last_ns, time.monotonic_ns()
        operation, life = recorder.names.operation(event["request_type"], event["name"]), life_of(getcurrent())
        count_foreign_request(life, operation, CANCELLED, now_ns - since_ns, now_ns)
        recorder.latency.cancelled(operation, since_ns, since_ns, now_ns, sender_of(life))
    elif isinstance(error, AssertionError):
        _record(response, FAILED)
        note_loss(getcurrent(), None)  # no lost request explains the exception
    else:
        return False
    return True


def _withdraw(operation: str, return_ns: int, class_name: str, error: BaseException) -> None:
    method, _, name = operation.partition(" ")
    failure = CatchResponseError(f"the scenario's code raised: {type(error).__name__}")
    fail_afterwards(StockStream.stats, method, name, return_ns, failure, class_name=class_name)


def _on_user_error(exception: Any = None, **_: Any) -> None:
    withdraw_successes(exception)


def _has_failed(response: Any) -> bool:
    return bool(response.request_meta["exception"]) or not 0 < (response.status_code or 0) < 400


@guarded
def _record(response: Any, outcome: int, return_ns: int = 0) -> None:
    event = response.request_meta
    operation = recorder.names.operation(event["request_type"], event["name"])
    took_ns = int((event["response_time"] or 0) * 1e6)
    record_request(operation, took_ns, return_ns or time.monotonic_ns(), outcome, response=event["response"])


def record_request(
    operation: str,
    took_ns: int | None,
    return_ns: int,
    outcome: int,
    late_ns: int | None = None,
    *,
    sender: str = NO_SENDER,
    response: Any = None,
    error: Any = None,
) -> None:
    """Record a request of a client that does not record its own.

    A caller outside the request's greenlet passes `late_ns`, the lateness of its task, and the `sender`. It also counts
    the request for its user.
    """
    greenlet = getcurrent()
    state = greenlet_state(greenlet)
    if late_ns is None:
        late_ns = take_lateness_ns(greenlet, took_ns, return_ns) if state.task_part else 0
        life = state.life
        count_foreign_request(life, operation, outcome, took_ns or 0, return_ns)
        sender = NO_SENDER if life is None else life.class_name
    recorder.evidence.heard.add(operation)
    state.last_success = (operation, return_ns) if outcome == OK else None
    if took_ns is None or took_ns < _LEAST_TIME_NS:
        recorder.latency.record_untimed(operation, return_ns, outcome, sender)
    else:
        call_ns = return_ns - took_ns
        recorder.latency.record(operation, call_ns - late_ns, call_ns, return_ns, outcome, sender, BY_CLIENT)
        watch = WATCHES[operation, sender]
        if took_ns + late_ns > watch.floor_ns and outcome != CANCELLED:
            failure = error or ("the script reported a failure" if outcome == FAILED else None)
            watch.add(call_ns - late_ns, call_ns, return_ns, response, failure)


@functools.cache
def wrap_sessions() -> None:
    """Wrap the requests and with-blocks of Locust's sessions, for this module and for `session_calls`."""
    for session in (clients.HttpSession, fasthttp.FastHttpSession):
        wrap(session, "request", _tracking_request)
    for response in (clients.ResponseContextManager, fasthttp.ResponseContextManager):
        wrap(response, "__exit__", _tracking_exit)


@functools.cache
def _wrap_clients() -> None:
    global _is_tracking
    _is_tracking = True
    wrap_sessions()
    measure_unread_replies(_in_flight)
    keep_ok_from_raising()
    add_method(Response, "iter_events", iter_events)
    add_method(fasthttp.FastResponse, "iter_events", iter_events)
    for owner, name, tracking in (
        (ConnectionPool, "release_socket", _tracking_release),
        (fasthttp.LocustUserAgent, "_handle_error", _tracking_error),
        (Retry, "increment", _tracking_retry),
        (clients.HttpSession, "rebuild_auth", _tracking_redirect),
        (clients.ResponseContextManager, "__init__", _keeping_history),
        (fasthttp.FastRequest, "redirect", _tracking_fast_redirect),
    ):
        wrap(owner, name, tracking)


def track_stock_clients(environment: Environment) -> None:
    """From now on, in this process."""
    global _request_event
    StockStream.stats, _request_event = environment.stats, environment.events.request
    _wrap_clients()
    add_recording_listener(environment.events.user_error, _on_user_error)
