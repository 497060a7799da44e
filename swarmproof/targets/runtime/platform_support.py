"""Refuses what needs Unix: starting targets and injecting faults."""

from swarmproof.core.portable import system
from swarmproof.targets.runtime.errors import TargetError


def require_unix(what: str) -> None:
    """Raises TargetError on Windows."""
    if not system.IS_UNIX:
        raise TargetError(
            f"{what} needs Linux or macOS; on Windows, use WSL (`wsl --install`), "
            "or test a running server with `swarmproof run LOCUSTFILE -H ADDRESS`"
        )
