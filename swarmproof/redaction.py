"""The public path of `swarmproof.core.redaction`, for `remember_secret`."""

import sys

from swarmproof.core import redaction as _implementation
from swarmproof.core.redaction import *  # noqa: F403  (for editors and type checkers)

sys.modules[__name__] = _implementation  # both paths give the same module
