"""The cost of an HTTP request to swarmproof, Locust, k6 and wrk, on the same traffic against nginx."""
