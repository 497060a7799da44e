"""The extension's part in each Locust process: what a master, a local runner and a worker do on Locust's events."""
