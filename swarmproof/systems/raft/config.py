"""Its [[target]] table."""

from typing import Literal

from swarmproof.targets.tables import ClusterTable, OneThreeOrFive


class RaftTable(ClusterTable):
    """A Raft cluster of reference nodes."""

    kind: Literal["raft"]
    nodes: OneThreeOrFive = 3
