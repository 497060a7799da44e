"""What a Locust process records."""
