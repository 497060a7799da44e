"""Users of replicated key-value stores."""
