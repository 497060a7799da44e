"""NATS with JetStream."""

from pathlib import Path

from swarmproof.targets.stores.systems import CLOCK, REPLICATED, Scheme, System

NATS = System(
    f"{__name__}.target:NatsTarget",
    "swarmproof.targets.tables:QuorumStoreTable",
    capabilities=REPLICATED - {CLOCK},
    schemes=(
        Scheme(
            "nats",
            f"{__name__}.store:NatsStore",
            4222,
            "nats",
            "nats-py",
            tls_aliases="tls|nats[+]tls",
            token_login=True,
        ),
    ),
    references={"url": "nats://{host}:{port}"},
    plans=Path(__file__).with_name("plans"),
)
