"""Starts Locust's processes for the supervisor."""
