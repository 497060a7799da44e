"""Compares the recorded writes of a ledger with its reads."""
