"""Ledgers with values, against a model and against the tables of an application with planted bugs."""
