"""Its [[target]] table."""

from typing import Literal

from swarmproof.targets.tables import OneThreeOrFive, StoreTable


class PatroniTable(StoreTable):
    """PostgreSQL under Patroni, which replaces its primary; with an etcd beside it."""

    kind: Literal["patroni"]
    nodes: OneThreeOrFive = 3
