"""Users that act as the controller of F00D devices: toggle, wait for the acknowledgement, try again.

By default, each attempt has a new connection and message id. An attempt without a reply is retried. A wrong
acknowledgement fails at once, so that no retry hides it.

    --f00d-connect-timeout   1.0 s to connect
    --f00d-timeout           1.5 s for the acknowledgement
    --f00d-retry-delay       0.25 s before the first retry, doubled for each further one
    --f00d-retry-jitter      up to 0.1 s more

`--ack raw` demands exactly the bytes `ACK`; `--ack any` takes any reply. `--ack framed` demands the
acknowledgement of the same packet, and with `--f00d-connections reuse` lets `--depth` packets share a connection.
If that repeats `device_id` or a boolean `state`, they must be the packet's. Other members are the script's to check.

The `toggle` call and its checks are in client.py, and session.py reads the acknowledgements.
"""

import random
from typing import Any, ClassVar

from locust.env import Environment

from swarmproof.client.base import Client
from swarmproof.client.connections.hooks import is_usable
from swarmproof.client.engine.connection import EngineConnection
from swarmproof.client.recording.expectations import ANY
from swarmproof.client.user import ProtocolUser
from swarmproof.load import options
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

    def toggle(self, *, expect: Any = ANY) -> bool:
        """Invert `is_on` and send the new state to the device. Returns whether it acknowledged correctly.

        `expect` is a dict of the reply's members and their values, such as {"status": "ack"}, or a function of the
        reply. A reply that is not framed is compared as bytes.
        """
        self.is_on = not self.is_on
        if expect is ANY:  # a script's own client may not take it
            return self.client.toggle(self.is_on)
        return self.client.toggle(self.is_on, expect=expect)

    def check(self, sent: dict[str, Any], received: Any) -> str | bool | None:
        """Override this to check each reply: return "" if it is correct, otherwise a short description of the error.

        `sent` is the packet's JSON object. `received` is that of a framed acknowledgement, or else the reply's bytes.
        True and None also mean correct, and False wrong. An error or a failed `assert` makes the run invalid.
        If the reply reports an error, raise `ServerError`, or `NotDone` if the packet certainly had no effect.
        """
        return None

    @property
    def checks_acknowledgements(self) -> bool:
        """Internal: whether the script defines `check`. An older one may have a task or a helper of that name."""
        user_class = type(self)
        return user_class.check is not F00DUser.check and is_usable(user_class, "check", predates_hook=True)
