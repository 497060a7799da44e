"""The public path of `swarmproof.load.fleet.extension`."""

import sys

from swarmproof.load.fleet import extension as _implementation
from swarmproof.load.fleet.extension import *  # noqa: F403  (for editors and type checkers)

sys.modules[__name__] = _implementation  # both paths give the same module
