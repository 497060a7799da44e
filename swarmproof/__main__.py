"""The entry point of `swarmproof` and `python -m swarmproof`."""

import gc
from collections.abc import Callable

from swarmproof.core.quick_imports import without_collections


def _import_commands() -> Callable[[list[str]], None]:
    # Modules are never garbage: looking for it among them, while they load and at exit, is a tenth of `--help`.
    with without_collections():
        from swarmproof.commands.cli import execute

        gc.freeze()
    return execute


def main() -> None:
    with without_collections():
        from swarmproof.commands.starting import start
    start(_import_commands)


if __name__ == "__main__":
    main()
