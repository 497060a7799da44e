"""Its [[target]] table."""

from typing import Literal

from swarmproof.targets.tables import OneThreeOrFive, StoreTable


class NatsTable(StoreTable):
    """NATS with JetStream: a key-value bucket with a replica on each server."""

    kind: Literal["nats"]
    nodes: OneThreeOrFive = 3
