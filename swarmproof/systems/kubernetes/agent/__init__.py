"""Faults that act inside a pod, through ephemeral containers. `inside` has the programs that run there."""
