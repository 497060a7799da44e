"""Gives a reader or an invariant the client of a TCP or WebSocket user, outside the load and its statistics."""

import functools
import logging
import time
from typing import TYPE_CHECKING, Any, Final

from swarmproof.client.calls.client import CallClient
from swarmproof.client.recording.failures import (
    ConnectFailed,
    ConnectionLost,
    ReplyTimeout,
    RequestFailure,
    SessionRefused,
    SetupFailed,
    UnexpectedResult,
    UserCodeRaised,
)
from swarmproof.client.recording.requests import Recording
from swarmproof.load.options import OptionMistake
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.records.service.control_counts import ControlCounts
from swarmproof.workloads.ledger.readers.read_client import BrokenReader, ReadClient, ReadError, describe

if TYPE_CHECKING:
    from locust.env import Environment

logger = logging.getLogger(__name__)

#: The HTTP status by which readers know that the server, and not the connection, has failed a request.
_REJECTED: Final = 409


class _ReaderRecording(Recording):
    """Records nothing. A failure spoils the read even if the script catches it: it must not pass for absence."""

    def __init__(self, reader: ReadClient, client: CallClient) -> None:
        self._reader, self._client, self._connector = reader, client, client.connector
        self.request_type, self.breaker, self.control = client.request_type, None, ControlCounts()

    def succeeded(  # noqa: PLR0917
        self, name: str, intended_ns: int, call_ns: int, return_ns: int, length: int = 0, response: Any = None
    ) -> None:
        self._reader.note_request(self.request_type, name, return_ns - intended_ns, response)
        if self._connector.preparing is None:
            self._reader.note_call(writes=True)  # any method may

    def failed(
        self, name: str, intended_ns: int, call_ns: int, return_ns: int, failure: RequestFailure, **_: Any
    ) -> None:
        self._reader.note_request(self.request_type, name, return_ns - intended_ns, failure=failure)
        if self._connector.preparing is None and not isinstance(failure, UnexpectedResult):
            self._reader.error = _read_error(f"{name} failed: {failure}", failure)
            self._client.connection.leave_node()

    def _ignore(self, *_: Any, **__: Any) -> None:
        pass

    connection_attempt = interrupted = violation = stray = goes_one_way = note_unchecked = resends = _ignore
    note_listening = stop_listening = _ignore


def _read_error(message: str, failure: RequestFailure) -> ReadError:
    cause = failure.cause if isinstance(failure, SetupFailed) else failure
    is_cut = isinstance(cause, ConnectFailed | ConnectionLost | ReplyTimeout) and not isinstance(cause, SessionRefused)
    return ReadError(message, 0 if is_cut else _REJECTED)


def open_client(reader: ReadClient, environment: Environment, user_classes: list[Any], host: str | None) -> CallClient:
    """Return a connected client of one of these classes, after its `on_connect`. Raises ReadError or BrokenReader."""
    user_class = _choose(user_classes, environment, host)
    if type(reader.protocol_user) is not user_class:
        reader.protocol_user = user_class(environment)
    previous = getattr(reader.protocol_user.client, "failover", None)
    try:
        client: CallClient = reader.protocol_user.separate_client(host)
    except (LocalProtocolError, OptionMistake) as mistake:
        raise BrokenReader(str(mistake)) from None
    client.serve_reader(_ReaderRecording(reader, client), reader.reply_within_s)
    if client.failover is not None:  # a reader stays at its node until a read fails
        client.failover.move_to(previous.address if previous else "")
    client.connect_deadline_s = max(0.0, reader.retry_until - time.monotonic())
    try:
        client.connector.open()
    except ConnectFailed as failure:
        message = str(failure)
        if isinstance(failure, SetupFailed) and isinstance(failure.cause, UserCodeRaised):
            message = (
                f"{user_class.__name__}.on_connect raised {describe(failure.cause.error)}; readers and setups run it "
                "without on_start, so prepare the login in on_connect, or pass another class as user="
            )
        reader.error = _read_error(message, failure)
        raise reader.error from None
    return client


def _choose(user_classes: list[Any], environment: Environment, host: str | None) -> Any:
    if host is not None:
        user_classes = [user for user in user_classes if user.resolved_host_text(environment) == host] or user_classes
    servers = {
        (
            user.client_class,
            getattr(user, "codec", None),
            getattr(user, "namespace", None),
            host or user.resolved_host_text(environment),
        )
        for user in user_classes
    }
    if len(servers) > 1:
        names = ", ".join(user.__name__ for user in user_classes)
        raise BrokenReader(
            f"{names} differ in their protocol, host or namespace", next_step="pass the class to connect like as user="
        )
    if len({user.on_connect for user in user_classes}) > 1:
        _announce(user_classes[0].__name__)
    return user_classes[0]


@functools.cache
def _announce(user_class: str) -> None:
    logger.warning("readers, invariants and setups use the on_connect of %s; pass user= for another class", user_class)
