"""The file in which Locust tells a supervisor about the script's `@setup` functions. It never has their values."""

import json
from pathlib import Path
from typing import NamedTuple

from swarmproof.core.portable import system
from swarmproof.records.run_directory import RunDirectory, write_atomically


class SetupStatus(NamedTuple):
    """The supervisor's time limits do not apply while setups or clean-ups run."""

    is_running: bool = False
    #: From the first `yield` until the last clean-up has ended.
    needs_clean_up: bool = False
    is_cleaning_up: bool = False
    #: Why the latest test did not begin.
    failure: str = ""
    #: When the setups of the latest test began (monotonic).
    start_ns: int = 0

    def write(self, run: RunDirectory) -> None:
        """Raises OSError."""
        write_atomically(_file(run), json.dumps(self))

    @classmethod
    def read(cls, run: RunDirectory) -> SetupStatus:
        try:
            return cls(*json.loads(system.when_unused(_file(run).read_bytes)))
        except OSError, ValueError, TypeError:
            return cls()


def _file(run: RunDirectory) -> Path:
    return run.nodes_dir / ".setup-status.json"
