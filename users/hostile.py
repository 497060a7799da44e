"""Users that attack: hostile clients of the envelope, F00D and WebSocket servers, beside the good ones of a scenario.

    class Vandal(HostileEnvelopeUser):
        @task
        def attack(self):
            self.attack_next()        # each kind of swarmproof.protocols.hostile in turn

An attack is a request of its own (`hostile slow sender`): it succeeds when the server *handled* it as the wire formats
say, and fails when the server held a silent connection open for `--patience` seconds, answered wrongly, or was gone.
An attack that the end of the test cuts short counts as cancelled.
"""

import random
from random import Random
from time import monotonic_ns
from typing import ClassVar, Final

import gevent
import gevent.socket
from locust.env import Environment

from swarmproof.client.base import Client
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.failures import CheckFailed, ConnectFailed
from swarmproof.client.user import ProtocolUser
from swarmproof.load import options
from swarmproof.protocols.hostile import KINDS, NO_CONNECTION, play
from swarmproof.protocols.hostile import attack as new_attack
from swarmproof.protocols.hostile_wire import SocketWire

# A server that is gone fails every attack at once: this long between two, instead of spinning.
GONE_PAUSE_S: Final = 0.5

options.offer("patience")


class HostileClient(Client):
    """`attack`: one attack, and how the server took it."""

    request_type = "hostile"

    def __init__(self, user: HostileUser, endpoint: Endpoint) -> None:
        self._endpoint = endpoint
        self._protocol: str = user.protocol
        self._patience_s: float = options.value(user.environment.parsed_options, "patience")
        self._random = Random(random.getrandbits(64))
        super().__init__(user, endpoint)
        self.recording.breaker = None  # an attack is no call: that one fails says nothing to the good users

    def attack(self, kind: str) -> bool:
        """Attack once, as `kind` (of swarmproof.protocols.hostile.KINDS). True when the server handled it."""
        life = self.request_life
        intended_ns = life.begin(kind)
        call_ns = monotonic_ns()
        if self.failover is not None:  # each node gets its share of the attacks
            self.failover.leave(self._endpoint)
            self._endpoint = self.failover.next_endpoint(self._endpoint)
            self.recording.use_node(self._endpoint.address)
        try:
            wire = SocketWire((self._endpoint.host, self._endpoint.port), gevent.socket, gevent.sleep)
            outcome = play(new_attack(kind, self._protocol, self._random, self._patience_s), wire)
        except BaseException as error:
            life.interrupted(kind, intended_ns, self._call, error, call_ns=call_ns)
            raise
        return_ns = monotonic_ns()
        if outcome.handled:
            life.succeeded(kind, intended_ns, call_ns, return_ns, 0, outcome, kind, None)
            return True
        failure = ConnectFailed(outcome.how) if outcome == NO_CONNECTION else CheckFailed(outcome.how)
        life.failed(kind, intended_ns, call_ns, return_ns, failure, sent=kind)
        if outcome == NO_CONNECTION:
            gevent.sleep(GONE_PAUSE_S)
        return False

    def _session(self) -> ProtocolSession:
        raise NotImplementedError("a hostile client has no session: its attacks make their own connections")


class HostileUser(ProtocolUser):
    """Abstract user with a `HostileClient` as `client`; subclasses say which `protocol` they attack."""

    abstract = True
    client_class: ClassVar[type[Client]] = HostileClient
    #: Of swarmproof.protocols.hostile.PREY.
    protocol: ClassVar[str]
    client: HostileClient

    def __init__(self, environment: Environment) -> None:
        super().__init__(environment)
        self._turn = random.randrange(len(KINDS))  # users must not all do the same at the same time

    def attack_next(self) -> bool:
        """The next kind of attack. True when the server handled it."""
        self._turn += 1
        return self.client.attack(KINDS[self._turn % len(KINDS)])


class HostileEnvelopeUser(HostileUser):
    """Attacks an envelope server."""

    abstract = True
    protocol = "envelope"
    host = "tcp://127.0.0.1:9000"


class HostileF00DUser(HostileUser):
    """Attacks a F00D device."""

    abstract = True
    protocol = "f00d"
    host = "tcp://127.0.0.1:9000"


class HostileWebSocketUser(HostileUser):
    """Attacks a WebSocket echo server."""

    abstract = True
    protocol = "websocket"
    schemes = ("ws",)
    host = "ws://127.0.0.1:8080"
