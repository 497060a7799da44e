"""The folders with the product's source."""

SOURCE = ("swarmproof", "users", "servers", "locustfiles")
