"""Counts the processor cores that this process may use, and those of them that other programs leave free."""

import math
import os
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import psutil

#: The kernel accounts CPU time in hundredths of a second, so a shorter sample would be too coarse.
_SAMPLE_S: Final = 0.3
#: Time that a hypervisor takes (`steal`) is left out: it does not depend on which cores this machine uses.
_BUSY: Final = ("user", "nice", "system", "irq", "softirq")


def usable_cores(root: Path = Path("/")) -> int:
    """Return how many cores the CPU affinity and the limits of the cgroups allow. `root` has /proc and /sys."""
    return max(1, math.floor(min([len(_allowed()), *_quotas(root)])))


def quota_of(pid: int) -> float | None:
    """Return the lowest CPU limit of a process's cgroups, in cores; None without any."""
    return min(_quotas(Path("/"), str(pid)), default=None)


def free_cores() -> int:
    """Return how many usable cores are idle now, apart from the work of this process and its children. At least 1."""
    allowed = _allowed()
    before_s, began = busy_s(allowed) - own_s(), time.monotonic()
    time.sleep(_SAMPLE_S)
    busy_cores = (busy_s(allowed) - own_s() - before_s) / (time.monotonic() - began)
    return max(1, min(usable_cores(), round(len(allowed) - busy_cores)))


def cores_of(pids: Iterable[int]) -> set[int]:
    """Return the cores on which any of these processes may run; none if the system does not say."""
    cores: set[int] = set()
    for pid in pids if hasattr(os, "sched_getaffinity") else ():
        with suppress(OSError):
            cores |= os.sched_getaffinity(pid)
    return cores


def _allowed() -> set[int]:
    return os.sched_getaffinity(0) if hasattr(os, "sched_getaffinity") else set(range(os.cpu_count() or 1))


def busy_s(cores: set[int]) -> float:
    times = (one for number, one in enumerate(psutil.cpu_times(percpu=True)) if number in cores)
    return float(sum(getattr(one, kind, 0.0) for one in times for kind in _BUSY))


def own_s() -> float:
    """Return the CPU time of this process and its children, such as a Locust that is already starting."""
    total_s, this = 0.0, psutil.Process()
    for process in (this, *this.children(recursive=True)):
        with suppress(psutil.Error):
            total_s += sum(process.cpu_times()[:2])
    return total_s


def _quotas(root: Path, process: str = "self") -> Iterator[float]:
    """Yield the CPU limit, in cores, of each enclosing cgroup that has one."""
    with suppress(OSError, ValueError):
        for line in (root / "proc" / process / "cgroup").read_text("utf-8").splitlines():
            _, controllers, group = line.split(":", 2)
            if controllers and "cpu" not in controllers.split(","):
                continue
            files = ("cpu.cfs_quota_us", "cpu.cfs_period_us") if controllers else ("cpu.max",)
            path = Path(group.lstrip("/"))
            for folder in (root / "sys/fs/cgroup" / controllers / one for one in (path, *path.parents)):
                with suppress(OSError, ValueError):  # the folder is outside a container's view, or its limit is "max"
                    quota, period = map(int, " ".join((folder / name).read_text("ascii") for name in files).split())
                    if quota > 0:
                        yield quota / period
