"""The entry point of `swarmproof` and `python -m swarmproof`."""

import gc

from swarmproof.core.quick_imports import without_collections


def main() -> None:
    # Modules are never garbage: looking for it among them, while they load and at exit, is a tenth of `--help`.
    with without_collections():
        from swarmproof.commands.cli import main as run_command

        gc.freeze()
    run_command()


if __name__ == "__main__":
    main()
