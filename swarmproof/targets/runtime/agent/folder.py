"""What an agent shares with a supervisor: a folder with its control socket, its server's log and a lease.

The lease is a file lock that the supervisor holds. The kernel releases it however the supervisor ends, so the agent
needs no heartbeat, which a busy machine could delay.
"""

import os
from pathlib import Path
from typing import IO, Final

from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.runtime.errors import TargetError

#: The folder that has a folder for each agent, named after its host.
FOLDER_VARIABLE: Final = "SWARMPROOF_AGENTS"
SECRET_VARIABLE: Final = "SWARMPROOF_AGENT_SECRET_FILE"
MIN_SECRET_CHARS: Final = 32


def has_agent(host: str) -> bool:
    """Whether an agent runs on this host, or did until its container was stopped."""
    return bool(host and os.environ.get(FOLDER_VARIABLE)) and AgentFolder.of(host).path.is_dir()


def read_secret() -> str:
    """Return the secret that each request to an agent must carry. Errors: TargetError."""
    path = _required(SECRET_VARIABLE)
    try:
        secret = Path(path).read_text("utf-8", "replace").strip()
    except OSError as error:
        raise TargetError(f"cannot read the file that {SECRET_VARIABLE} names: {error.strerror}") from error
    if len(secret) < MIN_SECRET_CHARS:
        raise TargetError(f"the file that {SECRET_VARIABLE} names needs at least {MIN_SECRET_CHARS} random characters")
    return secret


def _required(variable: str) -> str:
    if not (value := os.environ.get(variable)):
        raise TargetError(f"an agent and its supervisor need the variable {variable}")
    return value


class AgentFolder(RunDirectory):
    """It takes the place of a run directory in the control channel."""

    @classmethod
    def of(cls, host: str) -> AgentFolder:
        """Errors: TargetError."""
        return cls(Path(_required(FOLDER_VARIABLE)) / host)

    def take_lease(self) -> IO[bytes] | None:
        """Return the lease, which lasts until it is closed; None if another process has it. Errors: OSError."""
        return self._lock("lease")

    def is_leased(self) -> bool:
        if lease := self.take_lease():
            lease.close()
        return lease is None

    def claim(self) -> IO[bytes] | None:
        """Like `take_lease`, for the lock that keeps a second agent out of the folder."""
        return self._lock("agent")

    def _lock(self, name: str) -> IO[bytes] | None:
        import fcntl  # Windows has none, and imports this module

        file = self.file(f"{name}.lock").open("ab")
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            file.close()
            return None
        return file
