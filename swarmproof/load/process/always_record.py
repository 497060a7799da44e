"""Importing this module in a locustfile gives every Locust run a run directory, with exact percentiles.

Only a plain load test needs the import. swarmproof's user classes, `Ledger` and `invariant` attach the extension
themselves, and a test that checks anything is always recorded.
"""

from swarmproof.load.process import attachment  # noqa: F401  (attaches itself)
from swarmproof.load.process.verdicts.claims import record_every_test

record_every_test()
