"""When a request is due, when it went, and when its reply came."""
