"""Before the load: Locust's settings, the locustfile, its hosts and the run directory."""
