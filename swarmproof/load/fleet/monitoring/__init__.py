"""Views of a run in progress: progress lines, Prometheus metrics and the data behind the web pages."""
