"""Users that act as the controller of F00D devices: toggle, wait for the acknowledgement, try again.

By default, each attempt has a new connection and message id. An attempt without a reply is retried. A wrong
acknowledgement fails at once, so that no retry hides it.

    --f00d-connect-timeout   1.0 s to connect
    --f00d-timeout           1.5 s for the acknowledgement
    --f00d-retry-delay       0.25 s before the first retry, doubled for each further one
    --f00d-retry-jitter      up to 0.1 s more

`--ack raw` demands exactly the bytes `ACK`; `--ack any` takes any reply. `--ack framed` demands the
acknowledgement of the same packet, and with `--f00d-connections reuse` lets `--depth` packets share a connection.

The `toggle` call is in client.py, and the checks of acknowledgements are in session.py.
"""

import random
from typing import Any, ClassVar

from locust.env import Environment

from swarmproof.load import options
from swarmproof.load.client import Client
from swarmproof.load.engine.connection import EngineConnection
from swarmproof.load.user import ProtocolUser
from swarmproof.users.f00d.client import F00DClient, wants_reuse
from swarmproof.users.f00d.engine import F00DEngineConnection

options.offer("depth", "ack", "f00d_connections", "attempts", "engine", "tls_ca")
options.offer("f00d_connect_timeout", "f00d_timeout", "f00d_retry_delay", "f00d_retry_jitter")


class F00DUser(ProtocolUser):
    """An abstract user that controls one F00D device, with a random `device_id`. Tasks call `self.toggle()`."""

    abstract = True
    schemes = ("tcp", "tls")
    client_class: ClassVar[type[Client]] = F00DClient
    instead_of_engine = "it needs persistent connections; add --f00d-connections reuse, or leave out --engine"
    host = "tcp://127.0.0.1:9000"
    client: F00DClient

    def __init__(self, environment: Environment) -> None:
        self.device_id = f"device-{random.getrandbits(32):08x}"
        super().__init__(environment)
        self.is_on = False

    def engine_connection_class(self) -> type[EngineConnection] | None:
        # With a connection for each packet, connecting dominates the cost, so the engine would save nothing.
        return F00DEngineConnection if self.client.reuses_connections else None

    @classmethod
    def has_engine(cls, parsed_options: Any) -> bool:
        return wants_reuse(parsed_options)

    def toggle(self) -> bool:
        """Invert `is_on` and send the new state to the device. Returns whether it acknowledged."""
        self.is_on = not self.is_on
        return self.client.toggle(self.is_on)
