"""A master with its workers."""
