"""Locust's side of `swarmproof try`: runs each task once, and reports each step with its requests."""
