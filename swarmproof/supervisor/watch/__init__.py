"""Follows the targets during a run: health, child processes, leaders, traffic, resource usage and logs."""
