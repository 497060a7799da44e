"""Users of the envelope protocol: framed messages with a header, echoed back.

    class Echo(EnvelopeUser):
        wait_time = constant(0)

        @task
        def echo(self):
            self.client.echo(self.random_payload())   # id, payload and version are checked; the event is fired

With `--exact-echo`, its type and timestamp must come back too. Without it, a change is only noted.
The calls (`echo`, `request`, `log`) and their checks are in client.py.
"""

from collections.abc import Mapping
from typing import Any, ClassVar

from swarmproof.client.base import Client
from swarmproof.client.connections.hooks import ConnectionHooks
from swarmproof.client.engine.connection import EngineConnection
from swarmproof.client.payloads import Payloads
from swarmproof.client.user import ProtocolUser
from swarmproof.load import options
from swarmproof.users.envelope.client import EnvelopeClient
from swarmproof.users.envelope.engine import EnvelopeEngineConnection
from swarmproof.users.envelope.layout import layout_of

options.offer("payload_bytes", "depth", "codec", "timeout", "connect_deadline", "engine", "tls_ca")


class EnvelopeUser(ConnectionHooks, ProtocolUser):
    """An abstract user for the envelope protocol. Tasks call `self.client.echo`, `request` or `log`."""

    abstract = True
    schemes = ("tcp", "tls")
    client_class: ClassVar[type[Client]] = EnvelopeClient
    host = "tcp://127.0.0.1:9000"
    client: EnvelopeClient
    #: The byte order of the header: "big" or "little". The option of the same name overrides it.
    byte_order: ClassVar[str] = "big"
    #: The same for the length prefix.
    frame_byte_order: ClassVar[str] = "big"
    #: The widths that differ from the default, such as {"request_id": 4, "payload_len": 0}.
    field_bytes: ClassVar[Mapping[str, int]] = {}
    #: Whether an echo must also have the type and the timestamp of its request.
    exact_echo: ClassVar[bool] = False

    def configure(self, parsed_options: Any) -> None:
        most = min(layout_of(self, parsed_options).max_payload_bytes, options.MAX_PAYLOAD_BYTES)
        self.chosen_payload_bytes: int = options.payload_bytes(parsed_options, most)
        self.__payloads = Payloads(self.chosen_payload_bytes)

    def engine_connection_class(self) -> type[EngineConnection]:
        return EnvelopeEngineConnection

    def random_payload(self) -> bytes:
        """Return `--payload-bytes` random bytes."""
        return self.__payloads.next()
