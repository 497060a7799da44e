"""A connection of nats-py to one server: the URL's login, TLS and parameters, and denied permissions as errors."""

import asyncio
import contextlib
import json
import os
from collections.abc import Awaitable
from importlib.util import find_spec
from typing import Any, Final

from swarmproof.core.network.addresses import format_address
from swarmproof.targets.stores.store import Node
from swarmproof.targets.stores.tasks import abandon
from swarmproof.targets.stores.tls import parse_switch

CONNECT_WITHIN_S: Final = 1.0
# Without a timeout of its own an application has that of the library: a request that a dead server took with it is
# never answered.
USUAL_TIMEOUT_S: Final = 5.0
#: Query parameter -> argument of nats-py.
PARAMETERS: Final = {
    "name": "name",
    "token": "token",
    "creds": "user_credentials",
    "nkey": "nkeys_seed",
    "inbox_prefix": "inbox_prefix",
    "tls_hostname": "tls_hostname",
    "tls_handshake_first": "tls_handshake_first",
}


def connect_options(node: Node) -> dict[str, Any]:
    """The arguments of nats-py that the URL asks for. Raises ValueError."""
    options: dict[str, Any] = {"name": "swarmproof"}
    for name, text in node.parameters.items():
        if not text:
            raise ValueError(f"the parameter {name} has no value")
        if name.startswith("tls_") and node.tls is None:
            raise ValueError(f"the parameter {name} needs TLS; use tls://")
        options[PARAMETERS[name]] = _value(name, text)
    logins = [name for name in ("token", "creds", "nkey") if name in node.parameters]
    if len(logins) + bool(node.user or node.password) > 1:
        raise ValueError(f"the parameter {logins[0]} is a second login; give only one")
    if node.user and node.password:
        options.update(user=node.user, password=node.password)
    elif node.user or node.password:
        options["token"] = node.user or node.password
    if node.tls is not None:
        options["tls"] = node.tls.context()
    return options


def _value(name: str, text: str) -> str | bool:
    if name == "tls_handshake_first":
        return parse_switch(name, text)
    if name in ("creds", "nkey"):
        text = os.path.expanduser(text)
        if not os.path.isfile(text):
            raise ValueError(f"the parameter {name} must name a file")
        if find_spec("nkeys") is None:
            raise ValueError(f"the parameter {name} needs a library that is not installed: pip install nkeys")
    return text


class NatsSession:
    """`client` is the library's connection, once `open` has returned."""

    def __init__(self, node: Node) -> None:
        from nats.aio.client import Client

        self.client = Client()
        self.timeout_s = node.timeout_s or USUAL_TIMEOUT_S
        self._node = node
        self._first_error: Exception | None = None
        self._denied: asyncio.Future[Any] = asyncio.Future()

    async def open(self) -> None:
        """Connect, or raise the cause."""
        from nats import errors

        node = self._node
        if node.tls is not None and not hasattr(errors, "SecureConnWantedError"):
            raise ConnectionError("this nats-py would fall back to plain text; pip install 'nats-py>=2.17'")
        options: dict[str, Any] = connect_options(node) | {"connect_timeout": node.timeout_s or CONNECT_WITHIN_S}
        try:
            await self.client.connect(
                f"nats://{format_address(node.host, node.port)}",
                allow_reconnect=False,  # it would go on at another server, and send what waits there
                max_reconnect_attempts=1,  # ends the tries to connect, 0 would mean without end
                reconnect_time_wait=0,
                error_cb=self._on_error,
                **options,
            )
            if not self.client.is_connected:  # the library takes the end of the stream for an answer
                raise ConnectionError("the server closed the connection during the login")
        except Exception as error:
            with contextlib.suppress(Exception):  # the library leaves the socket open
                await asyncio.wait_for(self.client.close(), 0.1)
            raise self._first_error or error from None

    @property
    def server_name(self) -> str:
        """From the server's greeting. Asking for it would need a permission on `$SYS`."""
        return str(self.client._server_info.get("server_name", ""))

    async def permitted[Result](self, request: Awaitable[Result]) -> Result:
        """The request's result, or PermissionError. The server reports a denial separately and never replies."""
        # A denied inbox is reported only once, and no later request gets a reply either.
        if self._denied.done() and "for subscription" not in self._denied.result().lower():
            self._denied = asyncio.Future()
        denied = self._denied
        task = asyncio.ensure_future(request)
        try:
            await asyncio.wait([task, denied], return_when=asyncio.FIRST_COMPLETED)
            if task.done():
                return task.result()
            raise PermissionError(denied.result())
        finally:
            abandon(task)

    async def api(self, subject: str, body: object = None) -> dict[str, Any]:
        """A request to the JetStream API, in plain JSON: the library's classes drop settings that they do not know."""
        from nats.errors import NoRespondersError
        from nats.js.errors import APIError

        payload = b"" if body is None else json.dumps(body).encode()
        try:
            reply = await self.permitted(self.client.request(f"$JS.API.{subject}", payload, self.timeout_s))
        except NoRespondersError:
            raise ConnectionError("JetStream is not enabled for this account, or is not ready") from None
        answer: dict[str, Any] = json.loads(reply.data)
        if "error" in answer:
            APIError.from_error(answer["error"])  # raises
        return answer

    async def _on_error(self, error: Exception) -> None:
        self._first_error = self._first_error or error
        if "permissions violation" in str(error).lower() and not self._denied.done():
            self._denied.set_result(str(error))
