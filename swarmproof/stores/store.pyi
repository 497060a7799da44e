# A documented path, for editors and type checkers. At run time, `swarmproof.compat` resolves it.
from swarmproof.targets.stores.store import *  # noqa: F403
from swarmproof.targets.stores.store import Preflight as Preflight
from swarmproof.targets.stores.store import Standing as Standing
