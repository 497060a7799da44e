"""Any program as a target."""

from swarmproof.targets.stores.systems import CLOCK, DATA, NAMESPACES, PACKETS, System

COMMAND = System(
    table=f"{__name__}.config:CommandTable",
    capabilities=frozenset({DATA, CLOCK, NAMESPACES, PACKETS}),
    needs_plan=True,
    scenarios=(),
    protocol="",
)
