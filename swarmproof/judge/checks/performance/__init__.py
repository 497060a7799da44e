"""Thresholds: what each measures, and whether the samples can show that it was kept."""
