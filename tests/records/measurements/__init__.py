"""Response times, metrics and counts."""
