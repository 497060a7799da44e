"""The place of one replica, which its pods fill in turn."""

import re
from collections.abc import Callable
from pathlib import Path
from signal import Signals
from typing import NoReturn

from swarmproof.systems.kubernetes.pod import Pod
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.node import Child, Delivery, Node, State, Usage
from swarmproof.targets.runtime.process import LOG_NAME, TAIL_LINES, last_lines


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

    def wait_until[Result](
        self, probe: Callable[[], Result | None], timeout_s: float, what: str, key: str = ""
    ) -> Result:
        self._refuse()

    def wait_for_line(self, pattern: re.Pattern[str], timeout_s: float, key: str = "") -> re.Match[str]:
        self._refuse()
