"""The public path of `swarmproof.targets.stores.store`, for `Store`, `Preflight` and `Standing`."""

import sys

from swarmproof.targets.stores import store as _implementation
from swarmproof.targets.stores.store import *  # noqa: F403  (for editors and type checkers)

sys.modules[__name__] = _implementation  # both paths give the same module
