"""From an address to a connection that may be used: dialling, TLS, the protocol's own opening; trying again.

A server that is being restarted refuses for a moment. Clients come back with exponential backoff and jitter: those
that lost one server together must not come back together.
"""

import errno
import itertools
import ssl
from collections.abc import Callable
from http import HTTPStatus
from random import random
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import gevent
from gevent.event import AsyncResult

from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import Endpoint, TlsFilter, dial, raw_socket
from swarmproof.client.recording.failures import ConnectFailed, ConnectTimeout, SessionRefused
from swarmproof.client.recording.servers_words import servers_words
from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.core.units import NS_PER_S
from swarmproof.protocols.errors import AccessDenied, RemoteProtocolError

if TYPE_CHECKING:
    import _socket

CONNECT_TIMEOUT_S: Final = 3.0  # one attempt
CONNECT_BACKOFF_S: Final = 0.05  # doubling
CONNECT_BACKOFF_MAX_S: Final = 1.0
CONNECT_JITTER_S: Final = 0.1
# What is kept for the last attempt of one open(), just before its deadline: the server may have come back by then.
LAST_ATTEMPT_S: Final = 0.25
MIN_TIMEOUT_S: Final = 0.001

CLOSED_BY_SERVER: Final = "connection closed by server"
RESET_BY_SERVER: Final = "connection reset by server"

_HANDSHAKE_RECV_BYTES: Final = 65_536
# They are kept until the connection is open.
_MAX_EARLY_MESSAGES: Final = 1_000


class Opened(NamedTuple):
    """A connection whose opening is through, and replies that came with it already."""

    sock: _socket.socket
    tls: TlsFilter | None
    replies: list[Any]


def open_once(endpoint: Endpoint, session: ProtocolSession, timeout_s: float) -> Opened:
    """One attempt, opening handshake included. Blocks this greenlet only. Raises ConnectFailed."""
    started_ns = monotonic_ns()
    sock, tls = dial(endpoint, timeout_s)
    replies: list[Any] = []
    left_s = timeout_s - (monotonic_ns() - started_ns) / NS_PER_S
    try:
        with gevent.Timeout(max(left_s, MIN_TIMEOUT_S), ConnectTimeout("the opening handshake timed out")):
            _shake_hands(sock, tls, session, replies)
        return Opened(raw_socket(sock), tls, replies)
    finally:
        sock.close()  # a no-op once its descriptor has moved


def _shake_hands(sock: Any, tls: TlsFilter | None, session: ProtocolSession, replies: list[Any]) -> None:
    """The protocol's own opening, on a blocking socket."""
    try:
        opening = session.opening()
        if opening:
            if SENT.is_on:
                SENT.note(bytes(opening))
            sock.sendall(tls.send(opening) if tls is not None else opening)
        while not session.ready:
            data = sock.recv(_HANDSHAKE_RECV_BYTES)
            if not data:
                session.receive_eof()
                raise _handshake_failure(session.error, opening)
            replies += session.receive_data(tls.receive(data) if tls is not None else data)
            if session.error is not None:
                raise _handshake_failure(session.error, opening)
            if session.finished and not session.ready:
                raise SessionRefused(f"opening handshake failed: {session.finished}")
            if len(replies) > _MAX_EARLY_MESSAGES and not session.ready:
                raise ConnectFailed("opening handshake failed: a flood of messages came before its end")
            said = session.output()  # a protocol upon the protocol may have a greeting of its own
            if said:
                sock.sendall(tls.send(said) if tls is not None else said)
    except ConnectFailed as failure:
        failure.is_overload = session.is_overloaded or _refuses_as_overload(session)
        raise
    except OSError as error:
        raise ConnectFailed(f"opening handshake failed: {loss(error)}") from None


def _refuses_as_overload(session: ProtocolSession) -> bool:
    """A 503 alone does not say so, because a proxy also sends it when its server is down."""
    if (error := session.error) is None:
        return False
    return error.status == HTTPStatus.TOO_MANY_REQUESTS or error.body.strip() == session.turned_away.encode()


