"""Reads a ledger's entries back from the application, during the load and after it."""
