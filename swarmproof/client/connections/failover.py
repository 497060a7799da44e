"""Which node a client with one connection and several addresses uses.

It stays at a node until that fails or the script asks for another. It never dials an address outside its host's list.
"""

import itertools
from collections.abc import Callable, Iterator, Sequence
from random import uniform
from time import monotonic
from typing import TYPE_CHECKING, Final

import gevent

from swarmproof.client.connections.node_choice import NodeChoice
from swarmproof.client.connections.transport import Endpoint
from swarmproof.core.network.addresses import format_address
from swarmproof.load.locust_adapter.environment.state import EnvironmentState
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_life import life_of
from swarmproof.protocols.host_forms import HostForm
from swarmproof.records.measurements.latency_recorder import FAILED, OK

if TYPE_CHECKING:
    from locust import User

#: The range of the interval between two connections to a node that is up but does not serve, as during an election.
#: It does not grow, because it adds to the measured recovery.
_REVISIT_S: Final = (0.1, 0.2)

_NODE_TURNS: Final = EnvironmentState[dict[type, Iterator[int]]]("node_turns")


class Failover:
    """Belongs to one user. `use_node` gets the address of each node that it connects to."""

    __slots__ = ("_choice", "_dialled_s", "_dialling", "_use_node", "_user", "address", "nodes")

    def __init__(self, user: User, nodes: Sequence[tuple[str, int]], use_node: Callable[[str], None]) -> None:
        self._user = user
        self.nodes = {format_address(*node): node for node in nodes}
        self._use_node = use_node
        #: The node of the next connection. It is chosen late, since users that never run must not take a turn.
        self.address = ""
        self._choice = NodeChoice(list(self.nodes))
        self._dialled_s: dict[str, float] = {}
        self._dialling: set[str] = set()

    def next_endpoint(self, endpoint: Endpoint) -> Endpoint:
        """Return `endpoint` with the address to dial now."""
        if not self.address:
            self.move_to(list(self.nodes)[_next_turn(self._user) % len(self.nodes)])
            for address in self.nodes:  # the report also lists the nodes that get no request
                recorder.evidence.load.classes[type(self._user).__name__].add_node(address)
        self._dialled_s[self.address] = monotonic()
        self._dialling.add(self.address)
        host, port = self.nodes[self.address]
        return endpoint._replace(host=host, port=port)

    def on_connected(self, address: str) -> None:
        """Note that the handshake with this node has succeeded."""
        self._use_node(address)
        self._count_attempt(address, OK)

    def _count_attempt(self, address: str, outcome: int) -> None:
        self._dialling.discard(address)
        if life := life_of(getattr(self._user, "greenlet", None)):  # a ledger's reader is no part of the load
            recorder.evidence.load.classes[life.class_name].node_attempts[address][outcome] += 1

    def move_to(self, address: str) -> None:
        """Use this node for the next connection, or the next one in turn if it is not in the list."""
        if address in self.nodes:
            self._choice.prefer(address)
        self.address = self._choice.choose()

    def leave(self, endpoint: Endpoint, hint: str = "") -> None:
        """Move on from this node, unless that has already happened. `hint` is the address or URL of a better one."""
        if endpoint.address in self._dialling:
            self._count_attempt(endpoint.address, FAILED)
        if endpoint.address == self.address:
            hinted = _address_in(hint)
            self.move_to("" if hinted == self.address else hinted)

    def suggest(self, hint: str) -> None:
        """Use the node with this address or URL next, if it is in the list."""
        if (hinted := _address_in(hint)) in self.nodes:
            self.move_to(hinted)

    def wait_to_revisit(self) -> None:
        """Wait if the next node was dialled a moment ago."""
        dialled_s = self._dialled_s.get(self.address)
        if dialled_s is not None and (wait_s := dialled_s + uniform(*_REVISIT_S) - monotonic()) > 0:
            gevent.sleep(wait_s)


def _address_in(hint: str) -> str:
    form = HostForm.parse(hint.lower())
    return str(form.nodes[0]) if form else ""


def _next_turn(user: User) -> int:
    """Number the users of a class. Each class and each worker begins at another node."""
    turns = _NODE_TURNS.get_or_create(user.environment, dict)
    first = len(turns) + getattr(user.environment.runner, "worker_index", 0)
    return next(turns.setdefault(type(user), itertools.count(first)))
