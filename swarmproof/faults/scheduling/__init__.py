"""Decides when faults are injected and healed, carries that out, and probes for the recovery."""
