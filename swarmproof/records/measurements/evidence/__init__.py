"""What a load-generating process knows of itself that bears on the verdict, beside latencies and violations.

Exceptions of the scenario's own code, users that never ran, what the machine refused to give (descriptors, memory), and
which operations were answered without a check of ours. It travels and is stored with the latencies, in their deltas.

`account` has `Evidence`, which collects all of it. The other modules each define one of its parts.
"""

from swarmproof.records.measurements.evidence.account import REDIRECTED, Evidence
from swarmproof.records.measurements.evidence.activity import (
    CONNECTS,
    DATAGRAM_CONNECTS,
    DROPPED_ARRIVALS,
    ERROR_REPLIES,
    ITERATIONS_DONE,
    LATE_UNMEASURED,
    QUITS,
    SHORTAGES,
    TASK_US,
    TASKS_ENDED,
    TASKS_STARTED,
    TASKS_WITH_REQUEST,
    USERS_ASLEEP,
    USERS_DIED,
    USERS_ENDED,
    USERS_PAST_ON_START,
    USERS_QUIET,
    USERS_STARTED,
)
from swarmproof.records.measurements.evidence.limits import (
    BLOCKED_AFTER_S,
    DIVERSIONS_KEPT,
    KINDS_KEPT,
    OTHERS,
    TEXT_KEPT,
)
from swarmproof.records.measurements.evidence.raised import (
    BROKEN_CALLS,
    UNREPORTED,
    CallFailure,
    Place,
    Raised,
    raised_at,
)
from swarmproof.records.measurements.evidence.shortages import causes_of, shortage_in

__all__ = [
    "BLOCKED_AFTER_S",
    "BROKEN_CALLS",
    "CONNECTS",
    "DATAGRAM_CONNECTS",
    "DIVERSIONS_KEPT",
    "DROPPED_ARRIVALS",
    "ERROR_REPLIES",
    "ITERATIONS_DONE",
    "KINDS_KEPT",
    "LATE_UNMEASURED",
    "OTHERS",
    "QUITS",
    "REDIRECTED",
    "SHORTAGES",
    "TASKS_ENDED",
    "TASKS_STARTED",
    "TASKS_WITH_REQUEST",
    "TASK_US",
    "TEXT_KEPT",
    "UNREPORTED",
    "USERS_ASLEEP",
    "USERS_DIED",
    "USERS_ENDED",
    "USERS_PAST_ON_START",
    "USERS_QUIET",
    "USERS_STARTED",
    "CallFailure",
    "Evidence",
    "Place",
    "Raised",
    "causes_of",
    "raised_at",
    "shortage_in",
]
