"""How often `swarmproof compare` is right on a busy machine. `python -m benchmarks.paired` measures it."""
