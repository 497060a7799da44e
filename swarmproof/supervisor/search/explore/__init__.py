"""`swarmproof explore`: which faults a system survives."""
