"""`swarmproof new plan` for manifests, charts and kustomizations, and `swarmproof new workers`."""
