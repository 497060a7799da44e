"""Options, hosts and jobs of a Locust process."""
