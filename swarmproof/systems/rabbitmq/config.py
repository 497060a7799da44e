"""Its [[target]] table."""

from typing import Literal

from swarmproof.targets.tables import OneThreeOrFive, StoreTable


class RabbitMqTable(StoreTable):
    """RabbitMQ: a cluster whose classic queues are mirrored."""

    kind: Literal["rabbitmq"]
    nodes: OneThreeOrFive = 3
