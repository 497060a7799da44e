"""The differences between Unix and Windows that a test of a running server meets.

`system` is the module `unix` or `windows`. Both have the same public names, which `unix` documents.
Code that only starts targets or injects faults uses Unix directly, but not while it is imported.
"""

import sys

if sys.platform == "win32":
    from swarmproof.core.portable import windows as system
else:
    from swarmproof.core.portable import unix as system

__all__ = ["system"]
