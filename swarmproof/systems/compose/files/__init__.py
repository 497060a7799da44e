"""Reads and checks the user's compose files, and derives the run's isolated project from them."""
