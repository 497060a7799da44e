"""The file system's program: compiled once from source/, into the user's cache."""

import functools
import shlex
import shutil
import subprocess
from pathlib import Path

from swarmproof.targets.runtime.compiled import compiled
from swarmproof.targets.runtime.errors import TargetError

SOURCE = Path(__file__).with_name("source")
FLAGS = ("-std=gnu11", "-O2", "-Wall", "-Wextra", "-pthread")
# command -> the distribution package that has it
NEEDED = {"cc": "gcc", "pkg-config": "pkg-config", "fusermount3": "fuse3"}


class DiskError(TargetError):
    """A disk could not be had, or is gone. The text is one sentence."""


@functools.cache
def disk_program() -> Path:
    """The program, compiled when the cache has none of this source. Errors: DiskError."""
    flags = [*FLAGS, *_library()]
    try:
        return compiled("disk", sorted(SOURCE.iterdir()), flags)
    except TargetError as error:
        raise DiskError(str(error)) from error


def _library() -> list[str]:
    """The compiler's options for libfuse, with its version: another one needs another program."""
    missing = [package for command, package in NEEDED.items() if shutil.which(command) is None]
    found = None
    if "pkg-config" not in missing:
        command = ["pkg-config", "--cflags", "--libs", "fuse3"]
        found = subprocess.run(command, capture_output=True, text=True, check=False)
    if found is None or found.returncode != 0:
        missing.append("libfuse3-dev")
    if missing or found is None:
        raise DiskError(f"disk fault injection needs missing packages: install {', '.join(missing)}")
    version = subprocess.run(["pkg-config", "--modversion", "fuse3"], capture_output=True, text=True, check=False)
    return [*shlex.split(found.stdout), f"-DLIBFUSE={version.stdout.strip()}"]
