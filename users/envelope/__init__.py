"""Users of the envelope protocol."""
