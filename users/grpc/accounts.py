"""When the calls of a channel are due, and how they are recorded."""

from time import monotonic_ns
from typing import TYPE_CHECKING, Any, Final

import gevent
from gevent import getcurrent

from swarmproof.client.base import BaseClient
from swarmproof.client.recording.failures import ConnectFailed, ReplyTimeout, ScriptTimeout
from swarmproof.client.request import BREAKER_OPEN, UNSCHEDULED, RequestLife
from swarmproof.core.script_objects import attribute_of
from swarmproof.load.locust_adapter.task_starts import note_request, note_request_end
from swarmproof.load.scheduling.timing.open_load import OpenPace
from swarmproof.load.scheduling.timing.pace import REFUSED_PAUSE_S, Pace, end_wait
from swarmproof.load.tracking.lineage import lineage
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.stream_life import StreamLife, never_began
from swarmproof.records.examples.payloads import MAX_MESSAGE_BYTES, size_note
from swarmproof.records.measurements.violations import SHAPE
from swarmproof.users.grpc.failures import BadStatus, Cancelled, GivenUp, Malformed
from swarmproof.users.grpc.rpc import Rpc
from swarmproof.users.grpc.sent_fields import GrpcRequest

if TYPE_CHECKING:
    from swarmproof.users.grpc.background import BackgroundRpc

_NOT_SEARCHED: Final = "(not kept: it may quote a credential of a request that was streamed or too large to search)"


class Accounts:
    """Those of a channel outside the load, which record nothing."""

    def due_ns(self) -> int:
        """Return when the current greenlet's next call is due; in open load, wait until then."""
        return monotonic_ns()

    def perform(self, rpc: Rpc) -> None:
        """Run a call to its end, and record it."""
        rpc.run()

    def life_of(self, rpc: Rpc) -> StreamLife | None:
        """The head of a streamed response has arrived. This runs in the event loop."""
        return None

    def on_streaming(self, rpc: BackgroundRpc) -> None:
        """A stream that has a `life` is still open after its head."""

    def after_start(self) -> None:
        """The current greenlet has started a call, and goes on without its response."""

    def after_wait(self, rpc: Rpc, arrived_ns: int) -> None:
        """What the current greenlet was waiting for arrived at this time."""


