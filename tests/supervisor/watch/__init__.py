"""Following the targets during a run."""
