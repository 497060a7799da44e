"""Several runs side by side: comparisons, regression gates and trends."""
