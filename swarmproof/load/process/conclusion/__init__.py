"""The end of a run: thresholds, the verdict and the exit code."""