def _handshake_failure(error: RemoteProtocolError | None, opening: bytes) -> ConnectFailed:
    kind = SessionRefused if isinstance(error, AccessDenied) else ConnectFailed
    failure = kind(f"opening handshake failed: {CLOSED_BY_SERVER if error is None else _told(error)}")
    if error is not None and error.body:
        failure.received, failure.sent_head = error.body, opening.decode("latin-1")
    return failure


def _told(error: RemoteProtocolError) -> str:
    """What the server did, with what it said of it."""
    said = servers_words(error.detail, "")
    return f"{error.reason}: {said}" if said else error.reason


def loss(error: OSError) -> str:
    """How a connection was lost, as failure text."""
    if error.errno in (errno.ECONNRESET, errno.EPIPE, errno.ECONNABORTED):  # the last is EPIPE on Windows
        return RESET_BY_SERVER
    if error.errno == errno.ETIMEDOUT:
        return "connection timed out"
    return f"connection failed: {error.strerror or 'closed'}"


def tls_loss(error: ssl.SSLError) -> str:
    """The same of TLS, with the server's alert: "certificate required"."""
    reason = (error.reason or "").replace("_", " ").lower()
    return f"TLS failed: {reason}" if reason else "TLS failed"


#: Told of each attempt to connect: when it began and ended, and why it failed (None: it did not).
OnAttempt = Callable[[int, int, ConnectFailed | None], None]


class Opener:
    """Opens one connection for all who need it: those that come while another one connects share its luck."""

    __slots__ = ("_opening",)

    def __init__(self) -> None:
        self._opening: AsyncResult | None = None

    def open(
        self,
        dial: Callable[[float], None],
        deadline_s: float,
        attempt_timeout_s: float,
        on_attempt: OnAttempt | None,
        nodes: int = 1,
    ) -> None:
        """Call `dial(timeout_s)`, trying again until `deadline_s` is over; once if it is 0. Raises ConnectFailed.

        `attempt_timeout_s` is for one attempt, and none goes on after the deadline. If `dial` tries several `nodes` in
        turn, there is a pause only after all have failed, and a deadline of 0 allows one attempt at each.
        """
        while self._opening is not None:
            if self._opening.get():  # False: the one who tried was stopped, the next in line tries
                return
        opening = self._opening = AsyncResult()
        try:
            self._try(dial, deadline_s, attempt_timeout_s, on_attempt, nodes)
            opening.set(True)
        except ConnectFailed as failure:
            opening.set_exception(failure)
            raise
        except BaseException:
            opening.set(False)
            raise
        finally:
            self._opening = None

    @staticmethod
    def _try(
        dial: Callable[[float], None],
        deadline_s: float,
        attempt_timeout_s: float,
        on_attempt: OnAttempt | None,
        nodes: int,
    ) -> None:
        deadline_ns = monotonic_ns() + int(deadline_s * NS_PER_S)
        last_s = min(LAST_ATTEMPT_S, deadline_s / 4)
        backoff_s, left_s = CONNECT_BACKOFF_S, deadline_s or attempt_timeout_s
        for attempt in itertools.count(1):
            started_ns = monotonic_ns()
            failed: ConnectFailed | None = None
            try:
                dial(min(attempt_timeout_s, left_s))
            except ConnectFailed as failure:
                failed = failure
            ended_ns = monotonic_ns()
            if on_attempt is not None:
                on_attempt(started_ns, ended_ns, failed)
            if failed is None:
                return
            left_s = (deadline_ns - ended_ns) / NS_PER_S
            if attempt % nodes and (left_s > 0 or not deadline_s):
                left_s = left_s if deadline_s else attempt_timeout_s
                continue
            if left_s <= last_s:
                raise failed
            gevent.sleep(min(backoff_s + random() * CONNECT_JITTER_S, left_s - last_s))
            backoff_s = min(2 * backoff_s, CONNECT_BACKOFF_MAX_S)
            left_s = max((deadline_ns - monotonic_ns()) / NS_PER_S, MIN_TIMEOUT_S)
