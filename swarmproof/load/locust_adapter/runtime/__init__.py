"""The wrappers of Python and gevent that do not observe requests."""
