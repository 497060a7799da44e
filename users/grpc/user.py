"""The user for gRPC services. Only `channel_class` imports gRPC's libraries, which are an extra."""

from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from typing import Any, ClassVar, Self

lazy from locust import User
lazy from locust.env import Environment

from swarmproof.client.base import BaseClient, hurries
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.failures import RequestFailure
from swarmproof.client.user import ProtocolUser
from swarmproof.core.network.addresses import Host
from swarmproof.load import options
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.protocols.grpc import MAX_MESSAGE_BYTES
from swarmproof.users.grpc.accounts import LoadAccounts
from swarmproof.users.grpc.server import Server, tls_context
lazy from swarmproof.users.grpc.channel import Channel

options.offer("depth", "timeout", "tls_ca")


def channel_class() -> type[Channel]:
    """Raises LocalProtocolError."""
    try:
        from swarmproof.users.grpc.channel import Channel
    except ModuleNotFoundError as error:
        if error.name != "grpc":
            raise
        raise LocalProtocolError("GrpcUser needs gRPC's libraries: pip install 'swarmproof[grpc]'") from None
    return Channel


def server_of(settings: Any, target: Host, parsed_options: Any, timeout_s: float, **more: Any) -> Server:
    """`settings` is a GrpcUser or its class. Raises OptionMistake."""
    context = None
    if target.scheme == "grpcs":
        context = tls_context(options.value(parsed_options, "tls_ca"), settings.tls_cert, settings.tls_key)
    endpoint = Endpoint(*target.addresses[0], tls=context is not None, context=context)
    limit = int(settings.max_message_bytes)
    return Server(endpoint, timeout_s, authority=settings.authority, max_message_bytes=limit, **more)


class GrpcClient(BaseClient):
    """`self.client` of a `GrpcUser`. It manages the connection; calls go through stubs on `self.channel`."""

    request_type = "grpc"

    def __init__(self, user: User, target: Host) -> None:
        super().__init__(user, Endpoint(*target.addresses[0]))
        parsed, on_stray = user.environment.parsed_options, self.recording.stray
        self._server = server_of(
            user,
            target,
            parsed,
            self.timeout_s,
            on_stray=on_stray,
            kernel_times=self._kernel_times,
            hurries=hurries(user),
        )
        self._accounts = LoadAccounts(self)
        self.channel = channel_class()(self._server, self._accounts)

    def for_lane(self, user: User) -> Self:
        lane = super().for_lane(user)
        self._accounts.new_lanes.append(lane)
        return lane

    def connect(self) -> None:
        with suppress(RequestFailure), self.pace.connecting():  # the first call will try again, and record it
            self._server.connect()

    def close(self) -> None:
        self._server.is_abandoned = True
        self.channel.close()
        self.recording.statistics.flush()


class GrpcUser(ProtocolUser):
    """An abstract user for hosts that start with `grpc://` or `grpcs://`. `self.channel` takes generated stubs.

        class Shopper(GrpcUser):
            def on_start(self):
                self.shop = ShopStub(self.channel)

            @task
            def look(self):
                self.shop.GetItem(GetItemRequest(id=7), timeout=2)

    Each call is recorded under its method's name. One that fails raises `grpc.RpcError`, which ends the task unless
    the script catches it.
    """

    abstract = True
    client: GrpcClient
    client_class = GrpcClient
    schemes = ("grpc", "grpcs")

    #: A `grpc.Channel`. It may be replaced by the result of `grpc.intercept_channel`.
    channel: Any
    #: The PEM file of a client certificate.
    tls_cert: ClassVar[str | None] = None
    #: The PEM file of the certificate's key, unless `tls_cert` contains it.
    tls_key: ClassVar[str | None] = None
    #: The server's name in requests and in its certificate, if it is not that of the host.
    authority: ClassVar[str | None] = None
    #: A larger message from the server, before or after decompression, fails its call.
    max_message_bytes: ClassVar[int] = MAX_MESSAGE_BYTES

    @classmethod
    def target(cls, environment: Environment) -> Host:
        """Return the parsed host. Raises LocalProtocolError if it is invalid, or gRPC's libraries are missing."""
        channel_class()
        return super().target(environment)

    def _make_client(self, target: Host) -> GrpcClient:
        client = GrpcClient(self, target)
        self.channel = client.channel
        return client

    def expect_status(self, *codes: Any) -> AbstractContextManager[None]:
        """Calls that begin in this block are successes if the server sends one of these `grpc.StatusCode`s.

        Such a call still raises `grpc.RpcError`, which the end of the block suppresses.
        """
        return self.client.channel.expect_status(*codes)

    def run(self) -> None:  # type: ignore[misc]  # final to scenarios
        """Locust calls this. Override `on_start` and `on_stop` instead."""
        if not self.mistake:
            from swarmproof.users.grpc.calls import raising_plainly

            self.on_start: Callable[[], None] = raising_plainly(self.on_start)
        super().run()
