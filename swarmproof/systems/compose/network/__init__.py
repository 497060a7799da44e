"""Network faults between containers, applied by a sidecar in the network namespace of each."""
