"""Typed access to Locust's `Environment`: its optional parts, and our state on it. Neither imports Locust."""
