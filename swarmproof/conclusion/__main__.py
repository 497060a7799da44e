"""`python -P -m swarmproof.conclusion RUN` concludes a run, once it has read a line from standard input.

It does not import Locust, so nothing is patched.
"""

import sys
from pathlib import Path

from swarmproof.core.portable.text import write_utf8
from swarmproof.core.quick_imports import importing_quickly
from swarmproof.load.locust_adapter.runtime.logs import redact_logs
from swarmproof.targets.runtime.ending import undisturbed
from swarmproof.targets.runtime.program import run_as_program


def _conclude() -> None:
    # A Ctrl-C during the final reads ends only those. If it ends Locust, the input is closed.
    with undisturbed():
        with importing_quickly():
            from swarmproof.records.run_directory import RunDirectory
            from swarmproof.report.conclusion import conclude
            from swarmproof.report.preloading import preload_conclusion
            from swarmproof.report.text.printer import Printer

            preload_conclusion(lambda: True, has_targets=False)
        if not sys.stdin.readline():
            return
    sys.exit(conclude(RunDirectory(Path(sys.argv[1])), Printer(quiet=False)).code_for_locust)


if __name__ == "__main__":
    write_utf8()
    redact_logs()
    run_as_program(_conclude)
