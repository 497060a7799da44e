"""The state on Locust's environment that several packages share. Importing it does not import Locust."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final, Protocol

from swarmproof.load.locust_adapter.environment.state import EnvironmentState

if TYPE_CHECKING:
    from locust import User

    from swarmproof.load.fleet.startup.jobs import PlanContext
    from swarmproof.records.loads.profile import LoadProfile
    from swarmproof.records.measurements.offered import Offered
    from swarmproof.records.run.load_info import LoadInfo
    from swarmproof.records.run_directory import RunDirectory


class LoadScheduler(Protocol):
    """The interface of `swarmproof.load.scheduling.scheduler.Scheduler`, which is in a higher layer."""

    is_enabled: bool
    profile: LoadProfile
    shape_classes: set[str]

    @property
    def origin_ns(self) -> int: ...
    @property
    def is_done(self) -> bool: ...
    def executor_of(self, user: User) -> Any: ...
    def leave(self, on_common_end: Callable[[], None]) -> None: ...
    def wait(self) -> bool: ...
    def end_now(self) -> None: ...
    def serve_spikes(self, run: RunDirectory) -> None: ...
    def class_arrivals(self) -> Offered: ...
    def load_info(self) -> LoadInfo: ...


#: Set at `init`, if the scheduler has been imported, as it is for Locust's command line.
SCHEDULER: Final[EnvironmentState[LoadScheduler]] = EnvironmentState("scheduler")
#: Set only under a supervisor.
PLAN_CONTEXT: Final[EnvironmentState[PlanContext]] = EnvironmentState("plan_context")
#: Whether the start form must keep the host.
IS_HOST_FIXED: Final[EnvironmentState[bool]] = EnvironmentState("is_host_fixed")
#: Returns the feeds that ran out of rows. Set when a test that imported feeds stops.
USED_UP_FEEDS: Final[EnvironmentState[Callable[[], list[dict[str, Any]]]]] = EnvironmentState("used_up_feeds")
