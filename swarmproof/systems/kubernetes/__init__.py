"""The Deployments and StatefulSets of one Kubernetes namespace as targets."""

from swarmproof.targets.stores.systems import PACKETS, PODS, System

KUBERNETES = System(
    table=f"{__name__}.config:KubernetesTable",
    capabilities=frozenset({PACKETS, PODS}),
    scenarios=(),
    protocol="",
    needs_plan=True,
    faults=f"{__name__}.faults:FAULTS",
)
