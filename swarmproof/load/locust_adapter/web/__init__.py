"""Changes to Locust's web application."""
