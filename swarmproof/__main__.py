"""The entry point of `swarmproof` and `python -m swarmproof`. It checks the platform before it imports the commands."""

import gc
import sys

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.core.quick_imports import without_collections
from swarmproof.targets.runtime.platform_support import NEEDS_UNIX, can_supervise


def main() -> None:
    if not can_supervise():
        print(f"error: {NEEDS_UNIX}", file=sys.stderr)
        sys.exit(EXIT_HARNESS)
    # Modules are never garbage: looking for it among them, while they load and at exit, is a tenth of `--help`.
    with without_collections():
        from swarmproof.commands.cli import main as run_command

        gc.freeze()
    run_command()


if __name__ == "__main__":
    main()
