"""Injects and heals the faults of a schedule, and probes for the recovery."""
