"""A run from start to verdict: the supervisor and what it does."""
