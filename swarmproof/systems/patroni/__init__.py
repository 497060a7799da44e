"""PostgreSQL under Patroni."""

from pathlib import Path

from swarmproof.systems.postgres import POSTGRES
from swarmproof.targets.stores.systems import REPLICATED, System

PATRONI = System(
    f"{__name__}.target:PatroniTarget",
    "swarmproof.targets.tables:QuorumStoreTable",
    limits_connections=True,
    capabilities=REPLICATED,
    references=POSTGRES.references,
    plans=Path(__file__).with_name("plans"),
)
