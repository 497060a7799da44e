"""Makes a user's connection ready for its tasks: dials, runs `on_connect`, and paces the reconnects.

Clients test only `connection.is_ready` before a request. It is True while nothing here needs to see that request.

`on_connect` runs in the greenlet that needs the connection, and other requests wait for it. A failed request raises
there and in readers, where `None` would pass for a login or an empty list.

A wait for a connection outside any request makes the task's next request due earlier. Adding the row `connect` to
unnamed limits instead would dilute them with quick samples, and would leave limits on a request's name blind.
"""

import contextlib
import itertools
from collections.abc import Callable, Iterator
from random import random
from time import monotonic_ns
from typing import Any, ClassVar, Final, Protocol

import gevent
from gevent import getcurrent

from swarmproof.client.connections.base import BaseConnection
from swarmproof.client.connections.connection_counts import count_connection
from swarmproof.client.connections.failover import Failover
from swarmproof.client.connections.hooks import ConnectionHooks, defines
from swarmproof.client.connections.opening import CLOSED_BY_SERVER, CONNECT_BACKOFF_MAX_S, CONNECT_BACKOFF_S, Opener
from swarmproof.client.recording.failures import (
    ConnectFailed,
    ConnectionLost,
    RequestFailure,
    SetupFailed,
    UserCodeRaised,
    WrongNode,
)
from swarmproof.client.recording.requests import Recording, ends_a_user
from swarmproof.client.recording.start_requests import StartRequests
from swarmproof.load.locust_adapter.task_starts import start_delay_ns
from swarmproof.load.scheduling.timing.pace import Pace
from swarmproof.load.tracking.call_log import unobserved

#: After so long without a connection attempt, the backoff starts again.
_CALM_S: Final = 3 * CONNECT_BACKOFF_MAX_S
#: How often a user that leaves a node checks whether its other lanes have their replies.
_DRAIN_POLL_S: Final = 0.002


class _ConnectedClient(Protocol):
    """What a connector needs of its `Client`."""

    paces_reconnects: ClassVar[bool]
    user: Any
    connection: BaseConnection
    failover: Failover | None
    pace: Pace
    recording: Recording
    connect_deadline_s: float
    timeout_s: float

    @property
    def has_setup(self) -> bool: ...

    @property
    def has_open_requests(self) -> bool: ...

    def set_up(self) -> None: ...


