"""The versions that `swarmproof --version` prints and that a load records in run.json."""

import contextlib
import platform
from importlib import metadata


def versions() -> dict[str, str]:
    """Return the versions of Python, Locust, gevent and swarmproof. A package that is not installed is left out."""
    found = {"python": platform.python_version()}
    for name in ("locust", "gevent", "swarmproof"):
        with contextlib.suppress(metadata.PackageNotFoundError):
            found[name] = metadata.version(name)
    return found
