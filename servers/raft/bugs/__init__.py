"""Bugs on purpose, one class each, put into a Raft node to see whether the judge notices."""
