"""Confines the copy of an application to the run's namespace."""
