"""How much more memory this process and its children can get."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import psutil

#: By the controller in /proc/self/cgroup, for v2 and v1: the files with the limit and the usage, and the prefix of the
#: entries in memory.stat that include child groups.
_FILES: Final = {
    "": ("memory.max", "memory.current", ""),
    "memory": ("memory.limit_in_bytes", "memory.usage_in_bytes", "total_"),
}


def available_bytes(root: Path = Path("/")) -> int:
    """Return the least that the machine and the enclosing cgroups have left. `root` has /proc and /sys."""
    left: list[int] = [psutil.virtual_memory().available]
    with suppress(OSError, ValueError):
        for line in (root / "proc/self/cgroup").read_text("utf-8").splitlines():
            _, controller, group = line.split(":", 2)
            if controller in _FILES:
                left += _left_in(root / "sys/fs/cgroup" / controller, Path(group.lstrip("/")), *_FILES[controller])
    return max(0, min(left))


def _left_in(mount: Path, group: Path, limit: str, usage: str, prefix: str) -> Iterator[int]:
    """The page cache counts as free: the run's files fill it, and the kernel drops it on demand."""
    for folder in (mount / path for path in (group, *group.parents)):
        with suppress(OSError, ValueError):  # the folder is outside a container's view, or its limit is "max"
            limit_bytes, used_bytes = (int((folder / name).read_text("ascii")) for name in (limit, usage))
            stat = dict(line.split() for line in (folder / "memory.stat").read_text("ascii").splitlines())
            cached_bytes = sum(int(stat.get(f"{prefix}{state}_file", 0)) for state in ("active", "inactive"))
            yield limit_bytes - used_bytes + cached_bytes
