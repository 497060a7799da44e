"""Its [[target]] table."""

from typing import Literal

from swarmproof.targets.tables import OneThreeOrFive, StoreTable


class ZooKeeperTable(StoreTable):
    """A ZooKeeper ensemble."""

    kind: Literal["zookeeper"]
    nodes: OneThreeOrFive = 3
