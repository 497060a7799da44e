"""A dependency that the plan does not start, such as a payment sandbox."""

from swarmproof.targets.stores.systems import _EXTERNAL, System

EXTERNAL = System(
    table=f"{__name__}.config:ExternalTable",
    capabilities=frozenset({_EXTERNAL}),
    needs_plan=True,
    scenarios=(),
    protocol="",
)
