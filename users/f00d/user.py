"""Users that act as the controller of F00D devices: toggle, wait for the acknowledgement, try again.

An attempt has a connection and a message id of its own by default, connecting may take 1.0 s
(`--f00d-connect-timeout`), the acknowledgement 1.5 s (`--f00d-timeout`), and between attempts it waits 0.25 s * 2^(n-1)
(`--f00d-retry-delay`) and up to 0.1 s more (`--f00d-retry-jitter`). An attempt is repeated when nothing came back; an
acknowledgement that is *wrong* is a failure at once, never hidden by a retry.

`--ack raw` demands exactly the bytes `ACK`; `--ack any` takes any reply. `--ack framed` demands the
acknowledgement of this very packet, and with `--f00d-connections reuse` lets `--depth` packets share a connection.

The `toggle` call is in client.py, and the checks of acknowledgements are in session.py.
"""

import random
from typing import Any, ClassVar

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

    def __init__(self, environment: Any) -> None:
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
