"""What the clients of all key-value stores have in common: every operation goes into the history that the judge reads.

An operation ends in one of three ways, and when in doubt it is `info`:

    ok      a node answered it: OK, NOT_FOUND, CAS_FAILED
    fail    surely not applied: every attempt was refused before it was proposed, or never sent
    info    some attempt may have been applied, now or later: a timeout, a lost connection, UNKNOWN

It is written down before the first byte leaves: what was sent is in the history, whatever happens to us. How one node
is asked once is a matter of each kind of store (`_attempt`), and so is what may be asked again.
"""

import itertools
from collections import deque
from collections.abc import Callable
from functools import partial
from time import monotonic_ns
from typing import Any, ClassVar, Final, Self, TypeGuard

import gevent
lazy from locust import User

from swarmproof.client.base import BUSY_BACKOFF_MAX_S, BUSY_BACKOFF_S, BUSY_RETRIES, BaseClient
from swarmproof.client.connections.node_choice import NodeChoice
from swarmproof.client.connections.request_ids import request_ids
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.failures import (
    CheckFailed,
    ConnectFailed,
    ConnectionLost,
    ReplyTimeout,
    RequestFailure,
    ServerRefused,
)
from swarmproof.client.recording.requests import ends_a_user
from swarmproof.client.recording.servers_words import servers_words
from swarmproof.client.request import REFUSED, RequestLife
from swarmproof.core.network.addresses import Host
from swarmproof.core.units import NS_PER_S
from swarmproof.load import options
from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.kv import (
    APPEND,
    BUSY,
    CAS,
    CAS_FAILED,
    DELETE,
    ERROR,
    GET,
    NOT_FOUND,
    NOT_LEADER,
    OK,
    PUT,
    UNKNOWN,
    WRITES,
    KvReply,
    KvRequest,
    Value,
)
from swarmproof.records.histories import operations
from swarmproof.records.histories.writers import Writer, record_writer
from swarmproof.records.measurements.violations import TYPE
from swarmproof.targets.stores.store import Standing, Store
from swarmproof.users.kv.cluster import Cluster, Node
from swarmproof.users.kv.reading import Reading

# One node gets this long for one attempt, then another is asked: a paused leader never answers, and the rest of
# the cluster elects a new one in less.
ATTEMPT_TIMEOUT_S: Final = 1.0
# Between rounds of attempts that found no leader: an election takes some hundred milliseconds.
NO_LEADER_PAUSE_S: Final = 0.02
NO_LEADER_PAUSE_MAX_S: Final = 0.2
# Refusals that last less than this may be redirections to the leader, or an election.
_REFUSED_FOR_S: Final = 1.0


# What each operation may be answered with, besides the refusals.
_RESULTS: Final = {
    PUT: {OK},
    APPEND: {OK},
    CAS: {OK, CAS_FAILED},
    DELETE: {OK, NOT_FOUND},
    GET: {OK, NOT_FOUND},
}

NO_LEADER: Final = "no leader was found in time"
OUTCOME_UNKNOWN: Final = "outcome unknown"

options.offer("timeout", "read_back")

_client_numbers = itertools.count()


class OutcomeUnknown(RequestFailure):
    """The operation may or may not have been applied."""


class ReadFailed(ConnectFailed):
    """The server was reached, but answered the read that tests a new connection with an error."""


class Attempts:
    """What is known of one operation while it is tried."""

    __slots__ = (
        "_previous",
        "anywhere",
        "doubtful",
        "failure",
        "first_call_ns",
        "node",
        "number",
        "read_as",
        "refusals",
    )

    def __init__(self, anywhere: bool) -> None:
        self.anywhere = anywhere  # any node will do, not only the leader
        self.number = 0
        self.refusals = 0  # nodes in a row that could not be connected to
        self.first_call_ns = 0
        self.doubtful = False  # some attempt may have been applied
        self.failure: RequestFailure | None = None  # of the last attempt
        self._previous: RequestFailure | None = None  # of the attempt before it
        self.node: Node | None = None  # the last that was asked
        self.read_as: tuple[Any, str] | None = None  # of a read: its recording and request name


