"""What the supervisor's plan has decided, as state on Locust's environment. Importing it does not import Locust."""

from typing import TYPE_CHECKING, Final

from swarmproof.load.locust_adapter.environment.state import EnvironmentState

if TYPE_CHECKING:
    from swarmproof.load.startup.jobs import PlanContext

#: Set only under a supervisor.
PLAN_CONTEXT: Final[EnvironmentState[PlanContext]] = EnvironmentState("plan_context")
#: Whether the start form must keep the host.
IS_HOST_FIXED: Final[EnvironmentState[bool]] = EnvironmentState("is_host_fixed")
