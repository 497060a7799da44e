"""The tool-call server: hello, sessions, tools, deduplication, limits. It starts in `__main__`."""
