"""A dependency that the plan does not start, such as a payment sandbox."""

from swarmproof.targets.stores.systems import RUNS_ELSEWHERE, System

EXTERNAL = System(
    table=f"{__name__}.config:ExternalTable",
    capabilities=frozenset({RUNS_ELSEWHERE}),
    needs_plan=True,
    scenarios=(),
    protocol="",
)
