"""The `toggle` call of an `F00DUser`, with its retries and the checks of a reply. session.py reads the replies."""

from collections.abc import Mapping
from time import monotonic_ns
from typing import Any, Final, Self

import gevent
from tenacity import Retrying, retry_if_exception, stop_after_attempt, wait_exponential, wait_random
lazy from locust import User

from swarmproof.client.calls.checking import CheckingClient
from swarmproof.client.connections.base import BaseConnection
from swarmproof.client.connections.connection_counts import count_connection
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.expectations import ANY
from swarmproof.client.recording.failures import (
    CheckFailed,
    ConnectFailed,
    ConnectionLost,
    ReplyTimeout,
    RequestFailure,
)
from swarmproof.client.request import REFUSED
from swarmproof.core.units import NS_PER_MS
from swarmproof.load import options
from swarmproof.load.locust_adapter.task_starts import has_fresh_sessions
from swarmproof.load.options import OptionMistake
from swarmproof.load.rehearsal.hooks import Rehearsal
from swarmproof.protocols.f00d import MAGIC, PACKET_TAILS, RAW_ACK, TOGGLE, packet_heads, wrong_member
from swarmproof.protocols.json_text import dump_json
from swarmproof.records.measurements.violations import ACK, PAYLOAD
from swarmproof.records.service.reply_gaps import GapKind
from swarmproof.users.f00d.metrics import CONNECTION_FAILED, TIMEOUT, DeviceMetrics, samples, shared_metrics
from swarmproof.users.f00d.session import ACK_SESSIONS, FramedAck, RawAck, SingleFramedAckSession
lazy from swarmproof.users.f00d.user import F00DUser

#: The failures without a reply, which are retried.
RETRIED: Final = (ConnectFailed, ConnectionLost, ReplyTimeout)
#: The members of a framed acknowledgement that are always compared. So is `state`, if it is a boolean.
_COMPARED: Final = frozenset({"opcode", "msg_id", "device_id"})
_ACK_BYTES: Final = len(RAW_ACK)


