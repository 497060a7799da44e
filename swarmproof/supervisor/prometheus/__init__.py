"""Asks a server with Prometheus's query API about a load that has ended. It scrapes nothing itself."""
