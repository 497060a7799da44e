"""A server that expects another wire format often just closes the connection, or waits for more bytes."""

from typing import Final

from swarmproof.client.base import Client
from swarmproof.client.recording.failures import CheckFailed, ConnectionLost, ReplyTimeout, RequestFailure
from swarmproof.load.locust_adapter.environment.state import EnvironmentState

#: A reply to another user also shows that the format is right. Asking all of them would slow each failure.
_MAX_ASKED_CLIENTS: Final = 8

_FIRST_CLIENTS: Final[EnvironmentState[dict[tuple[type, object], list[Client]]]] = EnvironmentState(
    "first_protocol_clients"
)


class SilenceHint:
    """Adds the options that select the format to a client's failures, until the server has answered once."""

    __slots__ = ("_client", "_first_clients", "_flags")

    def __init__(self, client: Client, flags: str) -> None:
        self._client, self._flags = client, flags
        known = _FIRST_CLIENTS.get_or_create(client.user.environment, dict)
        self._first_clients: list[Client] = known.setdefault(
            (type(client.user), client.connection.endpoint.address), []
        )
        if len(self._first_clients) < _MAX_ASKED_CLIENTS:
            self._first_clients.append(client)

    def __call__(self, failure: RequestFailure) -> RequestFailure:
        if not isinstance(failure, ConnectionLost | ReplyTimeout | CheckFailed):
            return failure
        if any(client.connection.has_answered for client in (self._client, *self._first_clients)):
            return failure
        # Several requests may share one failure, and listeners may test its type.
        explained = RequestFailure.__new__(type(failure))
        RequestFailure.__init__(explained, f"{failure} (no reply yet; check {self._flags})")
        return explained
