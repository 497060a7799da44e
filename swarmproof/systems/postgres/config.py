"""Its [[target]] table."""

from typing import Literal

from swarmproof.targets.tables import OneThreeOrFive, StoreTable


class PostgresTable(StoreTable):
    """PostgreSQL: a primary and its streaming replicas."""

    kind: Literal["postgres"]
    nodes: OneThreeOrFive = 3
