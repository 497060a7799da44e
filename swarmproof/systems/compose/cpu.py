"""The fault `cpu-limit`: lowers a container's CPU quota. The kernel's count of throttled periods is the evidence."""

import threading
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from typing import Any, Final
from weakref import WeakKeyDictionary

from swarmproof.faults.fault import Fault, Injection, NoEffect, names_of, not_running
from swarmproof.faults.options import Option
from swarmproof.faults.recipes import Recipe
from swarmproof.systems.compose.container import Container
from swarmproof.targets.base import Member
from swarmproof.targets.stores import systems

MIN_CPUS, MAX_CPUS = 0.01, 1024
_DEFAULT_PERIOD_US, _MIN_QUOTA_US = 100_000, 1000
_NO_QUOTA: Final = -1  # the engine takes 0 for "unchanged"


def read_cpus(text: str) -> float:
    """`0.25` or `25%` of one core. Errors: ValueError."""
    with suppress(ValueError):
        cpus = float(text.removesuffix("%")) / (100 if text.endswith("%") else 1)
        if MIN_CPUS <= cpus <= MAX_CPUS:
            return cpus
    raise ValueError(f"{text!r} is not a number of cores from {MIN_CPUS} to {MAX_CPUS}, such as 0.1 or 10%")


CPUS: Final = Option("cpus", read_cpus, example="0.1", default="0.05", help="The cores that the container may use.")


class _Quota:
    """A container's own limit, and those of the faults on it. The lowest applies."""

    def __init__(self, host_config: Mapping[str, Any]) -> None:
        self.limits: dict[int, float] = {}
        self._nano_cpus: int = host_config.get("NanoCpus") or 0
        self._quota_us: int = host_config.get("CpuQuota") or _NO_QUOTA
        self._period_us: int = host_config.get("CpuPeriod") or _DEFAULT_PERIOD_US
        #: 0 without a limit.
        self.own_cpus = self._nano_cpus / 1e9 or max(self._quota_us, 0) / self._period_us

    def update(self, container: Container) -> None:
        """The engine does not mix its two kinds of limit, and can remove only a quota."""
        cpus = min(self.limits.values(), default=0.0)
        if self._nano_cpus:
            change = {"NanoCpus": round(cpus * 1e9) or self._nano_cpus}
        else:
            change = {"CpuQuota": max(round(cpus * self._period_us), _MIN_QUOTA_US) if cpus else self._quota_us}
        container.engine.call("POST", f"/containers/{container.id}/update", change)


class CpuLimit(Fault):
    name = "cpu-limit"
    only_slows = True
    summary = "limits the CPU time of a container"
    recipes = (Recipe("{main} cpus=0.1", rank=240),)
    accepts = (CPUS,)
    requires = (systems.CPU_QUOTA,)
    silences = False
    heals_from_injection = dates_from_injection = True
    effect_within_s = 10.0

    def __init__(self) -> None:
        self._quotas: WeakKeyDictionary[Container, _Quota] = WeakKeyDictionary()
        self._lock = threading.Lock()

    def before_injection(self, injection: Injection) -> None:
        """The engine can take a second to report the counts."""
        containers = [_running_container(member) for member in injection.members]
        injection.memory["before"] = {one: (one.starts, _throttled_periods(one)) for one in containers}

    def inject(self, injection: Injection) -> None:
        cpus = injection.value(CPUS)
        limited = injection.memory["limited"] = []
        with self._lock:
            for container in [_running_container(member) for member in injection.members]:
                quota = self._quotas.setdefault(container, _Quota(container.inspect()["HostConfig"]))
                if 0 < quota.own_cpus <= cpus:
                    raise NoEffect(f"{container.name} already has a limit of {quota.own_cpus:g} cores; use fewer cpus")
                limited.append(container)
                quota.limits[injection.owner] = cpus
                quota.update(container)

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        cpus = injection.value(CPUS)
        return [
            f"{name} is throttled at {cpus:g} cores (throttled periods: {periods})" if periods else None
            for name, periods in _throttled_since(injection).items()
        ]

    def window_s(self, injection: Injection) -> float:
        return injection.heal_after_s or self.effect_within_s

    def why_unseen(self, injection: Injection) -> str:
        return f"it never needed more than {injection.value(CPUS):g} cores; use fewer cpus, or more load"

    def withdraw(self, injection: Injection) -> bool:
        return not injection.memory.get("limited")

    def end(self, injection: Injection) -> str:
        with self._lock, ExitStack() as updates:  # all of them, even if one fails
            for container in injection.memory.pop("limited", ()):
                del self._quotas[container].limits[injection.owner]
                updates.callback(self._quotas[container].update, container)
        return ""

    def healed(self, members: Sequence[Member]) -> str:
        return f"the CPU quota of {names_of(members)} is restored"


def _running_container(member: Member) -> Container:
    if not isinstance(member.process, Container):
        raise NoEffect(f"{member.name} is not a container")
    if member.process.pid is None:
        raise NoEffect(not_running(member))
    return member.process


def _throttled_since(injection: Injection) -> dict[str, int]:
    """A restart keeps the limit, and resets the count."""
    return {
        container.name: max(0, _throttled_periods(container) - (periods if starts == container.starts else 0))
        for container, (starts, periods) in injection.memory["before"].items()
    }


def _throttled_periods(container: Container) -> int:
    options = {"stream": False, "one-shot": True}
    stats = container.engine.call("GET", f"/containers/{container.id}/stats", **options) or {}
    return int(stats.get("cpu_stats", {}).get("throttling_data", {}).get("throttled_periods", 0))
