# A documented path, for editors and type checkers. At run time, `swarmproof.compat` resolves it.
from swarmproof.load.fleet.locust_with_records import *  # noqa: F403
