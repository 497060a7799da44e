"""Takes over what Locust's master does when a worker falls silent, leaves or joins during a test."""
