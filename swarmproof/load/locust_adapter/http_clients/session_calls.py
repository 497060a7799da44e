"""The hooks of Locust's and swarmproof's HTTP sessions, which add the name and the script's decision to attempts."""

import functools
import inspect
from collections.abc import Callable
from typing import Any, Final

from swarmproof.load.locust_adapter.http_clients.caught_responses import script_result
from swarmproof.load.locust_adapter.patches import Function
from swarmproof.load.tracking.call_log import CallLog, current_log, log_for
from swarmproof.load.tracking.call_outcomes import CallOutcome, ScriptDecision
from swarmproof.load.tracking.graphql import is_graphql
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.records.histories.attempts import ServerAnswer

#: Each takes the session, the arguments of `request` by name, and a function that sends it. It returns the response.
#: They are called while anybody subscribes to attempts.
INTERCEPTORS: Final[list[Callable[[Any, dict[str, Any], Callable[[], Any]], Any]]] = []


def intercept(session: Any, arguments: dict[str, Any], send: Callable[[], Any]) -> Any:
    """Make one call of a session's `request` through the `INTERCEPTORS`, and return its response."""
    for interceptor in INTERCEPTORS:
        send = functools.partial(interceptor, session, arguments, send)
    return send()


def observing(request: Function) -> Function:
    """Return the `request` method of a stock session, with the interceptors and `note_response`.

    It takes the arguments after the URL as a tuple and a dict, because unpacking them again is slow.
    """
    _, _, _, *names = inspect.signature(request).parameters

    def logged(session: Any, method: Any, url: Any, rest: tuple[Any, ...], named: dict[str, Any]) -> Any:
        if (log := log_for(method)) is None:
            return request(session, method, url, *rest, **named)
        before, given = log.last, dict(zip(names, rest, strict=False), **named) if rest else named
        log.name = str(given.get("name") or getattr(session, "request_name", None) or url)
        try:
            response = request(session, method, url, *rest, **named)
        finally:
            log.name = ""
        is_streamed = given.get("stream", getattr(session, "stream", False))
        note_response(log, before, response, given.get("catch_response", False), is_streamed)
        return response

    def observed(session: Any, method: Any, url: Any, rest: tuple[Any, ...], named: dict[str, Any]) -> Any:
        if not INTERCEPTORS:
            return logged(session, method, url, rest, named)
        arguments = dict(zip(names, rest, strict=False), method=method, url=url, **named)
        return intercept(session, arguments, functools.partial(logged, session, method, url, rest, named))

    return observed


def note_response(log: CallLog, before: CallOutcome | None, response: Any, is_caught: bool, is_streamed: bool) -> None:
    """Connect a session's response with its attempts, which are those after `before`."""
    if (last := log.last) is None or last is before:
        return
    if log.in_block and not is_streamed and is_graphql(last.request):
        last.note_graphql_errors(functools.partial(getattr, response, "content"))
    if is_caught:
        response.wire_attempts = calls = [last]
        for hop in log.calls[-2::-1] if len(log.calls) > 1 else ():
            if hop is before or hop.answer is not ServerAnswer.REDIRECT:
                break
            calls.append(hop)


def note_decision(response: Any, *, has_raised: bool) -> CallOutcome:
    """Note what the script made of a response with `wire_attempts`: its attempt, and the redirects that led to it.

    Returns that attempt, for `note_report`.
    """
    try:
        calls: list[CallOutcome] = response.wire_attempts
        del response.wire_attempts
        result = script_result(response)
        if result is not None or has_raised:
            for call in calls:
                call.decision = (
                    ScriptDecision.FAILED
                    if result is None
                    else ScriptDecision.ACCEPTED
                    if result
                    else ScriptDecision.REJECTED
                )
        return calls[0]
    except Exception as error:
        internal_errors.add_and_log(error)
        raise


def leave_observed(leave: Function, response: Any, raised: tuple[Any, Any, Any], failure: Callable[[], object]) -> Any:
    """End the with-block of a response that has `wire_attempts`.

    `leave` is its `__exit__`, and `failure` gives the error that its client has found.
    """
    kind, error, trace = raised
    call, log = note_decision(response, has_raised=kind is not None), current_log() or CallLog()
    before = log.is_reporting, log.is_covered  # as `CallLog.stating` does, without its slower call
    log.is_reporting = log.is_covered = True
    try:
        return leave(response, kind, error, trace)
    finally:
        log.is_reporting, log.is_covered = before
        note_report(call, has_failed=failure() is not None)


def note_report(call: CallOutcome, *, has_failed: bool) -> None:
    """Note the event of an attempt. Clients fail every 4xx by themselves, which is no decision of the script."""
    call.is_reported = True
    if has_failed and call.answer is ServerAnswer.REPLY and call.decision is None:
        call.decision = ScriptDecision.FAILED
