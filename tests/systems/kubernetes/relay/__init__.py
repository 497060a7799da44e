"""The relay into a cluster."""
