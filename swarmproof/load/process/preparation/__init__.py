"""Before the load: inspects the locustfile, applies a plan to it, and refuses what it cannot run."""
