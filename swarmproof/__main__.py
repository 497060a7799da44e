"""`swarmproof`, and `python -m swarmproof`: whether this system can run it is asked before anything is imported."""

import sys

from swarmproof.exit_codes import EXIT_HARNESS
from swarmproof.runtime._platform import NEEDS_UNIX, can_supervise


def main() -> None:
    if not can_supervise():
        print(f"error: {NEEDS_UNIX}", file=sys.stderr)
        sys.exit(EXIT_HARNESS)
    from swarmproof.cli import main as run_command

    run_command()


if __name__ == "__main__":
    main()