class F00DClient(CheckingClient):
    """`self.client` of an `F00DUser`: sends toggle commands for one device and retries unanswered ones."""

    request_type = "f00d"
    timeout_option = "f00d_timeout"

    def __init__(self, user: F00DUser, endpoint: Endpoint) -> None:
        parsed = user.environment.parsed_options
        self._ack: str = options.value(parsed, "ack")
        self._framed = self._ack == "framed"
        self._reuses = wants_reuse(parsed)
        if self._ack == "any" and self._reuses:
            raise OptionMistake("--ack any accepts any reply as the acknowledgement: leave out --f00d-connections")
        self.connect_timeout_s: float = options.value(parsed, "f00d_connect_timeout")
        self.retry_delay_s: float = options.value(parsed, "f00d_retry_delay")
        self.retry_jitter_s: float = options.value(parsed, "f00d_retry_jitter")
        self.attempts: int = options.value(parsed, "attempts")
        self.connects_ahead = self._reuses
        self._new_session = SingleFramedAckSession if self._framed and not self._reuses else ACK_SESSIONS[self._ack]
        self._retrying = Retrying(
            stop=stop_after_attempt(self.attempts),
            wait=wait_exponential(multiplier=self.retry_delay_s) + wait_random(0, self.retry_jitter_s),
            retry=retry_if_exception(lambda error: isinstance(error, self.retried)),
            before_sleep=self._before_retry,
            sleep=gevent.sleep,
            reraise=True,
        )
        # Connecting is part of each request, whose time would otherwise include a turn of all other users.
        self._endpoint = endpoint = endpoint._replace(at_once=not self._reuses)
        self.device_id = user.device_id
        self.heads = packet_heads(self.device_id)
        class_name = type(user).__name__
        self.metrics = shared_metrics(class_name) if has_fresh_sessions(class_name) else DeviceMetrics(self.device_id)
        #: Whether the user's `check(sent, received)` examines each reply.
        self.has_check: bool = getattr(user, "checks_acknowledgements", False)
        #: By state, the members of a framed acknowledgement that has passed. An equal one needs no second check.
        self._accepted: list[dict[str, Any] | None] = [None, None]
        self._first_failure: RequestFailure | None = None
        super().__init__(user, endpoint)
        self.recording.compares_replies = type(self) is F00DClient  # a subclass may check less

    @property
    def retried(self) -> tuple[type[RequestFailure], ...]:
        """In a cluster, a command that one node may have applied is not sent to another."""
        return (ConnectFailed,) if (self.user_url or self._endpoint).nodes else RETRIED

    def for_lane(self, user: User) -> Self:
        lane = super().for_lane(user)
        if not self._reuses:
            lane.connection = lane.make_connection_to(self._endpoint)
        return lane

    @property
    def reuses_connections(self) -> bool:
        """Whether packets share a connection (`--f00d-connections reuse`) instead of each attempt opening one."""
        reuses: bool = self._reuses
        return reuses

    def toggle(self, state: bool, *, expect: Any = ANY) -> bool:
        """Switch the device on (True) or off. Returns whether it acknowledged; a failure is recorded, not raised.

        An unanswered command is sent up to `--attempts` times, which count as one request. A wrong acknowledgement
        fails at once. `expect` is as for `JsonRpcUser`. It applies to the JSON object of a framed acknowledgement, and
        otherwise to the bytes of the reply.
        """
        life = self.request_life
        if (intended_ns := life.begin(TOGGLE)) == REFUSED:
            return False
        self._first_call_ns = self._call.return_ns = self._attempts_made = 0
        started_ns = monotonic_ns() if samples.collect else 0
        failure: RequestFailure | None = None
        received = None
        try:
            try:
                reply = self._attempt(state)
            except self.retried as first:
                self._first_failure = first
                reply = self._retrying(self._attempt_again, state)
            received = reply[1]  # the bytes or the members
            if (accepted := self._accepted[state]) is not None:
                accepted["msg_id"] = self._call.request_id
            if expect is not ANY or accepted is None or accepted != received:
                failure = self._check_and_remember(reply, state, expect)
        except RequestFailure as caught:
            failure = caught
        except BaseException as error:
            life.interrupted(TOGGLE, intended_ns, self._call, error, call_ns=self._first_call_ns)
            raise
        call_ns, return_ns = self._first_call_ns, self._call.return_ns
        if failure is not None:
            msg_id = self._call.request_id
            sent = self._packet(state, msg_id) if call_ns else self.payload_of(state)
            life.failed(
                TOGGLE, intended_ns, call_ns, monotonic_ns(), failure, sent=sent, reply=received, request_id=msg_id
            )
            return False
        if started_ns and self._attempts_made == 1:
            samples.add((return_ns - started_ns) / NS_PER_MS)
        life.succeeded(TOGGLE, intended_ns, call_ns or intended_ns, return_ns, _ACK_BYTES, received, state, None)
        return True

    def payload_of(self, request: bool) -> dict[str, Any]:
        """Internal: return the members of a packet, apart from its id."""
        return {"opcode": TOGGLE, "device_id": self.device_id, "state": request}

    def payload_with_id(self, request_id: int, request: bool) -> dict[str, Any]:
        return self._packet(request, request_id.to_bytes(8).hex())

    def _encode(self, request_id: int, request: bool) -> tuple[str, bytes, bool]:
        msg_id = request_id.to_bytes(8).hex()  # faster than formatting
        return msg_id, self.heads[request] + msg_id.encode() + PACKET_TAILS[request], request

    def _attempt_again(self, state: bool) -> Any:
        # Tenacity is slow, so it starts only after a failure, which is replayed here as its first attempt.
        if self._first_failure is not None:
            first, self._first_failure = self._first_failure, None
            raise first
        return self._attempt(state)

    def _attempt(self, state: bool) -> Any:
        metrics, call = self.metrics, self._call
        self._attempts_made += 1
        if not self._reuses:
            # The last attempt's connection may still be listening for a second acknowledgement.
            self.connection = self._connection_to(self._endpoint)
        connection = self.connection
        try:
            if not connection.is_open:
                connection.open(deadline_s=0, attempt_timeout_s=self.connect_timeout_s)
                if self._reuses:
                    count_connection(self.user, connection.session)
            if Rehearsal.journal:  # it learns from `_encode` what is sent
                msg_id, data, _ = self._encode(connection.next_id(), state)
            else:  # the same, inlined
                msg_id = connection.next_id().to_bytes(8).hex()
                data = self.heads[state] + msg_id.encode() + PACKET_TAILS[state]
        except ConnectFailed:
            metrics.not_sent.inc()
            raise
        call.call_ns = 0
        try:
            reply = connection.exchange(msg_id, data, call)
        except ReplyTimeout:
            metrics.sent.inc()
            metrics.not_received.inc()
            raise
        except ConnectionLost:
            metrics.not_sent.inc()
            raise
        except CheckFailed:
            metrics.sent.inc()
            metrics.decode_error(_decode_reason(connection))
            raise
        finally:
            self._first_call_ns = self._first_call_ns or call.call_ns
            if not self._reuses:
                connection.close_later()
                if self.failover is not None:  # another lane may have connected elsewhere meanwhile
                    self.recording.use_node(connection.endpoint.address)
        metrics.acknowledged(call.return_ns - call.call_ns)
        return reply

    def _check_and_remember(self, reply: FramedAck | RawAck, state: bool, expect: Any) -> RequestFailure | None:
        failure = self._check_result(TOGGLE, reply, state, expect)
        has_only_our_checks = expect is ANY and not self.has_check and self.recording.compares_replies
        if failure is None and has_only_our_checks and isinstance(reply, FramedAck):
            # A `state` of 1 equals true, but is listed as unchecked, so it cannot stand for a boolean.
            is_plain = isinstance(reply.members.get("state", state), bool)
            self._accepted[state] = dict(reply.members) if is_plain else None
        return failure

    def _check(self, name: str, reply: FramedAck | RawAck, expected: bool) -> RequestFailure | None:
        return self._check_result(name, reply, expected, ANY)

    def _check_result(self, name: str, reply: FramedAck | RawAck, sent: bool, expect: Any) -> RequestFailure | None:
        received: Any
        if isinstance(reply, RawAck):
            received = reply.data
            has_no_members = received == RAW_ACK or received.startswith(MAGIC.to_bytes(2))
            if has_no_members and isinstance(expect, dict):
                raise TypeError("expect= with a dict needs the members of a framed acknowledgement; use --ack framed")
            self.recording.note_gap(name, GapKind.BARE if self._ack == "raw" else GapKind.ANY)
        else:
            received = reply.members
            if reply.request_id != self._checked_id:
                return self._wrong_ack(ACK, name, sent, received, "msg_id")
            if member := wrong_member(received, self.device_id, sent):
                return self._wrong_ack(PAYLOAD, name, sent, received, member)
            if not self.has_check:
                self.note_gaps(received, expect)
        if self.has_check and (failure := self._run_check(name, self._packet(sent, self._checked_id), received)):
            return failure
        return None if expect is ANY else self._compare(name, received, expect, sent)

    def _wrong_ack(self, kind: str, name: str, state: bool, ack: Mapping[str, Any], member: str) -> RequestFailure:
        packet, detail = self._packet(state, self._checked_id), f"{member} differs from the request's"
        expected, text = dump_json({member: packet[member]}), f"{kind}: {detail}"
        return self._violation(kind, name, expected, dump_json(ack), detail, text=text, sent=dump_json(packet))

    def shown_request(self, sent: dict[str, Any] | bool) -> bytes:
        return dump_json(sent if isinstance(sent, dict) else self._packet(sent, self._checked_id))

    def note_gaps(self, members: Mapping[str, Any], expect: Any = ANY) -> None:
        """Internal: record the parts of a framed acknowledgement that neither we nor `expect` compare."""
        if expect is not ANY and not isinstance(expect, dict):
            return  # it sees the whole reply
        others = members.keys() - _COMPARED
        if isinstance(members.get("state"), bool):
            others.remove("state")
        elif "state" not in members:
            self.recording.note_gap(TOGGLE, GapKind.ABSENT, "state")
        for member in others:
            if expect is ANY or not any(f"{path}.".startswith(f"{member}.") for path in expect):
                self.recording.note_gap(TOGGLE, GapKind.MEMBER, member)

    def _packet(self, state: bool, msg_id: str) -> dict[str, Any]:
        return {"opcode": TOGGLE, "device_id": self.device_id, "msg_id": msg_id, "state": state}

    def _before_retry(self, state: Any) -> None:
        self.recording.resends(TOGGLE, state.outcome.exception())
        self.recording.awaits_retry(TOGGLE, state.outcome.exception(), state.upcoming_sleep)
        timed_out = isinstance(state.outcome.exception(), ReplyTimeout)
        self.metrics.retransmit(TIMEOUT if timed_out else CONNECTION_FAILED)

    def _session(self) -> ProtocolSession:
        return self._new_session()


def wants_reuse(parsed_options: Any) -> bool:
    """Whether packets share a connection (`--f00d-connections reuse`)."""
    return bool(options.value(parsed_options, "f00d_connections") == "reuse")


def _decode_reason(connection: BaseConnection) -> str:
    error = connection.session.error
    return error.reason if error is not None else "unreadable"
