"""The state on Locust's environment that several packages share. Importing it does not import Locust."""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Final, Protocol

from swarmproof.load.locust_adapter.environment.state import EnvironmentState

if TYPE_CHECKING:
    from locust import User
    from locust.env import Environment

    from swarmproof.load.locust_adapter.run_time import RunTimer
    from swarmproof.records.loads.profile import LoadProfile
    from swarmproof.records.measurements.latency import LatencyStore
    from swarmproof.records.measurements.offered import Offered
    from swarmproof.records.run.load_info import LoadInfo
    from swarmproof.records.run_directory import RunDirectory


class LoadScheduler(Protocol):
    """The interface of `swarmproof.load.scheduling.scheduler.Scheduler`, which is in a higher layer."""

    is_enabled: bool
    profile: LoadProfile
    shape_classes: list[tuple[int, list[str]]]

    @property
    def origin_ns(self) -> int: ...
    @property
    def is_done(self) -> bool: ...
    def executor_of(self, user: User) -> Any: ...
    def leave(self, on_common_end: Callable[[], None]) -> None: ...
    def wait(self) -> bool: ...
    def end_now(self) -> None: ...
    def pause(self, periods_ns: Sequence[tuple[int, int]]) -> None: ...
    def serve_spikes(self, run: RunDirectory) -> None: ...
    def serve_search(self, run: RunDirectory, start_ns: int) -> None: ...
    def class_arrivals(self) -> Offered: ...
    def load_info(self) -> LoadInfo: ...


class CommanderView(Protocol):
    """What other packages may use of `swarmproof.load.process.processes.master.Commander`."""

    environment: Environment
    timer: RunTimer
    is_master: bool
    is_recording: bool
    measures_latency: bool
    problem: str
    stopped_by_hand: bool

    @property
    def run(self) -> RunDirectory | None: ...
    @property
    def start_ns(self) -> int: ...
    @property
    def end_ns(self) -> int: ...
    @property
    def store(self) -> LatencyStore: ...
    @property
    def test_ns(self) -> int: ...
    @property
    def reset_ns(self) -> int: ...
    @property
    def is_stopping(self) -> bool: ...
    @property
    def lost_workers(self) -> set[str]: ...
    def recorded(self) -> LatencyStore: ...
    def html_sections(self, theme: str) -> str: ...


#: Set at `init` in a master or local runner, unless Locust is used as a library and nothing asks for records.
COMMANDER: Final[EnvironmentState[CommanderView]] = EnvironmentState("swarmproof_commander")
#: Set at `init`, if the scheduler has been imported, as it is for Locust's command line.
SCHEDULER: Final[EnvironmentState[LoadScheduler]] = EnvironmentState("scheduler")
#: In one side of a comparison: the pauses for the other side's turns, as far as they are planned (monotonic).
PAUSES: Final[EnvironmentState[Sequence[tuple[int, int]]]] = EnvironmentState("swarmproof_pauses")
#: Set in a worker that has been told to exit. Its users may still finish their tasks.
IS_LEAVING: Final[EnvironmentState[bool]] = EnvironmentState("swarmproof_is_leaving")
#: Returns the feeds that ran out of rows. Set when a test that imported feeds stops.
USED_UP_FEEDS: Final[EnvironmentState[Callable[[], list[dict[str, Any]]]]] = EnvironmentState("used_up_feeds")
