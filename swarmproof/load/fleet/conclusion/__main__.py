"""`python -P -m swarmproof.load.fleet.conclusion RUN` concludes a run.

It does not import Locust, so nothing is patched.
"""

import sys
from pathlib import Path

from swarmproof.core.portable.text import write_utf8
from swarmproof.core.quick_imports import importing_quickly
from swarmproof.load.locust_adapter.runtime.logs import redact_logs
from swarmproof.targets.runtime.program import run_as_program


def _conclude() -> None:
    with importing_quickly():
        from swarmproof.records.run_directory import RunDirectory
        from swarmproof.report.conclusion import conclude
        from swarmproof.report.text.printer import Printer

    sys.exit(conclude(RunDirectory(Path(sys.argv[1])), Printer(quiet=False)).exit_code)


if __name__ == "__main__":
    write_utf8()
    redact_logs()
    run_as_program(_conclude)
