"""Whether a test under plain `locust` gets a verdict, the start of `swarmproof.conclusion`, and the exit code."""
