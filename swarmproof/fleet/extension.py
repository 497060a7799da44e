"""Importing this module in a locustfile records every run of plain Locust, and adds swarmproof's options."""

from swarmproof.load.process import always_record  # noqa: F401  (attaches itself, and records every test)
