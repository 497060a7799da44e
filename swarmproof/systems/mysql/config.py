"""Its [[target]] table."""

from typing import Literal

from swarmproof.targets.tables import OneThreeOrFive, StoreTable


class GaleraTable(StoreTable):
    """MariaDB with Galera: every node takes writes."""

    kind: Literal["galera"]
    nodes: OneThreeOrFive = 3
