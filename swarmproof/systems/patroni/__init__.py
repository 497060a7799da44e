"""PostgreSQL under Patroni."""

from pathlib import Path

from swarmproof.stores.systems import REPLICATED, System

PATRONI = System(
    f"{__name__}.target:PatroniTarget",
    f"{__name__}.config:PatroniTable",
    capabilities=REPLICATED,
    plans=Path(__file__).with_name("plans"),
)
