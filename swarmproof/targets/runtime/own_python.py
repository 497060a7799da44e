"""Programs of ours as children: a user's own modules in the working directory are not taken for ours."""

import os
import site
import sys
import sysconfig
from collections.abc import Mapping
from pathlib import Path


def own_program(module: str, *arguments: str) -> list[str]:
    """`python -m MODULE`, which does not look into the working directory for it."""
    return [sys.executable, "-P", "-m", module, *arguments]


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
