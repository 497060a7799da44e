"""The supervisor's side of `swarmproof try`: starts the targets and Locust, and prints the steps."""
