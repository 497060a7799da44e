"""Locustfiles for tests/end_to_end/test_conclusions.py. None imports the extension."""
