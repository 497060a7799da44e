"""Whether this system can run the supervisor. It is asked before anything that needs Unix is imported."""

import sys
from importlib import import_module

NEEDS_UNIX = (
    "swarmproof runs on Linux and macOS; on Windows use it in WSL (`wsl --install`) or in a container, "
    "or run your locustfile with plain `locust -f`"
)


def can_supervise() -> bool:
    try:
        for module in ("posix", "pwd", "fcntl", "resource"):
            import_module(module)
    except ImportError:
        return False
    return sys.platform != "win32"