class KvClient(BaseClient):
    """`self.client` of a key-value user: it finds the leader, retries, and records each operation in the history.

    An operation returns a `KvReply`, or None after recording a failure. After a failure a write may still have been
    applied; the history then has the status `info`. Retries end after `--timeout`.
    """

    request_type = "kv"
    fixed_timeout_s = ATTEMPT_TIMEOUT_S
    #: May a write whose outcome is unknown be sent again? Only where the store then applies it once.
    repeats_writes: ClassVar[bool] = True
    #: Does a read of an absent key name the delete that it saw? Where not, keys with many deletes are hard to judge.
    names_tombstones: ClassVar[bool] = True
    #: How many final reads may be in flight at one node.
    final_read_lanes = 1
    #: Does a cas that failed tell what it saw?
    tells_what_cas_saw: ClassVar[bool] = True
    #: Set in the client that does the final reads, which are no part of the load's statistics.
    reading: Reading | None = None
    #: Why a request to one given node last failed.
    last_error = ""

    def __init__(self, user: User, target: Host) -> None:
        self.deadline_s: float = options.value(user.environment.parsed_options, "timeout")
        self.read_back: int = options.value(user.environment.parsed_options, "read_back")
        host, port = target.addresses[0]
        super().__init__(user, Endpoint(host, port))
        self.cluster = self._cluster_at(target)
        built_in = not isinstance(user, Store) and type(self).__module__.startswith("swarmproof.")
        self._writer = Writer(type(user).__name__, target, built_in)
        #: See `KvUser.spares_replicas`.
        self.spares_replicas: bool = getattr(user, "spares_replicas", False)
        self._begin_session()

    def _begin_session(self) -> None:
        # One session for each lane: the cluster remembers the last sequence number of a client, so a client has
        # one operation under way at a time.
        _, self.client_id = request_ids.new_lane()
        self._seq = 0
        self._number = next(_client_numbers)
        if recorder.run is not None:
            record_writer(recorder.run, recorder.process, self._number, self._writer)
        self._acknowledged_by: Node | None = None  # its last write
        self._written: deque[str] = deque(maxlen=self.read_back)

    def for_lane(self, user: User) -> Self:
        lane = super().for_lane(user)
        lane._begin_session()
        return lane

    def close(self) -> None:
        self.cluster.close()

    def _cluster_at(self, target: Host) -> Cluster:
        """The nodes at the addresses of a host."""
        raise NotImplementedError

    def _attempt(self, request: KvRequest, node: Node, attempts: Attempts) -> KvReply | None:
        """Ask one node once. None when nothing came back; `attempts` then knows why, and whether it may count."""
        raise NotImplementedError

    def _why_not_here(self, reply: KvReply) -> str:
        """What the failure table says of a node that refused, if no other took the request in time."""
        return NO_LEADER

    def _label(self, node: Node) -> str:
        """What the violation log calls the connection to a node."""
        return node.address

    # -- operations ------------------------------------------------------------------------------------------------

    def put(self, key: str, value: Value) -> KvReply | None:
        """Set `key` to `value`. Returns the reply, or None if the write failed or its outcome is unknown."""
        return self._write(KvRequest(PUT, key, value))

    def append(self, key: str, value: Value) -> KvReply | None:
        """Add `value` to the end of `key`. Returns the reply, or None if the write failed or its outcome is unknown."""
        return self._write(KvRequest(APPEND, key, value))

    def cas(self, key: str, expect: Value | None, value: Value) -> KvReply | None:
        """Set `key` to `value` if it holds `expect` (None: if it is absent). Returns the reply, or None on failure.

        A mismatch is a successful request whose `reply.result` is CAS_FAILED.
        """
        return self._write(KvRequest(CAS, key, value, expect))

    def delete(self, key: str) -> KvReply | None:
        """Remove `key`. Returns the reply, or None if the write failed or its outcome is unknown."""
        return self._write(KvRequest(DELETE, key))

    def get(self, key: str, *, stale: bool = False, anywhere: bool = True, final: bool = False) -> KvReply | None:
        """Read `key`. Returns a reply whose `value` is None for an absent key, or None on failure.

        `anywhere` asks a random node instead of the leader, unless the store's replicas are asynchronous and the run
        neither states a claim nor has `--reads anywhere`. `stale` accepts a random node's local state, and exempts the
        read from the checks. `final` marks it in the history as a final read.
        """
        anywhere = stale or (anywhere and not self.spares_replicas)
        return self._operate(KvRequest(GET, key, stale=stale), anywhere=anywhere, final=final)

    def read_at(self, node: Node, key: str) -> KvReply | None:
        """Read `key` once at `node`, outside the history and the statistics. Returns None if there was no reply."""
        attempts = Attempts(anywhere=True)
        reply = self._attempt(KvRequest(GET, key), node, attempts)
        self._note_error(reply, attempts)
        return reply

    def standing_at(self, node: Node) -> Standing | None:
        """The node's role and replication position; None if it reports none."""
        return None

    def _note_error(self, reply: KvReply | None, attempts: Attempts) -> None:
        error = reply.error if reply is not None else attempts.failure.text if attempts.failure else ""
        self.last_error = error or self.last_error

    def new_id(self) -> int:
        """Return a number that is unique in this run. Put it into a value to tell that write from all others."""
        self._seq += 1
        return (self.client_id + self._seq * request_ids.step) & request_ids.mask

    def _write(self, request: KvRequest) -> KvReply | None:
        before = self._acknowledged_by
        reply = self._operate(request)
        if reply is not None:
            after = self._acknowledged_by
            if before is not None and after is not before:
                self._read_back(request.key)
            self._written.append(request.key)
        return reply

    def _read_back(self, key: str) -> None:
        """Another node leads: are the writes still there that the one before acknowledged last?"""
        for written in dict.fromkeys([*self._written, key]):
            self.get(written, anywhere=False)
        self._written.clear()

    # -- one operation ---------------------------------------------------------------------------------------------

    def _operate(self, request: KvRequest, *, anywhere: bool = False, final: bool = False) -> KvReply | None:
        life, op = self.request_life, request.op
        name = "get stale" if request.stale else op
        if (intended_ns := life.begin(name)) == REFUSED:
            return None
        if op in WRITES:
            self._seq += 1
            request = request._replace(client_id=self.client_id, seq=self._seq)
        history = recorder.operations
        identity = self._call.return_ns = 0
        attempts = Attempts(anywhere)
        attempts.read_as = (self.recording, name) if op == GET else None
        try:
            if history is not None:
                identity = history.invoke(
                    self._number,
                    op,
                    request.key,
                    request.value,
                    request.expect,
                    stale=request.stale,
                    final=final,
                    due_ns=intended_ns,
                )
            reply = self._try(op, partial(self._attempt, request), attempts, intended_ns)
        except BaseException as error:  # stopped: the history keeps it open, which is `info`
            self._record_interruption(life, name, intended_ns, attempts, error, sent=request)
            raise
        answered = reply is not None and attempts.failure is None
        call_ns, return_ns = attempts.first_call_ns, self._call.return_ns if answered else monotonic_ns()
        status = operations.OK if answered else operations.INFO if attempts.doubtful else operations.FAIL
        if history is not None and history is recorder.operations:
            self._complete(history, identity, request, status, return_ns=return_ns, reply=reply, attempts=attempts)
        if answered and reply is not None:
            if op in WRITES:
                self._acknowledged_by = attempts.node
            length = len(reply.value) if reply.value is not None else 0
            life.succeeded(name, intended_ns, call_ns or intended_ns, return_ns, length, reply, request, None)
            return reply
        failure = attempts.failure or ConnectFailed(NO_LEADER)
        if attempts.doubtful and not isinstance(failure, CheckFailed):
            failure = OutcomeUnknown(f"{OUTCOME_UNKNOWN}: {failure.text}")
        life.failed(name, intended_ns, call_ns, return_ns, failure, sent=request, unknown=attempts.doubtful)
        return None

    def _record_interruption(
        self, life: RequestLife, name: str, intended_ns: int, attempts: Attempts, error: BaseException, *, sent: Any
    ) -> None:
        """An operation that the store was still refusing when its user stopped has failed; it was not unanswered."""
        refusal, call_ns, now_ns = attempts.failure or attempts._previous, attempts.first_call_ns, monotonic_ns()
        is_persistent = now_ns - (call_ns or intended_ns) >= _REFUSED_FOR_S * NS_PER_S
        if not (ends_a_user(error) and isinstance(refusal, ServerRefused) and is_persistent):
            life.interrupted(name, intended_ns, self._call, error, call_ns=call_ns)
            return
        unknown = attempts.doubtful or attempts.failure is None  # another attempt was under way
        failure = OutcomeUnknown(f"{OUTCOME_UNKNOWN}: {refusal.text}") if unknown else refusal
        life.failed(name, intended_ns, call_ns or intended_ns, now_ns, failure, sent=sent, unknown=unknown)

    @staticmethod
    def _complete(
        history: Any,
        identity: int,
        request: KvRequest,
        status: str,
        *,
        return_ns: int,
        reply: KvReply | None,
        attempts: Attempts,
    ) -> None:
        if status != operations.OK or reply is None:
            text = attempts.failure.text if attempts.failure is not None else NO_LEADER
            history.complete(identity, status, return_ns=return_ns, attempts=attempts.number, error=text)
            return
        node = attempts.node.id if attempts.node is not None else None
        history.complete(
            identity,
            status,
            return_ns=return_ns,
            out=reply.value if request.op in (GET, CAS) else None,
            ok=reply.result == OK if request.op == CAS else None,
            version=reply.version,
            node=node,
            attempts=attempts.number,
        )

    def _try(
        self, op: str, attempt: Callable[[Node, Attempts], KvReply | None], attempts: Attempts, intended_ns: int
    ) -> KvReply | None:
        """Attempt after attempt until one is answered, one is surely wrong, or the time is over."""
        deadline_ns = monotonic_ns() + int(self.deadline_s * NS_PER_S)
        cluster = self.cluster
        pause_s, busy = NO_LEADER_PAUSE_S, 0
        # A read may begin at a node that failed earlier, because a node that was cut off is the likeliest to be stale.
        node = cluster.any_node() if attempts.anywhere else cluster.node_to_try()
        choice: NodeChoice[Node] | None = None
        while True:
            if _is_unanswered(attempts.failure):
                recording, name = attempts.read_as or (self.recording, op)
                recording.resends(name, attempts.failure)
            attempts.number += 1
            attempts._previous, attempts.failure = attempts.failure, None
            reply = attempt(node, attempts)
            if reply is not None:
                result = reply.result
                if result == NOT_LEADER:
                    attempts.refusals = 0
                    attempts.failure = ServerRefused(self._why_not_here(reply))
                    cluster.follow(reply.leader, node)
                elif result == UNKNOWN:
                    attempts.doubtful = True
                    attempts.failure = ServerRefused(servers_words(reply.error, "the leader lost its leadership"))
                    cluster.doubt(node)
                elif result == BUSY:
                    attempts.failure = ServerRefused("server busy", busy=True)
                    if busy == BUSY_RETRIES:
                        return None
                    pause_s = min(BUSY_BACKOFF_S * 2**busy, BUSY_BACKOFF_MAX_S)
                    busy += 1
                elif result == ERROR:
                    attempts.failure = ServerRefused(servers_words(reply.error))
                    return None
                elif result not in _RESULTS[op]:
                    attempts.failure = self._wrong_result(op, reply, node)
                    attempts.doubtful = True
                    return None
                else:
                    if op in WRITES and cluster.leader is None:
                        cluster.leader = node
                    return reply
            elif isinstance(attempts.failure, CheckFailed):
                return None
            else:
                cluster.doubt(node)
                self._tell_if_none_is_reachable(attempts, intended_ns)
            if attempts.doubtful and not self.repeats_writes and op in WRITES:
                return None
            if monotonic_ns() >= deadline_ns:
                return None
            choice = choice or NodeChoice(cluster.nodes)
            is_busy = reply is not None and reply.result == BUSY
            pauses = is_busy or not choice.note_failure(node)
            if pauses or isinstance(attempts.failure, ReplyTimeout):
                recording, name = attempts.read_as or (self.recording, op)
                recording.awaits_retry(name, attempts.failure, pause_s * pauses)
            if pauses:
                gevent.sleep(pause_s)
                pause_s = min(pause_s * 2, NO_LEADER_PAUSE_MAX_S)
            node = choice.choose() if attempts.anywhere else cluster.leader_to_retry(choice)

    def _tell_if_none_is_reachable(self, attempts: Attempts, intended_ns: int) -> None:
        """One node that refuses is the weather; all of them in a row is a cluster that is not there: a failure."""
        if not isinstance(attempts.failure, ConnectFailed):
            attempts.refusals = 0
            return
        attempts.refusals += 1
        if attempts.refusals == len(self.cluster.nodes):
            attempts.refusals = 0
            # An error from the server is no failure to connect. A write was not sent, so it counts only if it gives up.
            if not isinstance(attempts.failure, ReadFailed):
                self.recording.connection_attempt(intended_ns, monotonic_ns(), attempts.failure)
            elif attempts.read_as is not None:
                recording, name = attempts.read_as
                recording.failed(name, intended_ns, intended_ns, monotonic_ns(), attempts.failure)

    def _on_connect(self, started_ns: int, ended_ns: int, failure: ConnectFailed | None) -> None:
        if failure is None and self.reading is None:  # one that fails is told of when all nodes do
            self.recording.connection_attempt(started_ns, ended_ns)

    def _wrong_result(self, op: str, reply: KvReply, node: Node) -> CheckFailed:
        self.recording.violation(
            TYPE,
            op,
            f"{reply.result} in answer to {op}",
            request_id=self._call.request_id,
            connection=self._label(node),
            got=repr(reply).encode(),
        )
        return CheckFailed(TYPE)


def _is_unanswered(failure: RequestFailure | None) -> TypeGuard[RequestFailure]:
    """Whether a node dropped the request or was too busy for it. Looking for the leader is part of the protocol."""
    return isinstance(failure, ConnectionLost | ReplyTimeout) or (isinstance(failure, ServerRefused) and failure.busy)
