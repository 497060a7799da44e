"""A replica of a workload as a member. It keeps its name, such as web1, while its pods come and go."""

import time
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from swarmproof.systems.kubernetes.pod import Pod
from swarmproof.systems.kubernetes.slot import Slot
from swarmproof.targets.base import Member

if TYPE_CHECKING:
    from swarmproof.systems.kubernetes.workload import Workload


class PodMember(Member):
    process: Slot
    has_unknown_children = True

    def __init__(self, name: str, directory: Path, workload: Workload) -> None:
        self.name, self.process, self.workload = name, Slot(name, directory), workload

    @property
    def pod(self) -> Pod | None:
        """None between a pod's deletion and the creation of the next, and after a scale-down."""
        return self.process.pod

    @property
    def is_needed(self) -> bool:
        """False after a scale-down has removed this replica."""
        return len(self.scaled_ns) % 2 == 0

    @is_needed.setter
    def is_needed(self, is_needed: bool) -> None:
        if is_needed != self.is_needed:
            self.scaled_ns = [*self.scaled_ns, time.monotonic_ns()]

    def answers(self) -> bool:
        return (pod := self.pod) is not None and pod.is_ready

    def start(self, timeout_s: float | None = None) -> None:
        """Kubernetes starts it, so this only waits until its pod is ready."""
        self.workload.wait_until(self.answers, timeout_s=timeout_s)

    def wait_until_replaced(self, old: Pod, give_up: Callable[[], bool]) -> Pod | None:
        """Wait until that pod is gone and another is ready; None if it needs none any more. Errors: TargetError."""

        def is_replaced() -> bool:
            is_filled = self.answers() or (self.pod is None and self.workload.is_available())
            return old.gone_ns is not None and is_filled

        self.workload.wait_until(is_replaced, give_up, self.workload.ready_within_s + old.grace_s)
        return self.pod

    def is_missing(self) -> bool:
        """Its workload knows whether it is still wanted."""
        return False