class Connector:
    """Belongs to one user, and is shared by its lanes."""

    __slots__ = (
        "_backoff_s",
        "_client",
        "_dialled_ns",
        "_is_switching",
        "_needed_ns",
        "_opener",
        "_prepared",
        "_prepared_ns",
        "has_leader_hint",
        "has_on_connect",
        "is_in_push",
        "is_reader",
        "pauses_ns",
        "preparing",
        "start_requests",
    )

    def __init__(self, client: _ConnectedClient) -> None:
        self._client = client
        self._opener = Opener()
        self.has_on_connect = defines(client.user.__class__, "on_connect")
        self.has_leader_hint = defines(client.user.__class__, "leader_hint")
        self._is_switching = False
        self.start_requests = StartRequests(type(client.user).__name__)
        client.recording.start_requests, client.recording.reserves_connect = self.start_requests, True
        #: The greenlet that is running `on_connect`.
        self.preparing: Any = None
        #: The script is handling a push, in the event loop.
        self.is_in_push = False
        #: The client serves a ledger's reader or an invariant.
        self.is_reader = False
        #: The session for which `on_connect` has completed.
        self._prepared: Any = None
        self._dialled_ns = self._prepared_ns = 0
        #: Since when a task has waited in `open_ahead`, until a request of `on_connect` has counted that.
        self._needed_ns = 0
        self._backoff_s = 0.0
        #: The periods in which the latest `set_up` waited although the server owed nothing. No time includes them.
        self.pauses_ns: tuple[tuple[int, int], ...] = ()

    @property
    def is_direct(self) -> bool:
        """Whether the current greenlet's requests ignore the load's schedule, and raise if they fail."""
        return self.is_reader or self.preparing is getcurrent()

    @property
    def is_prepared(self) -> bool:
        connection = self._client.connection
        return connection.is_open and connection.session is self._prepared

    def open(self) -> None:
        """Return once the connection can be used. Raises ConnectFailed, or ConnectionLost within `on_connect`."""
        if self.preparing is getcurrent():
            if not self._client.connection.is_open:
                raise ConnectionLost(self._client.connection.session.finished or CLOSED_BY_SERVER)
            return
        while not self.is_prepared:
            with unobserved():
                self._opener.open(self._connect, 0.0, 0.0, None)
            if not self._client.connection.is_open:  # if it is, another lane may already be preparing its successor
                return

    def open_ahead(self, open_: Callable[[], None], *, is_for_listening: bool = False) -> None:
        """Connect with `open_` outside a request. The wait counts in the first request of `on_connect`.

        The wait and all of `on_connect` also count in the task's next request, except when a listener reconnects: its
        loss is recorded as a failure, and a request may follow much later.
        """
        if self.is_prepared or self.is_direct:
            open_()
            return
        pace, began_ns = self._client.pace, monotonic_ns()
        delays_request = not (is_for_listening and self._prepared_ns)
        self._needed_ns = needed_ns = began_ns - start_delay_ns()
        try:
            with pace.connecting() if delays_request else contextlib.nullcontext():
                open_()
        except BaseException as error:
            if self._needed_ns and ends_a_user(error):
                self._client.recording.abandon_connection(needed_ns, began_ns)
            raise
        finally:
            self._needed_ns = 0
        if delays_request and (paused_ns := self.paused_since_ns(began_ns)):
            pace.add_wait(-paused_ns)

    def take_wait_ns(self) -> int:
        """Return how long the connection was awaited, if the current request is the first of `on_connect`."""
        if not (needed_ns := self._needed_ns) or self.preparing is not getcurrent():
            return 0
        self._needed_ns = 0
        return monotonic_ns() - needed_ns - self.paused_since_ns(needed_ns)

    def paused_since_ns(self, since_ns: int) -> int:
        """Return how much of `pauses_ns` lies after this time."""
        return sum(max(0, end_ns - max(begin_ns, since_ns)) for begin_ns, end_ns in self.pauses_ns)

    @contextlib.contextmanager
    def starting(self) -> Iterator[None]:
        """Surround `on_start`. A script with `on_connect` has declared what a connection needs."""
        was_collecting = self.start_requests.is_collecting
        self.start_requests.is_collecting = isinstance(self._client.user, ConnectionHooks) and not self.has_on_connect
        self.update_readiness()
        try:
            yield
        finally:
            self.start_requests.is_collecting = was_collecting
            self.update_readiness()

    def update_readiness(self) -> None:
        is_watched = self.is_reader or self.start_requests.is_collecting or self.start_requests.missing
        self._client.connection.is_ready = self.is_prepared and not is_watched

    def note_close(self) -> None:
        """The script closes a working connection itself, so the next one need not wait."""
        if self.is_prepared:
            self._dialled_ns = 0

    def switch_node(self, hint: str) -> None:
        """Have the next request connect to another node. Raises WrongNode within `on_connect`."""
        connection = self._client.connection
        if self.preparing is getcurrent():
            connection.leave_node(hint)
            raise WrongNode
        if self.is_prepared:
            connection.leave_node(hint)
            self._prepared, self._is_switching = None, True
            self.update_readiness()
        elif connection.failover is not None:
            connection.failover.suggest(hint)

    def note_interruption(self, error: BaseException, call_ns: int) -> None:
        """A script's `gevent.Timeout` leaves a silent node, as the client's timeout does."""
        connection = self._client.connection
        is_timeout = isinstance(error, gevent.Timeout) and connection.failover is not None
        if is_timeout and self.is_prepared and connection.ends_at_timeout(call_ns):
            self.switch_node("")

    def _connect(self, _timeout_s: float) -> None:
        """Try `on_connect` once at each node, and until the deadline while it asks for another."""
        client = self._client
        if self._is_switching:
            self._drain()
        deadline_ns = monotonic_ns() + client.connect_deadline_s * 1e9
        for attempt in itertools.count(1):
            try:
                self._connect_once()
                return
            except SetupFailed as failure:
                cause, now_ns = failure.cause, monotonic_ns()
                has_untried = attempt < client.connection.node_count
                if isinstance(cause, WrongNode) and (has_untried or now_ns < deadline_ns):
                    self._is_switching = True
                    continue
                recorded = cause if isinstance(cause, UserCodeRaised) else failure
                client.recording.connection_attempt(self._dialled_ns or now_ns, now_ns, recorded)
                if isinstance(cause, UserCodeRaised) or not has_untried:
                    raise

    def _drain(self) -> None:
        """Close the connection after its requests have ended, whose outcomes would otherwise be unknown."""
        connection = self._client.connection
        deadline_ns = monotonic_ns() + connection.timeout_ns
        while (
            connection.is_open
            and (self._client.has_open_requests or connection.unsent)
            and monotonic_ns() < deadline_ns
        ):
            gevent.sleep(_DRAIN_POLL_S)
        if connection.is_open and self._client.has_open_requests:
            connection.drop()
        connection.close(0)

    def _connect_once(self) -> None:
        client = self._client
        self._back_off()
        self._is_switching = False
        self._prepared = None
        self._dialled_ns, self.pauses_ns = 0, ()
        client.connection.open(client.connect_deadline_s, on_attempt=self._on_attempt)
        began_ns = self._dialled_ns
        self.start_requests.note_connection()
        try:
            if client.has_setup:
                self._prepare()
        except RequestFailure as cause:
            raise SetupFailed(cause, "on_connect" if self.has_on_connect else "subscribing") from None
        self._prepared, self._prepared_ns = client.connection.session, monotonic_ns()
        count_connection(client.user, self._prepared)
        self.update_readiness()
        if began_ns:
            client.recording.connection_attempt(began_ns + self.paused_since_ns(began_ns), self._prepared_ns)

    def _on_attempt(self, started_ns: int, ended_ns: int, failure: ConnectFailed | None) -> None:
        if failure is None:
            self._dialled_ns = started_ns
        else:
            self._client.recording.connection_attempt(started_ns, ended_ns, failure)

    def _prepare(self) -> None:
        """Run `on_connect`. Raises RequestFailure, after closing the connection."""
        client = self._client
        limit_s = client.connect_deadline_s + client.timeout_s
        limit = gevent.Timeout(limit_s)
        self.preparing = getcurrent()
        try:
            with limit:
                client.set_up()
            self.open()  # the script may have caught the loss of the connection
        except BaseException as error:
            client.connection.drop()
            if error is limit:
                overdue = f"it did not return within {limit_s:g} s (--connect-deadline plus --timeout)"
                raise RequestFailure(overdue) from None
            if isinstance(error, RequestFailure) or ends_a_user(error):
                raise
            raise UserCodeRaised(error) from None
        finally:
            self.preparing = None

    def _back_off(self) -> None:
        """Wait longer after each connection in a row that was of no use. `Opener` paces the refused ones."""
        elapsed_s = (monotonic_ns() - self._dialled_ns) / 1e9
        never_waits = self.is_reader and not self._is_switching
        if not self._dialled_ns or elapsed_s > _CALM_S or never_waits or self._was_useful():
            self._backoff_s = 0.0
            return
        if self._client.failover is not None:
            self._client.failover.wait_to_revisit()
            return
        wait_s = self._backoff_s * (0.75 + random() / 2) - elapsed_s
        self._backoff_s = min(2 * self._backoff_s or CONNECT_BACKOFF_S, CONNECT_BACKOFF_MAX_S)
        if wait_s > 0:
            gevent.sleep(wait_s)

    def _was_useful(self) -> bool:
        if self._prepared is None:
            return False
        return not self._client.paces_reconnects or self._client.connection.has_served_since(self._prepared_ns)
