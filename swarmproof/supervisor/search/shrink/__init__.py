"""`swarmproof shrink`: the shortest plan that repeats a violation."""
