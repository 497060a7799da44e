"""The oldest Python that the manual allows in a user's container or pod."""

import os
import shutil
import sys

#: Only the system's folders are searched, because a version manager's `python3.11` may refuse to run in this checkout.
OLDEST = shutil.which("python3.11", path=f"/usr/local/bin{os.pathsep}{os.defpath}")
#: Runs what we send into a container. Without the oldest, the tests of its behaviour still run.
CONTAINER_PYTHON = OLDEST or sys.executable
