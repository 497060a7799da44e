"""Locust User classes, one file or folder for each protocol."""
