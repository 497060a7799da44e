"""The services of a compose file as targets."""

from swarmproof.targets.stores.systems import CPU_QUOTA, PACKETS, System

COMPOSE = System(
    table=f"{__name__}.config:ComposeTable",
    capabilities=frozenset({CPU_QUOTA, PACKETS}),
    scenarios=(),
    protocol="",
    needs_plan=True,
)
