"""How long a container's CPU limit has stopped its processes."""

from pathlib import Path
from typing import Final

#: For cgroups v2 and v1: the file, its entry for the time, and that entry's unit in seconds.
_COUNTERS: Final = (
    (Path("/sys/fs/cgroup/cpu.stat"), "throttled_usec", 1e-6),
    (Path("/sys/fs/cgroup/cpu/cpu.stat"), "throttled_time", 1e-9),
)


def throttled_s() -> float:
    """The total for this container so far; 0 if the system does not show it."""
    for path, entry, unit_s in _COUNTERS:
        try:
            words = path.read_text("ascii").split()
            return int(words[words.index(entry) + 1]) * unit_s
        except OSError, ValueError:
            continue
    return 0.0
