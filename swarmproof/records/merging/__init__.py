"""Merges the latencies of a fleet while it runs: the workers' digests, their sums, and the file that keeps these."""
