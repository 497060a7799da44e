"""Spikes of the load, compared with the log of a server."""
