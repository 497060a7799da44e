"""A replica of a workload as a member. It keeps its name, such as web1, while its pods come and go."""

import re
import time
from collections.abc import Callable
from pathlib import Path
from signal import Signals
from typing import TYPE_CHECKING, NoReturn

from swarmproof.systems.kubernetes.pod import Pod
from swarmproof.targets.base import Member
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.node import Child, Delivery, Node, State, Usage
from swarmproof.targets.runtime.process import LOG_NAME, TAIL_LINES, last_lines

if TYPE_CHECKING:
    from swarmproof.systems.kubernetes.workload import Workload


class Slot:
    """The `Node` of a replica. It only reports: the faults in `faults.FAULTS` act on pods through the API."""

    def __init__(self, name: str, directory: Path) -> None:
        self.name, self.directory, self.log_path = name, directory, directory / LOG_NAME
        #: The live pod that fills it.
        self.pod: Pod | None = None
        self.command: list[str] = []
        self.before: list[str] = []
        self.on_death: Callable[[Node, str], None] | None = None
        self.end_signal = Signals.SIGTERM
        self.starts = self.started_ns = 0
        self.ended_ns: int | None = None
        self.is_closed = False
        #: Set by the fault `pause`.
        self.is_paused = False
        #: None while the cluster gives no figures.
        self.measure: Callable[[Slot], Usage | None] = lambda slot: None

    @property
    def pid(self) -> None:
        return None

    @property
    def state(self) -> State:
        if self.is_closed or not self.starts:
            return State.NOT_STARTED
        return State.EXITED if self.pod is None else State.PAUSED if self.is_paused else State.RUNNING

    @property
    def exit_code(self) -> None:
        return None

    def pids(self) -> list[int]:
        return []

    def family(self) -> list[Child]:
        return []

    def usage(self) -> Usage | None:
        return self.measure(self)

    def describe_end(self) -> str:
        return "has no pod" if self.pod is None else "has not ended"

    def last_lines(self, count: int = TAIL_LINES) -> list[str]:
        return last_lines(self.log_path, 0, count)

    def is_stopped_by_kernel(self) -> bool:
        return self.is_paused

    def resume(self) -> None:
        """A fault undoes its own pause."""

    def wait_until_reported(self) -> None:
        """Its workload records exits; `on_death` is never called."""

    def wait_for_exit(self, timeout_s: float | None = None) -> bool:
        return self.pod is None

    def delivery_of(self, number: Signals) -> Delivery:
        return Delivery.UNKNOWN

    def _refuse(self, *arguments: object, **options: object) -> NoReturn:
        raise TargetError(f"{self.name} is a pod, and cannot be controlled like a process")

    start = stop = terminate = kill = pause = signal = signal_main = kill_child = expect_end = _refuse

    def wait_until[Result](self, probe: Callable[[], Result | None], timeout_s: float, what: str) -> Result:
        self._refuse()

    def wait_for_line(self, pattern: re.Pattern[str], timeout_s: float) -> re.Match[str]:
        self._refuse()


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
