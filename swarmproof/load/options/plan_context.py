"""What the supervisor's plan has decided, as state on Locust's environment. Importing it does not import Locust."""

from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from swarmproof.load.locust_adapter.environment.state import EnvironmentState


class PlanContext(NamedTuple):
    """What Locust must know about the plan."""

    #: The addresses of the plan's targets, the one to be loaded first. Empty if the plan names a host.
    addresses: Sequence[str]
    #: Whether something besides the locustfile and the rate ends the load: a run time, the supervisor or the user.
    has_end: bool
    #: For each target's port, the port of the proxy in front of it.
    links: Mapping[int, int]
    #: Whether the host must be one that the supervisor has checked.
    is_host_fixed: bool = False
    warm_up_s: float = 0.0
    #: Whether the rate's last stage goes on until the run time, for which faults are scheduled.
    holds_last_stage: bool = False
    #: The commands that have no address, because the plan gives them no port.
    portless_targets: Sequence[str] = ()
    #: The folder to which the plan's paths are relative.
    folder: str = "."
    #: By class, the arguments of `Load` that the plan sets.
    class_loads: Mapping[str, Mapping[str, Any]] = {}
    #: The recovery deadline of the last scheduled fault, in seconds of the load; 0 without one.
    last_deadline_s: float = 0.0
    #: The targets' processes on this machine, which may listen on more ports than `addresses` has.
    target_pids: Sequence[int] = ()
    #: Whether it is `swarmproof try`.
    is_rehearsal: bool = False
    #: For each option in which the clients must agree with a target: the values that fit, the default first.
    target_options: Mapping[str, Sequence[str]] = {}
    #: The file or variable of Locust's settings from which the host is; "" for any other host.
    host_source: str = ""
    #: Whether the plan or `--claims` states a claim.
    has_claim: bool = False
    #: The addresses of all targets, which the supervisor has printed.
    listed_addresses: Sequence[str] = ()
    #: The run's directory, if it is one side of a paired comparison.
    paired_run: str = ""

    @classmethod
    def from_json(cls, fields: Sequence[Any]) -> PlanContext:
        """Restore a context from its JSON form, in which the ports of `links` have become strings."""
        addresses, has_end, links, *others = fields
        context = cls(addresses, has_end, {int(port): link for port, link in dict(links).items()}, *others)
        return context._replace(
            portless_targets=tuple(context.portless_targets),
            target_pids=tuple(context.target_pids),
            listed_addresses=tuple(context.listed_addresses),
        )


#: Set only under a supervisor.
PLAN_CONTEXT: Final[EnvironmentState[PlanContext]] = EnvironmentState("plan_context")
#: Whether the start form must keep the host.
IS_HOST_FIXED: Final[EnvironmentState[bool]] = EnvironmentState("is_host_fixed")
