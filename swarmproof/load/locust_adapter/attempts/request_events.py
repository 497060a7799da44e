"""Locust's `request` event: it reports on an attempt that was observed, or is all that is known of one."""

import sys
from numbers import Real
from time import monotonic_ns
from typing import Any, Final

from swarmproof.core.network.grpc_codes import is_standard_read
from swarmproof.core.script_objects import attribute_of
from swarmproof.core.units import NS_PER_MS
from swarmproof.load.locust_adapter.frames import caught_by_locust
from swarmproof.load.locust_adapter.http_clients.session_calls import note_report
from swarmproof.load.tracking.call_log import CallLog, current_log, log_for, split_url
from swarmproof.load.tracking.call_outcomes import GRPC, CallKind, CallOutcome, ScriptDecision
from swarmproof.load.tracking.recorder import RecordedStart
from swarmproof.records.histories.attempts import READING, Delivery, ServerAnswer

#: A longer response time is not believed.
_MAX_RESPONSE_MS: Final = 86_400_000


def on_request(request_type: Any = "", name: Any = "", exception: Any = None, **details: Any) -> None:
    if (log := current_log()) is None or log.is_reporting:
        return
    if log_for(method := str(request_type).upper()) is None:
        return
    if isinstance(details.get("start_time"), RecordedStart) and (method == GRPC or not log.in_block):
        return  # our own client has reported the call
    log.drop_unobserved()
    status, took_ms = attribute_of(details.get("response"), "status_code"), details.get("response_time", 0)
    call = log.last if log.last and not log.last.is_reported else None
    if call is None or (status is None and call.request_type != method):
        is_timed = isinstance(took_ms, Real) and 0 <= float(took_ms) < _MAX_RESPONSE_MS
        sent_ns = monotonic_ns() - (int(took_ms * NS_PER_MS) if is_timed else 0)
        # An event of another type may time an SDK's request. Outside a block, the latest one may be long ago.
        if not (call and call.writes and (log.in_block or call.ended_ns > sent_ns)):
            call = _add(log, method, str(name), sent_ns, status, has_failed=bool(exception))
    call.name = str(name)
    note_report(call, has_failed=bool(exception))


# Our own clients may keep counting successes without an event (`swarmproof.client.recording.requests`).
on_request.skips_recorded = True  # type: ignore[attr-defined]


def _add(log: CallLog, method: str, name: str, sent_ns: int, status: object, *, has_failed: bool) -> CallOutcome:
    path, query = split_url(name)
    only_reads = method in READING or (method == GRPC and is_standard_read(path))
    call = CallOutcome(CallKind.EVENT, method, path, name, sent_ns, query, only_reads=only_reads, is_event=True)
    log.add_part(log.add(call), name)
    # `events.request.measure` reports a success when a `gevent.Timeout` or a kill passes through it.
    handled = sys.exception()
    is_interrupted = not isinstance(handled, Exception | None) and not caught_by_locust(handled)  # not in on_stop
    if isinstance(status, int) and 100 <= status <= 599:
        call.kind = CallKind.HTTP
        log.end_http(call, status)
    elif has_failed or is_interrupted:
        call.decision = ScriptDecision.FAILED
        log.end(call)
    else:
        call.answer = ServerAnswer.REPLY
        log.end(call, Delivery.ANSWERED)
    return call
