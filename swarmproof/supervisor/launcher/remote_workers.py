"""What a run needs of the workers that it starts on other machines. `supervisor.pod_workers` provides them in pods."""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Protocol

from swarmproof.supervisor.plan.load_tables import KubernetesTable
from swarmproof.targets.base import Target


class RemoteWorker(Protocol):
    """One Locust worker, with the part of `ChildProcess` that the launcher uses."""

    name: str
    log_path: Path
    exit_code: int | None

    def start(self) -> None: ...
    def wait_for_exit(self, timeout_s: float | None = None) -> bool: ...
    def stop(self, timeout_s: float = ...) -> None: ...
    def describe_end(self) -> str: ...
    def last_lines(self, count: int) -> Sequence[str]: ...


class RemoteJob(Protocol):
    """The places in which the workers run, from `start` until `close`."""

    table: KubernetesTable
    size: int
    #: The variables with which Locust on this machine reaches what the workers reach.
    master_environment: Mapping[str, str]

    def start(self, run_time_s: float | None, stop_timeout_s: float = 0.0) -> None: ...
    def close(self) -> None: ...

    def workers(
        self,
        directories: Sequence[Path],
        env: Mapping[str, str],
        master_port: int,
        on_end: Callable[[RemoteWorker], None],
    ) -> Sequence[RemoteWorker]:
        """Return a worker for each log directory, named after it and not started yet."""


class RemoteWorkers(Protocol):
    """The workers that a plan asks for. A run calls `check` before its targets start, and `job` afterwards."""

    def describe(self) -> str: ...
    def save_file_list(self, run_folder: Path) -> None: ...

    def check(self, targets: Sequence[Target]) -> None: ...
    def job(self, targets: Sequence[Target]) -> RemoteJob: ...
