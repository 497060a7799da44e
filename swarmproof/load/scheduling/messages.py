"""What the coordinator and a participant say about one group.

Both messages carry states and running totals, never increments, so a later one repairs the loss of an earlier one.
Times are nanoseconds from the group's start. A *seat* is the right to run one user of a class with a `Load`.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

#: The key of the iterations that a group's users share. Those of `iterations_per_user` have their seat as the key.
SHARED: Final = -1
#: How long after its end a rate may still issue arrivals that were due before it, as on a busy machine.
LAST_ARRIVALS_S: Final = 0.5
#: How long a worker that is leaving waits for the master to give its arrivals to the others.
HANDOVER_S: Final = 5.0
#: How long the scheduler waits for the `on_stop` of a user that it has stopped.
ON_STOP_S: Final = 30.0


@dataclass
class GroupOrder:
    """From the coordinator to a participant."""

    number: int = 0
    #: No work is due from then on.
    end_ns: int | None = None
    #: The run time or a stop. From then on, work that was due earlier does not start either.
    cap_ns: int | None = None
    #: For a participant that is leaving: from then on, the others have its arrivals.
    leave_ns: int | None = None
    seats: Sequence[int] = ()
    #: From `share_from_ns` on, the participant has the arrivals whose number modulo `cycle` is in `positions`.
    share_from_ns: int = 0
    positions: Sequence[int] = ()
    cycle: int = 1
    #: The begin, the end and the factor of each spike of the rate so far.
    spikes: Sequence[tuple[int, int, int]] = ()
    #: The stages of a rate that a search has changed, and when it last did so. Waiting arrivals are withdrawn then.
    rate: Sequence[tuple[float, float, float]] = ()
    steered_ns: int = 0
    #: By key, the iterations granted so far, and whether no more will follow. Unchanged keys may be missing.
    grants: Mapping[int, tuple[int, bool]] = field(default_factory=dict)


@dataclass
class GroupStatus:
    """From a participant to the coordinator. The counts are as in `GroupOutcome`."""

    #: The number of the last order that it has carried out.
    order: int = 0
    #: Whether Locust runs users of the common group here, and whether a rate could begin without making them late.
    has_users: bool = False
    is_ready: bool = False
    #: Whether it has no more work in this group, and whether its test has stopped.
    is_done: bool = False
    is_stopped: bool = False
    #: Whether its worker is leaving the test, and whether it has given up its seats, except for `leaving_seats`.
    is_leaving: bool = False
    has_given_up_seats: bool = False
    #: The seats that were withdrawn but still have a user, and those whose user has ended for good.
    leaving_seats: Sequence[int] = ()
    ended_seats: Sequence[int] = ()
    #: By key, the iterations started and returned so far, and how many it wants in stock. Unchanged keys may be
    #: missing.
    iterations: Mapping[int, tuple[int, int, int]] = field(default_factory=dict)
    started: int = 0
    finished: int = 0
    failed_starts: int = 0
    dropped: int = 0
    unissued: int = 0
    waited_at_limit: int = 0
    #: Arrivals that no longer count as due; see `GroupOrder.steered_ns`.
    withdrawn: int = 0
    #: The users of a class with a `Load`: now, and at most.
    users: int = 0
    peak_users: int = 0
    began_ns: int | None = None
