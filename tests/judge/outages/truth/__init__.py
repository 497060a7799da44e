"""Outages and recoveries, compared with the server's log."""
