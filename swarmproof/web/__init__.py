"""What swarmproof adds to Locust's web UI, and the Prometheus metrics. The load reaches both by `core.features`."""
