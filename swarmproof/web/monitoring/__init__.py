"""The Prometheus metrics, which need no web UI, and the pacing of work that they share with the pages."""
