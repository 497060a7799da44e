"""Lets a worker notice that its master has died, so that its users do not keep running.

Locust's workers wait a minute for a heartbeat. A remote worker must do so, because it may only be cut off for a while.
On the master's machine, the worker checks the process itself, by pid and start time because pids are reused.
"""

from swarmproof.core.process_identity import is_here, this_process

__all__ = ["MasterWatch", "is_here", "this_process"]


class MasterWatch:
    """Watches the process that `master` identifies, a value of `this_process()`, if it is on this machine."""

    def __init__(self, master: str) -> None:
        self._master = master if is_here(master) else ""

    def has_died(self) -> bool:
        """Return True once, on the first call after the master has exited. Always False for a remote master."""
        if not self._master or is_here(self._master):
            return False
        self._master = ""
        return True
