"""Its [[target]] table."""

from collections.abc import Set
from typing import Any, Self

from pydantic import model_validator

from swarmproof.protocols.host import parse_host
from swarmproof.systems.raft.attached import AttachedRaft
from swarmproof.targets.base import Context, Target
from swarmproof.targets.network.link_names import CLIENTS
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.stores.systems import IN_FLIGHT, LEADER, PEER_FRAMES, PEER_LINKS
from swarmproof.targets.tables import QuorumTable
lazy from swarmproof.systems.raft.target import MODULE


class RaftTable(QuorumTable):
    """A cluster of reference nodes."""

    attach: str | None = None
    """The address of running nodes, to control through their agents. Peer ports must be 100 above the client ports."""

    @model_validator(mode="after")
    def _attach_fits(self) -> Self:
        if self.attach is None:
            return self
        if (listed := len(parse_host(self.attach).addresses)) != self.nodes:
            raise ValueError(f"`attach` must list {self.nodes} addresses, one per node, not {listed}")
        if self.ports or self.arguments or self.clock or self.disk:
            raise ValueError("`ports`, `arguments`, `clock` and `disk` apply only to nodes that the plan starts")
        return self

    @property
    def capabilities(self) -> Set[str]:
        return {LEADER, PEER_LINKS, PEER_FRAMES, IN_FLIGHT} if self.attach else super().capabilities

    def reference_servers(self) -> list[str]:
        return [] if self.attach else [MODULE] * self.nodes

    def build(self, context: Context, **options: Any) -> Target:
        if self.attach is None:
            return super().build(context, **options)
        if CLIENTS in self.link_kinds:
            raise TargetError("with `attach`, only the traffic between the nodes can go through links")
        return AttachedRaft(self.attach, context, name=self.name or self.kind, links=self.link_kinds)
