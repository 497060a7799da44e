"""How nodes are started and controlled. `process.LocalRuntime` implements it with local processes."""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from pathlib import Path
from signal import Signals
from typing import NamedTuple, Protocol

from swarmproof.records.run.resources import CpuDemand


class State(Enum):
    NOT_STARTED = "not started"
    RUNNING = "running"
    PAUSED = "paused"
    EXITED = "exited"


class Delivery(Enum):
    """What a process does, or has done, with a signal."""

    RECEIVED = "received"
    PENDING = "pending"
    IGNORED = "ignored"
    UNKNOWN = "unknown"


class Child(NamedTuple):
    """One process of a node. The ids have a meaning only for that node."""

    pid: int
    parent: int
    command: str


class NodeSpec(NamedTuple):
    """What to run. The log goes to `directory`; `on_death(node, message)` reports an exit that nobody asked for."""

    name: str
    command: Sequence[str]
    directory: Path
    env: Mapping[str, str] | None = None
    cwd: Path | None = None
    user: str | None = None
    on_death: Callable[[Node, str], None] | None = None
    #: Variables of our environment that it does not inherit.
    withheld: Sequence[str] = ()


class Usage(NamedTuple):
    """Of all processes of a node. `cpu_s` counts from its last start, and includes processes that have ended."""

    cpu_s: float = 0.0
    memory_bytes: int = 0
    processes: int = 0
    #: A process ignores SIGCHLD, so the kernel discards the CPU time of its children when they end.
    cpu_is_partial: bool = False
    #: Since the previous reading.
    demand: CpuDemand | None = None


class Node(Protocol):
    """A program that can be restarted under the same name. `process.ChildProcess` documents each member."""

    name: str
    command: list[str]
    before: list[str]
    directory: Path
    log_path: Path
    on_death: Callable[[Node, str], None] | None
    end_signal: Signals
    starts: int
    started_ns: int
    ended_ns: int | None

    @property
    def pid(self) -> int | None: ...
    @property
    def state(self) -> State: ...
    @property
    def exit_code(self) -> int | None: ...
    def pids(self) -> list[int]: ...
    def usage(self) -> Usage | None: ...
    def describe_end(self) -> str: ...
    def last_lines(self, count: int = ...) -> list[str]: ...
    def is_stopped_by_kernel(self) -> bool: ...

    def start(self) -> None: ...
    def stop(self, timeout_s: float = ...) -> None: ...
    def terminate(self) -> None: ...
    def kill(self) -> None: ...
    def pause(self) -> None: ...
    def resume(self) -> None: ...
    def signal(self, number: Signals, *, ends_it: bool = False) -> bool: ...
    def signal_main(self, number: Signals, *, ends_it: bool = False) -> bool: ...
    def delivery_of(self, number: Signals) -> Delivery: ...
    def family(self) -> list[Child]: ...
    def kill_child(self, pid: int) -> bool: ...
    def expect_end(self, wanted: bool = True) -> None: ...

    def wait_until[Result](
        self, probe: Callable[[], Result | None], timeout_s: float, what: str, key: str = ""
    ) -> Result: ...
    def wait_for_line(self, pattern: re.Pattern[str], timeout_s: float, key: str = "") -> re.Match[str]: ...
    def wait_for_exit(self, timeout_s: float | None = None) -> bool: ...
    def wait_until_reported(self) -> None: ...


@dataclass(frozen=True, slots=True)
class FailedProbe:
    """A false result of a probe, which a timeout quotes. `reply` is the service's text, not yet redacted."""

    outcome: str
    reply: str = ""

    def __bool__(self) -> bool:
        return False

    @classmethod
    def from_error(cls, error: BaseException) -> FailedProbe:
        if isinstance(error, TimeoutError):
            return cls("no answer in time")
        if isinstance(error, OSError) and error.strerror:
            return cls(error.strerror)
        return cls("an error", str(error) or type(error).__name__)


class Runtime(Protocol):
    """Where nodes run. None of them may outlive the supervisor."""

    def create(self, spec: NodeSpec) -> Node:
        """A node that is not started yet, so that its disk and clock can be attached first."""
