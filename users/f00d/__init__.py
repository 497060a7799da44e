"""Users that control F00D devices."""

from swarmproof.users.f00d.user import F00DClient, F00DUser

__all__ = ["F00DClient", "F00DUser"]
