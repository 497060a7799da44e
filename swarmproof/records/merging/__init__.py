"""Merges the latencies of a fleet while it runs: the workers' digests and their sums.

The master adds up the digests once a second and stores the sums, so the judge's work depends little on the size of the
fleet.
"""
