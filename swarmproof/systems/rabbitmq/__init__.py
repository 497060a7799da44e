"""RabbitMQ."""

from pathlib import Path

from swarmproof.targets.stores.options import StoreOption
from swarmproof.targets.stores.systems import NAMESPACES, PACKETS, PEER_LINKS, REPLICATED, Scheme, System

RABBITMQ = System(
    f"{__name__}.target:RabbitMqTarget",
    "swarmproof.targets.tables:QuorumStoreTable",
    capabilities=(REPLICATED - {PEER_LINKS}) | {NAMESPACES, PACKETS},
    schemes=(
        Scheme(
            "amqp",
            f"{__name__}.store:RabbitMqStore",
            5672,
            "amqp",
            aliases="pyamqp",
            tls_aliases="amqps",
            tls_port=5671,
        ),
    ),
    references={"url": "amqp://{host}:{port}"},
    plans=Path(__file__).with_name("plans"),
    options=(
        StoreOption("quorum_queues", False, "RabbitMQ: declare quorum queues (x-queue-type) instead of classic ones"),
    ),
    protocol="queue",
)
