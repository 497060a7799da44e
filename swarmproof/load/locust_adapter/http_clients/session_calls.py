"""The hooks of Locust's and swarmproof's HTTP sessions, which add the name and the script's decision to attempts."""

import functools
import inspect
from collections.abc import Callable
from itertools import takewhile
from typing import Any, Final

from swarmproof.load.locust_adapter.attempts.request_events import note_report
from swarmproof.load.locust_adapter.http_clients.caught_responses import script_result
from swarmproof.load.locust_adapter.patches import Function
from swarmproof.records.tracking.call_log import CallLog, current_log, log_for
from swarmproof.records.tracking.call_outcomes import Answer, CallOutcome, Decision

#: Each takes the session, the arguments of `request` by name, and a function that sends it. It returns the response.
#: They are called while anybody subscribes to attempts.
INTERCEPTORS: Final[list[Callable[[Any, dict[str, Any], Callable[[], Any]], Any]]] = []


def observe_call(session: Any, arguments: dict[str, Any], send: Callable[[], Any]) -> Any:
    """Make one call of a session's `request`, and return its response."""
    send = functools.partial(_send_logged, session, arguments, send)
    for interceptor in INTERCEPTORS:
        send = functools.partial(interceptor, session, arguments, send)
    return send()


def observing(request: Function) -> Function:
    """Return the `request` method of a stock session with `observe_call` around it."""
    _, *names = inspect.signature(request).parameters

    def observed(session: Any, method: Any, url: Any, *rest: Any, **named: Any) -> Any:
        if not INTERCEPTORS and log_for(method) is None:
            return request(session, method, url, *rest, **named)
        arguments = dict(zip(names[2:], rest, strict=False), method=method, url=url, **named)
        return observe_call(session, arguments, functools.partial(request, session, method, url, *rest, **named))

    return observed


def _send_logged(session: Any, arguments: dict[str, Any], send: Callable[[], Any]) -> Any:
    if (log := log_for(arguments["method"])) is None:
        return send()
    before = log.last
    log.name = str(arguments.get("name") or getattr(session, "request_name", None) or arguments["url"])
    try:
        response = send()
    finally:
        log.name = ""
    if log.last is not None and log.last is not before:
        if log.in_block and not arguments.get("stream", getattr(session, "stream", False)):
            log.last.note_graphql_errors(lambda: response.content)
        if arguments.get("catch_response"):
            *earlier, last = log.since(before)
            response.wire_attempts = [last, *takewhile(lambda hop: hop.answer is Answer.REDIRECT, reversed(earlier))]
    return response


def leave_observed(leave: Function, response: Any, raised: tuple[Any, Any, Any], failure: Callable[[], object]) -> Any:
    """End the with-block of a response that has `wire_attempts`: its attempt, and the redirects that led to it.

    `leave` is its `__exit__`, and `failure` gives the error that its client has found.
    """
    calls: list[CallOutcome] = vars(response).pop("wire_attempts")
    log, result = current_log() or CallLog(), script_result(response)
    if result is not None or raised[0] is not None:
        for call in calls:
            call.decision = Decision.FAILED if result is None else Decision.ACCEPTED if result else Decision.REJECTED
    try:
        return log.stating(leave, response, *raised)
    finally:
        note_report(calls[0], has_failed=failure() is not None)
