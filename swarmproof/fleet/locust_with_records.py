"""The public path of `swarmproof.load.extension.locust_with_records`."""

import sys

from swarmproof.load.extension import locust_with_records as _implementation
from swarmproof.load.extension.locust_with_records import *  # noqa: F403  (for editors and type checkers)

if __name__ == "__main__":
    _implementation.main()
else:
    sys.modules[__name__] = _implementation  # both paths give the same module
