"""The file of `--junit-xml`: a copy of the run's junit.xml that never shows a pass before there is one.

Only Locust knows the option, since it may also come from a configuration file. It leaves the path in the run directory
for whichever process concludes the run.
"""

import contextlib
import os
from pathlib import Path
from typing import Final

from swarmproof.core.exit_codes import EXIT_VALID, worst
from swarmproof.records.run_directory import JUNIT_XML, RunDirectory, write_atomically
lazy from swarmproof.core.features import FEATURES

# Not a key of run.json, whose texts are redacted.
_REQUEST: Final = ".junit-xml"


def request_junit_file(run: RunDirectory, path: Path) -> None:
    """Ask for a copy of this run's junit.xml at `path`. Errors: OSError."""
    run.file(_REQUEST).write_bytes(os.fsencode(path))


def requested_junit_file(run: RunDirectory) -> Path | None:
    """The path given to `request_junit_file`. Use it only for a run that this command has started."""
    try:
        return Path(os.fsdecode(run.file(_REQUEST).read_bytes()))
    except OSError:
        return None


def mark_unfinished(path: Path) -> None:
    """Replace an earlier result at `path` with an error, which remains if the run is killed."""
    with contextlib.suppress(OSError):  # the conclusion reports it
        write_atomically(path, FEATURES["junit-case"]("run", "unknown", "the run did not finish"))


class WorstTest:
    """The worst of the tests that one command has run from the web UI. It gives the exit code and `--junit-xml`."""

    def __init__(self) -> None:
        self.exit_code = EXIT_VALID
        self.run: RunDirectory | None = None

    def add(self, run: RunDirectory, exit_code: int) -> None:
        """Count a test that has been concluded."""
        if worst(self.exit_code, exit_code) == exit_code:
            self.exit_code, self.run = exit_code, run
        elif self.run is not None and (path := requested_junit_file(run)):
            try:
                write_atomically(path, self.run.file(JUNIT_XML).read_text("utf-8"))
            except OSError:
                mark_unfinished(path)
