"""Errors that are planted in the code that observes a script."""
