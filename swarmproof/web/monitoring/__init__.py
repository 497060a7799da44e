"""The Prometheus metrics, which need no web UI, and what they share with the pages."""
