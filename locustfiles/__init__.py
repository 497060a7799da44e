"""Scenarios for plain `locust -f`, one a file; plans name them by their file's name."""
