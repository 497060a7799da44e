"""Programs of ours as children: a user's own modules in the working directory are not taken for ours."""

import os
import site
import sys
from pathlib import Path


def own_program(module: str, *arguments: str) -> list[str]:
    """`python -m MODULE`, which does not look into the working directory for it."""
    return [sys.executable, "-P", "-m", module, *arguments]


def own_environment() -> dict[str, str]:
    """What such a program needs to find our packages when they are not installed but run from their checkout."""
    root = str(Path(__file__).parents[2])
    if root in [*site.getsitepackages(), site.getusersitepackages()]:
        return {}
    known = [path for path in os.environ.get("PYTHONPATH", "").split(os.pathsep) if path]
    return {"PYTHONPATH": os.pathsep.join([*known, *([root] if root not in known else [])])}
