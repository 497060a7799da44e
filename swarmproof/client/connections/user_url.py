"""Points each new connection of a TCP or WebSocket user at the URL that its script has chosen."""

from typing import Any, Protocol

from swarmproof.client.connections.failover import Failover
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.failures import CertificateRefused, ConnectFailed
from swarmproof.client.recording.requests import Recording
from swarmproof.load.options import OptionMistake
from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.records.run.load_kinds import REFUSED_CERTIFICATE


class _UrlClient(Protocol):
    """The parts of a client that depend on its user's URL."""

    user: Any
    failover: Failover | None
    recording: Recording


class _UrlConnection(Protocol):
    """The parts of a connection that depend on it."""

    endpoint: Endpoint
    failover: Failover | None


class UserUrl:
    """Belongs to one user, and is shared by its lanes."""

    __slots__ = ("_client", "nodes")

    def __init__(self, client: _UrlClient, nodes: tuple[tuple[str, int], ...]) -> None:
        self._client = client
        #: The addresses of the latest URL, if it lists several.
        self.nodes = nodes

    def apply(self, connection: _UrlConnection) -> None:
        """Prepare the next attempt to connect. Raises ConnectFailed for an invalid URL."""
        client = self._client
        try:
            endpoint = client.user.endpoint_for_connection()
        except (LocalProtocolError, OptionMistake) as mistake:
            raise ConnectFailed(str(mistake)) from None
        if endpoint is None:
            return
        if endpoint.nodes != self.nodes:
            self.nodes = endpoint.nodes
            client.failover = Failover(client.user, self.nodes, client.recording.use_node) if self.nodes else None
        if client.recording.node and not self.nodes:
            client.recording.use_node(endpoint.address)
        connection.failover = client.failover
        connection.endpoint = connection.endpoint._replace(
            host=endpoint.host,
            port=endpoint.port,
            nodes=endpoint.nodes,
            path=endpoint.path,
            tls=endpoint.tls,
            ca_file=endpoint.ca_file,
            context=endpoint.context,
        )

    def note_failure(self, failure: ConnectFailed) -> None:
        """Record a failure that a parameter of the URL can remedy."""
        if isinstance(failure, CertificateRefused):
            recorder.evidence.observe(REFUSED_CERTIFICATE, type(self._client.user).__name__, failure.text)
