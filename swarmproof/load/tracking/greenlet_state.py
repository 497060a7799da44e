"""Everything that swarmproof stores on a greenlet. Add a field here instead of an attribute there.

The protocols describe objects of higher layers, which this one cannot import.
"""

from collections.abc import Callable
from dataclasses import dataclass
from types import FrameType
from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from swarmproof.load.tracking.call_log import CallLog
    from swarmproof.load.tracking.group_blocks import BlockClock
    from swarmproof.load.tracking.iterations import Iteration
    from swarmproof.load.tracking.scheduled_tasks import GreenletSchedule, TaskPart
    from swarmproof.load.tracking.stream_life import StreamLife
    from swarmproof.load.tracking.user_life import TaskLane, UserLife


class PoolGate(Protocol):
    """See `scheduling.gate.Gate`."""

    holds_arrival: bool
    is_retiring: bool
    keeps_think_time: bool
    lacks_work: bool
    lateness_ns: int


class VisitSlot(Protocol):
    """See `visits.slots.Slot`."""

    placeholder: Any
    visitor: Any
    last_visit_ns: int
    on_end: Callable[[], None]


class VisitLeftovers(Protocol):
    """See `visits.leftovers.VisitorLeftovers`."""

    spawned: set[Any]
    closers: list[Callable[[], None]]


@dataclass(slots=True, eq=False)
class GreenletState:
    """The fields up to `leftovers` are inherited by the greenlets and executor jobs that this greenlet starts."""

    life: UserLife | None = None
    #: The greenlet of its user. Set only in a test with a returning feed; see `locust_adapter.owners`.
    owner: Any = None
    #: Set by the greenlet's first task.
    lane: TaskLane | None = None
    #: Set only in scheduled tasks. Other requests are never late.
    task_part: TaskPart | None = None
    #: Set only if the script can read the numbers of iterations.
    iteration: Iteration | None = None
    #: One for each open block of a group.
    group_clocks: tuple[BlockClock, ...] = ()
    leftovers: VisitLeftovers | None = None

    #: In an executor's thread, a weak reference to the greenlet that submitted the current job.
    job_submitter: Callable[[], Any] | None = None
    #: The setup that it runs, preceded by those that wait for its value.
    setup_chain: tuple[str, ...] = ()

    #: Whether `gate` has been chosen.
    is_enrolled: bool = False
    #: None if the user keeps its own pace.
    gate: GreenletSchedule | None = None
    #: The gate of a user that a `Load` has started. Unlike `gate`, it is set before the first task.
    pool_gate: PoolGate | None = None
    #: The slot that it runs, or whose visitor it runs.
    slot: VisitSlot | None = None
    #: When it last finished a task or visit under a `Load` or `--iterations`.
    task_ended_ns: int = 0
    #: Whether `lane` is its own, and not inherited.
    runs_tasks: bool = False
    #: For how long it has waited for rows in all.
    row_wait_ns: int = 0
    #: Whether its next step continues the current iteration.
    is_in_iteration: bool = False
    #: Whether its user is being stopped from outside, as in a ramp-down.
    was_told_to_stop: bool = False

    #: When its latest request failed; None if that succeeded.
    lost_request_ns: int | None = None
    #: When a request of this greenlet, or of one that it started, last failed.
    last_failure_ns: int = 0
    #: The name and second of the last failed request of its task; see `task_failures`.
    failed_request: tuple[str, int] | None = None
    #: The name and end of its latest request with a foreign client; None unless that succeeded.
    last_success: tuple[str, int] | None = None
    latest_stream: StreamLife | None = None
    #: When the script last raised an exception in it.
    raised_ns: int = 0

    #: The log of its attempts outside any block.
    call_log: CallLog | None = None
    #: Whether it is inside `call_log.unobserved`.
    is_unobserved: bool = False
    #: By ledger, the first and the latest acknowledged write.
    written_refs: dict[str, list[str]] | None = None

    #: Whether `BlockedUsers` has counted it as a user.
    is_counted_user: bool = False
    #: When it last reported a request or received data.
    reported_ns: int = 0
    #: Its latest activity at the previous inspection; None before the first.
    activity_ns: int | None = None
    #: The task that was waiting in the same call at the last two inspections.
    blocked_task: FrameType | None = None

    def inherit_from(self, parent: GreenletState) -> None:
        self.life, self.lane, self.iteration = parent.life, parent.lane, parent.iteration
        self.owner, self.group_clocks, self.leftovers = parent.owner, parent.group_clocks, parent.leftovers
        self.task_part = parent.task_part.for_child() if parent.task_part else None


def greenlet_state(greenlet: Any) -> GreenletState:
    """Return a greenlet's state. None, which is the greenlet of a user that has not started, always has a blank one."""
    try:
        return greenlet._swarmproof_state  # type: ignore[no-any-return]
    except Exception:  # a script's subclass may have a `__getattr__`
        state = GreenletState()
        if greenlet is not None:
            vars(greenlet)["_swarmproof_state"] = state
        return state
