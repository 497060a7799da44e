"""Errors and late checks in a user's script."""
