"""The gRPC channel of readers and invariants."""

from typing import TYPE_CHECKING, Final

from swarmproof.core.network.grpc_codes import Code
from swarmproof.load.options import OptionMistake
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.protocols.host import parse_host
from swarmproof.users.grpc.accounts import Accounts
from swarmproof.users.grpc.attempts import only_reads
from swarmproof.users.grpc.failures import Cancelled, status_of
from swarmproof.users.grpc.rpc import Rpc
from swarmproof.users.grpc.user import GrpcUser, channel_class, server_of
from swarmproof.workloads.ledger.readers.read_client import BrokenReader, ReadClient, ReadError

if TYPE_CHECKING:
    from locust.env import Environment

    from swarmproof.users.grpc.channel import Channel

#: The HTTP statuses by which readers know errors that a retry will not mend.
_LIKE_HTTP: Final = {
    Code.INVALID_ARGUMENT: 400,
    Code.UNAUTHENTICATED: 401,
    Code.PERMISSION_DENIED: 403,
    Code.UNIMPLEMENTED: 405,
}


class _ReadAccounts(Accounts):
    """Any error but NOT_FOUND spoils the read, even if the script catches it: it must not pass for absence."""

    def __init__(self, client: ReadClient) -> None:
        self._client = client

    def perform(self, rpc: Rpc) -> None:
        client, method = self._client, rpc.method
        if client.retry_until:  # an invariant is not run again after an error
            rpc.waits_for_ready = True
        rpc.run()
        client.note_call(writes=not only_reads(method.path))
        code, details = status_of(rpc.failure)
        is_absent = code is Code.NOT_FOUND and not rpc.received_bytes
        if not (code is Code.OK or is_absent or rpc.is_expected or isinstance(rpc.failure, Cancelled)):
            client.error = ReadError(f"{method.path} failed: {code.name}: {details}", _LIKE_HTTP.get(code, 0))
        client.note_request(
            "grpc", method.path, rpc.return_ns - rpc.intended_ns, rpc.response, client.error and rpc.failure
        )

    def life_of(self, rpc: Rpc) -> None:
        self._client.note_call(writes=False, streams=True)


def read_channel(client: ReadClient, environment: Environment, host: str | None) -> Channel:
    """Return a channel with the TLS settings of the users of that host. Raises BrokenReader."""
    users = [one for one in environment.user_classes if issubclass(one, GrpcUser)]
    hosts = {one.resolved_host_text(environment) for one in users} or {environment.host or ""}
    if host and host.startswith("grpc"):
        hosts = {host}
    if len(hosts) > 1 or not (text := hosts.pop()).startswith("grpc"):
        raise BrokenReader(
            "client.channel: the users have no single gRPC host", next_step='pass host="grpc://name:port"'
        )
    settings = next(
        (one for one in users if one.resolved_host_text(environment) == text), users[0] if users else GrpcUser
    )
    try:
        server = server_of(settings, parse_host(text), environment.parsed_options, client.reply_within_s)
        return channel_class()(server, _ReadAccounts(client))
    except (LocalProtocolError, OptionMistake) as mistake:
        raise BrokenReader(f"client.channel: {mistake}") from None