class LoadAccounts(Accounts):
    """Those of a user. Its lanes share the channel and the stubs, so the current greenlet tells whose pace applies.

    A greenlet that a task has spawned runs beside its lane, and must not move that lane's clock.
    """

    def __init__(self, client: BaseClient) -> None:
        self._recording = client.recording
        self._first = client
        self._lanes: dict[Any, BaseClient] = {}
        #: The clients of lanes whose greenlets are not known yet.
        self.new_lanes = [client]
        #: What records each lane's calls. They may end in the background, so only `after_wait` moves the lane's clock.
        self._endings: dict[BaseClient | None, RequestLife] = {}

    def _lane_of(self, greenlet: Any) -> BaseClient | None:
        if self.new_lanes:
            self._lanes |= {one.user.greenlet: one for one in self.new_lanes if one.user.greenlet is not None}
            self.new_lanes = [one for one in self.new_lanes if one.user.greenlet is None]
        return self._lanes.get(greenlet)

    def _parent_lane(self, greenlet: Any) -> BaseClient:
        return next(filter(None, map(self._lanes.get, lineage(greenlet))), self._first)

    def _ending(self) -> RequestLife:
        lane = self._lanes.get(current := getcurrent()) or self._parent_lane(current)
        if (ending := self._endings.get(lane)) is None:
            ending = self._endings[lane] = RequestLife(lane, UNSCHEDULED, self._recording)
        return ending

    def due_ns(self) -> int:
        current = getcurrent()
        if (lane := self._lanes.get(current) or self._lane_of(current)) is not None:
            return lane.request_life.begin(None)
        if any(attribute_of(one, "greenlet") is current for one in getattr(current, "args", ())):
            raise RuntimeError("this stub is on the channel of another user; make each user's stubs in its on_start")
        lane = self._parent_lane(current)
        if isinstance(lane.pace, OpenPace):
            return lane.request_life.begin(None)
        now_ns = monotonic_ns()
        return now_ns - note_request(current, now_ns)

    def after_start(self) -> None:
        recorder.has_background_calls = True
        self._recording.service.note_activity(monotonic_ns())
        if (lane := self._lanes.get(getcurrent())) is not None:
            Pace.returned(lane.pace, monotonic_ns())  # the caller goes on, but for a schedule the call has not ended
            lane.pace.has_yielded = False

    def after_wait(self, rpc: Rpc, arrived_ns: int) -> None:
        current = getcurrent()
        was_not_sent = not rpc.call_ns and rpc.is_over
        if (lane := self._lanes.get(current)) is not None:
            pace = lane.pace
            pace.returned(arrived_ns if arrived_ns > pace.ready_ns else pace.ready_ns, current)
            if was_not_sent:
                pace.refused()
        else:
            note_request_end(current, arrived_ns or monotonic_ns())
            if was_not_sent:
                gevent.sleep(REFUSED_PAUSE_S)

    def perform(self, rpc: Rpc) -> None:
        ending = self._endings.get(self._lanes.get(getcurrent())) or self._ending()
        if not ending.admit(rpc.method.path):
            rpc.abort(ConnectFailed(BREAKER_OPEN))
            if rpc.observer is not None:
                rpc.observer.on_end(rpc)
            return
        try:
            rpc.run()
        finally:
            if rpc.method.streams_responses:
                self._record_stream(ending, rpc)  # type: ignore[arg-type]  # it runs in the background
            else:
                self._record(ending, rpc)

    def _record(self, ending: RequestLife, rpc: Rpc) -> None:
        name, failure, due_ns, call_ns = rpc.method.path, rpc.failure, rpc.intended_ns, rpc.call_ns
        if failure is None or rpc.is_expected:
            length, sent, instead = rpc.received_bytes, rpc.sent_request, ""
            if length > MAX_MESSAGE_BYTES or not sent.is_searchable:
                sent, instead = sent.kept(), _instead_of_reply(rpc)
            ending.succeeded(name, due_ns, call_ns, rpc.return_ns, length, rpc.response, sent, failure, instead)
        elif isinstance(failure, GivenUp):
            end_wait()
            ending.failed(name, due_ns, call_ns, rpc.return_ns, ScriptTimeout(), sent=rpc.sent_request.kept())
        elif isinstance(failure, Cancelled):
            ending.cancelled(name, rpc.unanswered_since_ns(), call_ns)
        else:
            self._note_violation(rpc)
            ending.failed(name, due_ns, call_ns, rpc.return_ns, failure, sent=_sent_by_failed(rpc))

    def _note_violation(self, rpc: Rpc) -> None:
        if isinstance(rpc.failure, Malformed):
            detail, label = rpc.failure.detail, rpc.connection.label
            self._recording.violation(SHAPE, rpc.method.path, detail, request_id=rpc.id, connection=label)

    # -- a streamed response counts as a request at its head, and is failed afterwards if need be -------------------

    def life_of(self, rpc: Rpc) -> StreamLife:
        head_ns = max(rpc.connection.heard_ns, rpc.sent_ns)
        life = StreamLife(self._recording.operation(rpc.method.path), rpc.intended_ns, head_ns, self._recording.service)
        life.expect_events()
        return life

    def on_streaming(self, rpc: BackgroundRpc) -> None:
        self._record_head(self._ending(), rpc, rpc.call_ns or rpc.sent_ns)

    @staticmethod
    def _record_head(ending: RequestLife, rpc: BackgroundRpc, call_ns: int) -> None:
        ending.succeeded(rpc.method.path, rpc.intended_ns, call_ns, rpc.head_ns, 0, None, rpc.sent_request.kept(), None)

    def _record_stream(self, ending: RequestLife, rpc: BackgroundRpc) -> None:
        life, failure, recording = rpc.life, rpc.failure, self._recording
        has_failed = not (failure is None or rpc.is_expected or isinstance(failure, Cancelled))
        if life is None:
            self._record(ending, rpc)
            if failure is None:  # a response of trailers only
                self.life_of(rpc).complete(rpc.return_ns)
            elif has_failed or isinstance(failure, GivenUp):
                is_timeout = isinstance(failure, ReplyTimeout | GivenUp)
                never_began(recording.operation(rpc.method.path), rpc.intended_ns, rpc.return_ns, is_timeout=is_timeout)
            return
        if not rpc.is_counted:
            if has_failed:
                self._record(ending, rpc)
            else:
                self._record_head(ending, rpc, rpc.call_ns)
        elif has_failed and failure is not None:
            self._note_violation(rpc)
            failure.sent = _sent_by_failed(rpc)
            recording.turn_into_failure(rpc.method.path, rpc.head_ns, failure)
        if has_failed:
            (life.fail if isinstance(failure, BadStatus) else life.cut)(rpc.return_ns)
        elif failure is None or isinstance(failure, BadStatus):
            life.complete(rpc.return_ns)
            life.end_events()
        else:
            life.leave()


def _instead_of_reply(rpc: Rpc) -> str:
    """Return what an example shows if the response must not be kept, or ""."""
    if rpc.received_bytes > MAX_MESSAGE_BYTES:
        return size_note(rpc.received_bytes)
    return "" if rpc.sent_request.is_searchable or rpc.response is None else _NOT_SEARCHED


def _sent_by_failed(rpc: Rpc) -> GrpcRequest:
    return rpc.sent_request.kept(may_be_quoted=isinstance(rpc.failure, BadStatus))
