"""A worker notices that its master has died, and ends: nobody is left to stop its users.

Locust's own workers wait a minute for a heartbeat, which a worker on another machine must, since it may only be cut
off for a while. On the master's own machine the process can be looked at: its number and when it began say which
process is meant, also when the number has been given to another.
"""

from swarmproof.process_identity import is_here, this_process

__all__ = ["MasterWatch", "is_here", "this_process"]


class MasterWatch:
    """Says once that the master was here and is no more."""

    def __init__(self, master: str) -> None:
        self._master = master if is_here(master) else ""

    def has_died(self) -> bool:
        """True at the first look that finds the master gone; never for one on another machine."""
        if not self._master or is_here(self._master):
            return False
        self._master = ""
        return True
