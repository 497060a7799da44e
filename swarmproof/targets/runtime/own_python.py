"""Programs of ours as children: a user's own modules in the working directory are not taken for ours.

A program that is started with `SPARE_FLAG` imports its modules before its arguments are known, and waits for its job.
"""

import json
import os
import site
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Final
lazy import sysconfig

SPARE_FLAG: Final = "--swarmproof-spare"
#: What a spare server writes to standard output after its imports.
SPARE_READY: Final = b"\0ready"


def own_program(module: str, *arguments: str) -> list[str]:
    """`python -m MODULE`, which does not look into the working directory for it."""
    return [sys.executable, "-P", "-m", module, *arguments]


def take_job_of_spare() -> None:
    """Wait for the arguments, variables and log on standard input, and take them over. Exits if none come."""
    if not (message := sys.stdin.buffer.read()):
        sys.exit()
    sys.argv[1:], variables, log = json.loads(message)
    os.environ.update(variables)
    with open(os.devnull, "rb") as nothing, open(log, "ab") as output:
        for source, descriptor in ((nothing, 0), (output, 1), (output, 2)):
            os.dup2(source.fileno(), descriptor)


def path_with_own_scripts() -> str:
    """PATH, followed by the programs of our virtual environment, which need not be activated."""
    folders = [*os.get_exec_path(), sysconfig.get_path("scripts")]
    return os.pathsep.join(dict.fromkeys(folders))


def own_environment(env: Mapping[str, str] | None = None) -> dict[str, str]:
    """What such a program needs to find our packages when they are not installed but run from their checkout."""
    root = str(Path(__file__).parents[3])
    if root in [*site.getsitepackages(), site.getusersitepackages()]:
        return {}
    known = [path for path in {**os.environ, **(env or {})}.get("PYTHONPATH", "").split(os.pathsep) if path]
    return {"PYTHONPATH": os.pathsep.join([*known, *([root] if root not in known else [])])}
