"""Compares the recorded hops with the logs of real services. `python -m tests.report.hops.truth` prints the errors."""
