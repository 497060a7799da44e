"""Views of a run in progress that need no web UI: progress lines, Prometheus metrics and the memory forecast."""
