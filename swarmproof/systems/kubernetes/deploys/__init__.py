"""Rollouts and migrations, and the undoing of what they changed."""
