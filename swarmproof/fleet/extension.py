"""The public path of `swarmproof.load.extension.always_record`."""

import sys

from swarmproof.load.extension import always_record as _implementation
from swarmproof.load.extension.always_record import *  # noqa: F403  (for editors and type checkers)

sys.modules[__name__] = _implementation  # both paths give the same module
