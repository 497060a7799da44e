"""The kinds of finding: their names here, and what they mean in `table`.

The kinds that a run's processes observe are named in `records`. A check's general kind has the name of the check.
"""

from typing import Final

FAULTS: Final = "faults"
THRESHOLDS: Final = "thresholds"
#: The families of the checks whose names the user chooses, besides `LEDGER`.
INVARIANT: Final = "invariant"
RACE: Final = "race"

LOST_WRITES: Final = "lost writes"
DUPLICATES: Final = "duplicates"
RECOVERY_LIMIT: Final = "recovery limit"
FAILURE_LIMIT: Final = "default limit"
UNREAD_DATA: Final = "unread data"
UNREACHED_FILES: Final = "unreached files"
SHARED_KEYS: Final = "shared keys"
INJECTED_STATUS: Final = "injected status"
NOTHING_EXAMINED: Final = "nothing examined"
FAILED_CHECKER: Final = "failed checker"
#: A check that passed only because its violation is tolerated.
TOLERATED: Final = "tolerated"
#: A pass beside replies that the script failed despite a 2xx status. They may have been wrong, or only slow.
REJECTED_REPLIES: Final = "rejected replies"
#: These rows apply to the names that the table lacks, such as those of a plugin.
OTHER_CHECK: Final = "other check"
OTHER_OBSERVATION: Final = "other observation"

# The observations that checks derive from the records.
FAILED_REQUESTS: Final = "failed requests"
UNANSWERED_REQUESTS: Final = "unanswered requests"
OUTAGE: Final = "outage"
SILENCE: Final = "silence"
UNSERVED_USERS: Final = "unserved users"
OPEN_OUTAGE: Final = "open outage"
LASTING_OUTAGE: Final = "lasting outage"
UNPROVEN_RECOVERY: Final = "unproven recovery"
NO_RECOVERY: Final = "no recovery"
LATE_RECOVERY: Final = "late recovery"
LASTING_SLOWDOWN: Final = "lasting slowdown"
OPEN_SLOWDOWN: Final = "open slowdown"
WEAK_THRESHOLD: Final = "weak threshold"
UNUSED_TOLERANCE: Final = "unused tolerance"
WITHDRAWN_MARK: Final = "withdrawn mark"
WITHDRAWN_FAILURE: Final = "failure at a withdrawn mark"
DIVERGED_NODES: Final = "diverged nodes"
INCOMPLETE_FINAL_STATE: Final = "incomplete final state"
UNFINISHED_RUN: Final = "unfinished run"
LOST_WORKER: Final = "lost worker"
NO_WORKER_LEFT: Final = "no worker left"
DIFFERENT_LOAD: Final = "different load"
UNEVEN_LOAD: Final = "uneven load"
RETURNED_WORKER: Final = "returned worker"
GENERATOR_TROUBLE: Final = "generator trouble"
DROPPED_IN_OUTAGE: Final = "dropped in an outage"
MISSED_ARRIVALS: Final = "missed arrivals"
USER_LIMIT: Final = "limit of users"
UNFINISHED_WORK: Final = "unfinished work"
CUT_TASKS: Final = "tasks cut off"
UNFINISHED_TOLERANCE: Final = "unfinished"
ABSENT_CLASS: Final = "absent class"
EMPTY_ARRIVALS: Final = "empty arrivals"
EMPTY_TOLERANCE: Final = "empty-tasks"
EMPTY_QUEUE: Final = "empty queue"
UNUSED_QUEUE: Final = "unused queue"
EMPTY_QUEUE_TOLERANCE: Final = "empty-queue"
SURPLUS_ARRIVALS: Final = "surplus arrivals"
NO_CONNECTION: Final = "no connection"
NO_SUCCESS: Final = "no success"
FAILED_CLASS: Final = "class never worked"
FAILED_NAME: Final = "request never worked"
FAILED_WORKER: Final = "worker never worked"
UNREACHED_PAGE: Final = "page never reached"
LOST_PAGE: Final = "page no longer reached"
SENT_TO_LOGIN: Final = "sent to a login"
STOPPED_USERS: Final = "users gave up"
FEWER_USERS: Final = "fewer users"
ABANDONED_NODE: Final = "abandoned node"
UNRUNNABLE_TASK: Final = "task cannot run"
COUNTS_DIFFER: Final = "counts differ"
UNRECORDED_WORKER: Final = "unrecorded worker"
DROPPED_CONNECTION: Final = "dropped connection"
NOT_HELD: Final = "connection not held"
NO_FAILOVER: Final = "no failover"

#: The subject of generator trouble that distorts only times.
LAG: Final = "event loop lag"
#: Its subject if the machine ran out of something, such as open files.
SHORTAGE: Final = "shortage"
LAG_TOLERANCE: Final = "lag"

#: The tolerance for load that is meant to exceed the system's capacity.
OVERLOAD: Final = "overload"

NEVER_WORKED: Final = frozenset({NO_CONNECTION, NO_SUCCESS})
