"""Healthy tests, which must pass with this checkout if they passed with the previous release."""
