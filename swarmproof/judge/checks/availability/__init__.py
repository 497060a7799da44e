"""Checks that the load and the faults reached the targets, and that the targets recovered."""
