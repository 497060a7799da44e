"""Ephemeral containers, through which faults act inside a pod. `inside` has the programs that run there."""
