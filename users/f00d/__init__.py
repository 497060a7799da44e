"""Users that control F00D devices."""

from swarmproof.users.f00d.client import F00DClient
from swarmproof.users.f00d.user import F00DUser

__all__ = ["F00DClient", "F00DUser"]
