"""The table of all kinds of finding. A new kind is one row here, and the code that detects it.

A remedy must fit every finding of its kind. If the kind does not imply a cause, it says where the evidence is.

`python -m scripts.reference` generates docs/reference/catalogue.md from it and from scripts/catalogue.toml.
"""

from typing import Final

from swarmproof.core.message import (
    GENERATOR_LOG,
    RUN_LOGS,
    SEE_EXAMPLES,
    SEE_READS,
    SEE_REQUESTS,
    SERVER_LOG,
    TRY,
    WORKER_LOG,
)
from swarmproof.judge import kinds
from swarmproof.judge.kinds import OVERLOAD
from swarmproof.judge.kinds.row import Kind
from swarmproof.judge.questions import (
    DATA,
    HARNESS_ERROR,
    INVALID,
    LIMITS,
    NOTED,
    RECOVERY,
    REPLIES,
    TEST,
    UNKNOWN,
)
from swarmproof.records.histories import ledgers
from swarmproof.records.histories import resource_notes as resources
from swarmproof.records.run import load_kinds as load
from swarmproof.records.run import service_kinds as services
from swarmproof.records.run.invariants import UNTESTED_INVARIANTS, WORKER_ONLY_STATE
from swarmproof.records.run.load_info import LOST_WORKERS_TOLERANCE
from swarmproof.records.run.observations import DAMAGED_RECORDS

# The remedies that several kinds share.
_RUN_LONGER: Final = "leave out the run time or raise it, so that the load outlasts the recovery deadline"
_FIND_OUTAGE: Final = f"look up those requests in {SERVER_LOG}; to allow a longer recovery, raise recovery_within_s"
_READ_LOG: Final = f"read the end of {SERVER_LOG}; to allow a longer recovery, raise recovery_within_s"
_FRESH_READS: Final = f"look up those reads in {SERVER_LOG}; if they may be stale, add --tolerate stale"
_READ_BACK: Final = f"look up the final reads in {SERVER_LOG}"
_WRITE_AND_READ: Final = "see with --details which writes or final reads failed or are missing"
_DURABLE: Final = "acknowledge a write only after it is committed, synced and replicated"
_SEE_THAT_TIME: Final = f"look up that time in {SERVER_LOG}"
_SEE_THE_LOAD: Final = "compare the users with the CPU time in the report (Load, Load generator), or lower the rate"
_ISOLATE: Final = "raise the isolation level, or set `claims` to what the store promises"
_TRANSACT: Final = "run longer with more users, so that transactions commit and overlap"
_EXAMPLE: Final = f"look up the operations of the counterexample (--details) in {SERVER_LOG}"
_WEAKER_CLAIM: Final = "see the counterexample (--details); if the store allows it, set `claims` to what it promises"
_SIMPLER: Final = "use more keys or fewer users, and write each value only once"
_COMPARE_LINE: Final = f"compare the server's reply with that assert; {SEE_EXAMPLES}"
_FIX_LINE: Final = f"debug that line with {TRY}; if the exception is expected, add --tolerate exceptions"
_JUDGE_THE_REST: Final = f"to accept a run with the remaining load, add --tolerate {LOST_WORKERS_TOLERANCE}"

# The groups of kinds in the column `causes`.
#: Parts of the load that failed.
_FAILED_PARTS: Final = frozenset({kinds.FAILED_CLASS, kinds.FAILED_NAME, kinds.STOPPED_USERS, kinds.FEWER_USERS})
#: What stays unknown if nothing answers.
_UNANSWERED: Final = kinds.NEVER_WORKED | {
    kinds.UNREAD_DATA,
    "protocol",
    "durability",
    "queue",
    "set",
    "counter",
    kinds.DUPLICATES,
}
_OF_FAILURES: Final = {
    *_UNANSWERED,
    *_FAILED_PARTS,
    kinds.FAILED_REQUESTS,
    kinds.FAILURE_LIMIT,
    kinds.UNANSWERED_REQUESTS,
    kinds.SILENCE,
    ledgers.INDETERMINATE_WRITES,
    ledgers.STALLED_LEDGER,
    kinds.DROPPED_CONNECTION,
    kinds.NOT_HELD,
    kinds.NOTHING_EXAMINED,
    resources.UNTRIED_RACE,
    UNTESTED_INVARIANTS,
    kinds.INCOMPLETE_FINAL_STATE,
    load.ABORTED_LOAD,
}
_OF_LOST_WORKERS: Final = frozenset(
    {kinds.GENERATOR_TROUBLE, kinds.MISSED_ARRIVALS, kinds.DIFFERENT_LOAD, kinds.UNEVEN_LOAD}
)
_UNPROVEN: Final = frozenset(
    {"liveness", kinds.OPEN_OUTAGE, kinds.UNPROVEN_RECOVERY, kinds.UNSERVED_USERS, kinds.OPEN_SLOWDOWN}
)
_OUTAGES: Final = frozenset({kinds.LASTING_OUTAGE, kinds.NO_RECOVERY, kinds.LATE_RECOVERY, kinds.LASTING_SLOWDOWN})
_DEATHS: Final = frozenset({services.UNRECOVERED, services.EXIT, services.UNHEALTHY_AT_END, services.FAILED_HEAL})
_OF_OUTAGES: Final = (
    _DEATHS | _OUTAGES | _UNPROVEN | _OF_FAILURES | {kinds.THRESHOLDS, kinds.RECOVERY_LIMIT, services.LATE_SERVICE}
)
_OF_DEATHS: Final = _OF_OUTAGES | {services.RESTART, services.UNHEALTHY, load.SCRIPT_EXCEPTION, kinds.FAULTS}

KINDS: Final[dict[str, Kind]] = {
    # The kinds that cause others. Their order matters: of two equally bad findings, the earlier kind is the cause.
    load.MACHINE_FAILURE: Kind(
        TEST,
        "The load generator's machine refused a file: it ran out of descriptors, or a folder could not be written",
        effect=UNKNOWN,
        remedy="remove that obstacle on the load generator's machine, and run again",
        causes={
            *kinds.NEVER_WORKED,
            kinds.UNFINISHED_RUN,
            DAMAGED_RECORDS,
            kinds.COUNTS_DIFFER,
            kinds.NOTHING_EXAMINED,
            kinds.UNREAD_DATA,
        },
    ),
    kinds.UNFINISHED_RUN: Kind(
        TEST,
        "The run was killed, or is still in progress",
        effect=UNKNOWN,
        remedy="wait for the run to end, or run it again",
        causes=_UNANSWERED | {DAMAGED_RECORDS, kinds.LOST_WORKER},
    ),
    kinds.UNRECORDED_WORKER: Kind(
        TEST,
        "The records lack requests that Locust counted for a worker",
        effect=UNKNOWN,
        remedy="start every worker with `swarmproof worker HOST[:PORT]`",
        names_subjects=True,
        causes=_UNANSWERED
        | {kinds.NOTHING_EXAMINED, "targets", kinds.FAULTS, kinds.THRESHOLDS, kinds.GENERATOR_TROUBLE}
        | {kinds.COUNTS_DIFFER},
    ),
    kinds.UNRUNNABLE_TASK: Kind(
        TEST,
        "A task, `on_start` or `on_stop` has `async def` or `yield`, so Locust never ran it",
        effect=UNKNOWN,
        remedy="make it an ordinary function, without `async`, `await` or `yield`",
        names_subjects=True,
        causes={"protocol", kinds.NOTHING_EXAMINED, "targets", kinds.FAULTS},
    ),
    load.CUT_IDS: Kind(
        TEST,
        "The server of a custom protocol returned only the low bits of request ids",
        effect=UNKNOWN,
        remedy="set id_bits = 31 in the user class",
        causes=_OF_FAILURES | _UNPROVEN | {kinds.FAULTS, kinds.THRESHOLDS, kinds.RECOVERY_LIMIT},
    ),
    kinds.NO_WORKER_LEFT: Kind(
        TEST,
        "Workers were lost, and none was left to finish the load",
        effect=UNKNOWN,
        remedy=f"read the end of {WORKER_LOG}, and run again",
        causes={kinds.LOST_WORKER, *_OF_LOST_WORKERS},
    ),
    kinds.LOST_WORKER: Kind(
        TEST,
        "A worker died or was cut off, and did not return",
        effect=UNKNOWN,
        tolerances=(LOST_WORKERS_TOLERANCE,),
        remedy=f"read the end of {WORKER_LOG}; {_JUDGE_THE_REST}",
        causes=_OF_LOST_WORKERS,
        is_always_listed=True,
    ),
    services.FAILED_RELAY: Kind(
        TEST,
        "The relay that carries the load into a Kubernetes cluster broke, stalled or was overloaded",
        effect=UNKNOWN,
        remedy="run again with less load or a steadier connection, or use workers in the cluster",
        causes=_OF_OUTAGES | {load.FAILED_ASSERT, load.SCRIPT_EXCEPTION, kinds.FAULTS},
    ),
    "targets": Kind(
        TEST,
        "Whether the load reached the plan's targets",
        remedy_if_unknown="point `host`, the script's URLs and any proxy at the plan's targets",
        causes={kinds.FAULTS},
    ),
    "election": Kind(
        RECOVERY,
        "Whether another node led in time and took writes, under `election-test`",
        remedy=f"look up the election in {SERVER_LOG}; to allow a longer one, raise --within",
        remedy_if_unknown="see with --details what disturbed or ended the test, and run it again",
        causes=_UNPROVEN | {kinds.NO_FAILOVER},
    ),
    kinds.LOST_WRITES: Kind(
        DATA,
        "Acknowledged writes, edits or deletions are missing from the final reads",
        remedy=_DURABLE,
        causes={"linearizability", "sequential", "isolation", "bank", "long fork", kinds.DIVERGED_NODES},
    ),
    kinds.DUPLICATES: Kind(
        DATA,
        "Whether no write was applied twice",
        remedy=f"look up the duplicates (--details) in {SERVER_LOG}",
        remedy_if_unknown="add a task that reads",
        causes={"linearizability", "sequential"},
    ),
    services.BROKEN_VERSION: Kind(
        RECOVERY,
        "In a new version every request failed, or every one of a name, even if a rollback cured that",
        effect=INVALID,
        remedy=f"do not deploy this version; look up its errors in {RUN_LOGS}",
        causes=_OF_OUTAGES | {services.RESTART, services.UNHEALTHY},
    ),
    services.EXIT: Kind(
        RECOVERY,
        "A service exited and stayed down",
        effect=UNKNOWN,
        tolerances=("exits",),
        is_always_listed=True,
        remedy=f"read the end of {SERVER_LOG}; if it is meant to exit, add --tolerate exits",
        causes=_OF_DEATHS,
        stops_all_requests=True,
    ),
    services.FAILED_HEAL: Kind(
        RECOVERY,
        "A fault could not be healed as planned",
        effect=UNKNOWN,
        remedy=f"read the end of {SERVER_LOG}; to allow a slower start, raise the target's ready_within",
        causes=_OF_DEATHS,
        stops_all_requests=True,
    ),
    services.UNHEALTHY_AT_END: Kind(
        RECOVERY,
        "At the end, a service fails its health or readiness check, keeps restarting, or has not rejoined its cluster",
        effect=UNKNOWN,
        tolerances=("unhealthy",),
        is_always_listed=True,
        remedy=_READ_LOG,
        causes=_OF_DEATHS,
        stops_all_requests=True,
    ),
    services.UNRECOVERED: Kind(
        RECOVERY,
        "An untolerated exit or ill health of a service outlasted the deadline",
        effect=INVALID,
        remedy=_READ_LOG,
        causes=_OF_DEATHS,
        stops_all_requests=True,
    ),
    kinds.LASTING_OUTAGE: Kind(
        RECOVERY,
        "An outage that lasted to the end, or a relapse after a fault, passed its deadline",
        effect=INVALID,
        tolerances=("unrecovered", OVERLOAD),
        is_always_listed=True,
        remedy=_FIND_OUTAGE,
        causes=_OF_OUTAGES,
    ),
    kinds.LATE_RECOVERY: Kind(
        RECOVERY,
        "A request name worked again, but only after the deadline",
        effect=INVALID,
        tolerances=("unrecovered",),
        is_always_listed=True,
        remedy=f"{_SEE_THAT_TIME}; to allow a longer recovery, raise recovery_within_s",
        causes=_OF_OUTAGES,
    ),
    kinds.NO_RECOVERY: Kind(
        RECOVERY,
        "No success between a fault and its deadline, and no recovery later",
        effect=INVALID,
        tolerances=("unrecovered",),
        is_always_listed=True,
        remedy=_FIND_OUTAGE,
        causes=_OF_OUTAGES,
    ),
    kinds.LASTING_SLOWDOWN: Kind(
        RECOVERY,
        "A request name worked after a fault, but was still much slower than before at the deadline",
        effect=INVALID,
        tolerances=("unrecovered", OVERLOAD),
        is_always_listed=True,
        remedy=f"look up those requests in {SERVER_LOG}; to allow such times, raise slowdown_factor",
        causes=_UNPROVEN | {kinds.LASTING_SLOWDOWN, kinds.UNANSWERED_REQUESTS, kinds.THRESHOLDS, kinds.RECOVERY_LIMIT},
    ),
    services.LATE_SERVICE: Kind(
        RECOVERY,
        "An untolerated exit or ill health of a service outlasted the deadline, but ended before the load did",
        effect=INVALID,
        remedy=f"{_SEE_THAT_TIME}; to allow a longer recovery, raise `recovery_within_s` in [evidence]",
        causes=_OF_FAILURES | {services.RESTART, services.UNHEALTHY, kinds.RECOVERY_LIMIT},
    ),
    kinds.NO_CONNECTION: Kind(
        TEST,
        "No user could connect",
        effect=UNKNOWN,
        remedy=f"run {TRY} to see each connection attempt with its error",
        causes=_OF_FAILURES | _UNPROVEN | {kinds.FAULTS, kinds.THRESHOLDS, kinds.RECOVERY_LIMIT},
        stops_all_requests=True,
    ),
    kinds.NO_SUCCESS: Kind(
        TEST,
        "No request of any task succeeded",
        effect=UNKNOWN,
        remedy=SEE_REQUESTS,
        causes=_OF_FAILURES | _UNPROVEN | {kinds.FAULTS, kinds.THRESHOLDS, kinds.RECOVERY_LIMIT},
    ),
    "liveness": Kind(
        RECOVERY,
        "Whether the requests recovered by the deadline",
        remedy=_FIND_OUTAGE,
        remedy_if_unknown=_RUN_LONGER,
        causes=_UNPROVEN | {kinds.UNANSWERED_REQUESTS, kinds.RECOVERY_LIMIT},
    ),
    kinds.OPEN_OUTAGE: Kind(
        RECOVERY,
        "An outage had not ended when the load did, before its deadline",
        effect=UNKNOWN,
        tolerances=("unrecovered", OVERLOAD),
        is_always_listed=True,
        remedy=_RUN_LONGER,
        causes=_UNPROVEN | {kinds.UNANSWERED_REQUESTS, kinds.RECOVERY_LIMIT},
    ),
    kinds.OPEN_SLOWDOWN: Kind(
        RECOVERY,
        "A request name stayed much slower after a fault, but the load ended early, or there may be another cause",
        effect=UNKNOWN,
        tolerances=("unrecovered", OVERLOAD),
        is_always_listed=True,
        remedy=_RUN_LONGER,
        causes=_UNPROVEN | {kinds.UNANSWERED_REQUESTS, kinds.RECOVERY_LIMIT},
    ),
    kinds.UNSERVED_USERS: Kind(
        RECOVERY,
        "Some users whose requests worked before a fault had not recovered by its deadline",
        effect=UNKNOWN,
        tolerances=("unrecovered",),
        is_always_listed=True,
        remedy=f"look up those users' last requests in {SERVER_LOG}",
        causes=_UNPROVEN | {kinds.UNANSWERED_REQUESTS, kinds.SILENCE, kinds.RECOVERY_LIMIT},
    ),
    kinds.UNPROVEN_RECOVERY: Kind(
        RECOVERY,
        "Nothing shows a recovery from a fault",
        effect=UNKNOWN,
        tolerances=("unrecovered",),
        is_always_listed=True,
        remedy=_RUN_LONGER,
        causes=_UNPROVEN | {kinds.UNANSWERED_REQUESTS, kinds.RECOVERY_LIMIT},
    ),
    load.FAILED_ASSERT: Kind(
        REPLIES,
        "An `assert` of the script failed, in any task, greenlet or thread",
        effect=INVALID,
        by_fault=True,
        remedy=_COMPARE_LINE,
        causes={"protocol", load.ABORTED_LOAD, kinds.STOPPED_USERS, kinds.FEWER_USERS},
    ),
    load.SCRIPT_EXCEPTION: Kind(
        TEST,
        "The script raised another exception",
        effect=UNKNOWN,
        by_fault=True,
        tolerances=("exceptions",),
        remedy=_FIX_LINE,
        causes={"protocol", load.ABORTED_LOAD, kinds.STOPPED_USERS, kinds.FEWER_USERS},
    ),
    kinds.FAILED_WORKER: Kind(
        TEST,
        "Every request of a worker failed, while its user classes worked on others",
        effect=UNKNOWN,
        tolerances=("failing-workers",),
        remedy=f"{SEE_EXAMPLES}; if they are expected, add --tolerate failing-workers",
        names_subjects=True,
        causes={kinds.FAILED_REQUESTS, kinds.FAILURE_LIMIT, kinds.STOPPED_USERS, kinds.FEWER_USERS, kinds.THRESHOLDS},
    ),
    kinds.FAILED_CLASS: Kind(
        TEST,
        "A user class tried, and no request of its tasks succeeded",
        effect=UNKNOWN,
        tolerances=(OVERLOAD,),
        remedy=SEE_REQUESTS,
        names_subjects=True,
        causes={kinds.FAILED_REQUESTS, kinds.FAILURE_LIMIT},
    ),
    kinds.FAILED_NAME: Kind(
        TEST,
        "A request name or route failed repeatedly and never succeeded, and no `fail_ratio` threshold covers it",
        effect=UNKNOWN,
        tolerances=("failures", OVERLOAD),
        remedy=f"run {TRY} to see its reply; if it is meant to fail, add --tolerate failures",
        names_subjects=True,
        causes={kinds.FAILED_REQUESTS, kinds.FAILURE_LIMIT},
    ),
    kinds.STOPPED_USERS: Kind(
        TEST,
        "Over a tenth of a class's users were missing: they ended or idled after a failure, or got no row of a feed",
        effect=UNKNOWN,
        tolerances=("early-end",),
        remedy=f"{SEE_EXAMPLES}; if the users are meant to stop, add --tolerate early-end",
        names_subjects=True,
        causes={kinds.FAILED_REQUESTS, kinds.FAILURE_LIMIT},
    ),
    kinds.NOT_HELD: Kind(
        REPLIES,
        "A user that only holds a connection lost it, or got none",
        effect=UNKNOWN,
        by_fault=True,
        tolerances=("drops", OVERLOAD),
        remedy="see the errors with --details; if they are expected, add --tolerate drops",
        causes={"protocol", kinds.FAILED_REQUESTS, kinds.FAILURE_LIMIT},
    ),
    "protocol": Kind(
        REPLIES,
        "Whether each reply matches its request",
        remedy=f"compare the wrong reply (--details) with its request in {SERVER_LOG}",
        remedy_if_unknown=SEE_REQUESTS,
        causes={
            load.ABORTED_LOAD,
            kinds.FAILED_REQUESTS,
            kinds.FAILURE_LIMIT,
            kinds.NOTHING_EXAMINED,
            UNTESTED_INVARIANTS,
        },
    ),
    load.DIFFERENT_SCRIPT: Kind(
        TEST,
        "A worker ran another version of the master's locustfile, which may check less",
        effect=UNKNOWN,
        tolerances=("scripts",),
        remedy="start it with `swarmproof worker`, or add --tolerate scripts if the difference is intended",
    ),
    load.MISSING_VARIABLE: Kind(
        TEST,
        "A worker's script looked for an environment variable that only the master has",
        effect=UNKNOWN,
        tolerances=("variables",),
        remedy="set it for the workers too, or add --tolerate variables if they do not need it",
        names_subjects=True,
    ),
    load.ABORTED_LOAD: Kind(
        TEST,
        "The script or its users ended the load right after an error",
        effect=UNKNOWN,
        tolerances=("early-end",),
        remedy=f"{SEE_EXAMPLES}; if that end is intended, add --tolerate early-end",
        causes={kinds.FAILED_REQUESTS, kinds.FAILURE_LIMIT, kinds.NOTHING_EXAMINED, UNTESTED_INVARIANTS},
    ),
    services.UNREPLACED_CHILD: Kind(
        RECOVERY,
        "A child process crashed or was killed by `kill-child`, and was not replaced in time",
        effect=UNKNOWN,
        tolerances=("children",),
        is_always_listed=True,
        remedy="have the service restart its children, or add --tolerate children",
        causes={services.CRASHED_CHILD},
    ),
    ledgers.STALLED_LEDGER: Kind(
        DATA,
        "Most writes of a ledger, or all from some point on, were neither acknowledged, refused nor found",
        effect=UNKNOWN,
        tolerances=("indeterminate", "unrecovered", OVERLOAD),
        remedy=f"{SEE_EXAMPLES}; if they are expected, add --tolerate indeterminate",
        causes={UNTESTED_INVARIANTS},
        is_symptom=True,
    ),
    HARNESS_ERROR: Kind(
        TEST,
        "swarmproof could not run or report the test",
        remedy=f"look up this error in {RUN_LOGS}, and run again",
        causes={kinds.NOTHING_EXAMINED},
    ),
    # Requests.
    kinds.FAILED_REQUESTS: Kind(
        REPLIES,
        "Requests failed, and no `fail_ratio` threshold covers them",
        effect=NOTED,
        by_fault=True,
        tolerances=("failures", OVERLOAD),
    ),
    kinds.UNREACHED_PAGE: Kind(
        TEST,
        "Every request for a page was redirected to another one, or some were redirected to a login that had failed",
        effect=NOTED,
        tolerances=("redirects",),
        names_subjects=True,
    ),
    kinds.LOST_PAGE: Kind(
        TEST,
        "Without a fault, users that had reached a page were redirected to another one until the end",
        effect=NOTED,
        tolerances=("redirects",),
        names_subjects=True,
    ),
    kinds.SENT_TO_LOGIN: Kind(
        TEST,
        "A page was never or no longer reached, because its requests were redirected to a login",
        effect=UNKNOWN,
        remedy="check the script's login, and how long its sessions last",
        tolerances=("redirects",),
        names_subjects=True,
    ),
    kinds.OUTAGE: Kind(
        RECOVERY,
        "A request name failed, hung or stalled, and then worked again",
        effect=NOTED,
        remedy=f"{_SEE_THAT_TIME}; if outages are expected, add --tolerate outages",
        by_fault=True,
        tolerances=("outages", OVERLOAD),
        unit="periods",
    ),
    kinds.SILENCE: Kind(
        RECOVERY,
        "A busy request name got no reply for a time, or was only refused",
        effect=NOTED,
        remedy=f"{_SEE_THAT_TIME}; if outages are expected, add --tolerate outages",
        by_fault=True,
        tolerances=("outages", OVERLOAD),
    ),
    kinds.UNANSWERED_REQUESTS: Kind(
        RECOVERY,
        "Requests had waited for 3 s or more when their users were stopped",
        effect=NOTED,
        remedy=f"look up those requests in {SERVER_LOG}; if they may wait so long, add --tolerate unrecovered",
        by_fault=True,
        tolerances=("unrecovered", OVERLOAD),
    ),
    kinds.NO_FAILOVER: Kind(
        RECOVERY,
        "The users connected only to a fault's victim, and not to its peers",
        effect=NOTED,
        tolerances=("no-failover",),
    ),
    # Connections.
    kinds.DROPPED_CONNECTION: Kind(
        REPLIES,
        "The server or the network ended a connection",
        effect=NOTED,
        by_fault=True,
        tolerances=("drops", "failures", OVERLOAD),
    ),
    # Thresholds and tolerances.
    kinds.WEAK_THRESHOLD: Kind(
        LIMITS,
        "A threshold passed that this run could not have missed, or only by counting untimed events",
        effect=NOTED,
    ),
    kinds.WITHDRAWN_MARK: Kind(TEST, "A mark was taken back", effect=NOTED),
    kinds.WITHDRAWN_FAILURE: Kind(
        TEST,
        "The run would fail a check with a mark that was taken back",
        effect=UNKNOWN,
        remedy="run the test again, and mark only the faults that happen",
    ),
    kinds.UNUSED_TOLERANCE: Kind(
        TEST, "A tolerance names a request or service that the run did not have", effect=NOTED
    ),
    # Services.
    services.RESTART: Kind(
        RECOVERY,
        "A service exited and was restarted",
        effect=UNKNOWN,
        by_fault=True,
        tolerances=("restarts",),
        is_always_listed=True,
        remedy=f"look up that exit in {SERVER_LOG}; if it is expected, add --tolerate restarts",
    ),
    services.UNHEALTHY: Kind(
        RECOVERY,
        "A service failed its health check for a while",
        effect=UNKNOWN,
        by_fault=True,
        tolerances=("unhealthy", OVERLOAD),
        is_always_listed=True,
        remedy=f"{_SEE_THAT_TIME}; if it is expected, add --tolerate unhealthy",
    ),
    services.CRASHED_CHILD: Kind(
        RECOVERY,
        "A long-lived child process of a service crashed",
        effect=NOTED,
        remedy=f"look up that crash in {SERVER_LOG}; if it is expected, add --tolerate children",
        by_fault=True,
        tolerances=("children",),
    ),
    services.MISSING_CHILD: Kind(
        RECOVERY,
        "A child process from before the load ended without a known crash, and was not replaced",
        effect=NOTED,
        tolerances=("children",),
    ),
    services.PAUSED_CHILD: Kind(
        RECOVERY,
        "A child process was stopped for a second or more",
        effect=NOTED,
        by_fault=True,
        tolerances=("children",),
    ),
    services.FROZEN_CHILD: Kind(
        RECOVERY,
        "A child process was still stopped at the end",
        effect=UNKNOWN,
        tolerances=("children",),
        is_always_listed=True,
        remedy="have the service replace children that hang, or add --tolerate children",
    ),
    services.CHANGED_WORKLOAD: Kind(
        TEST,
        "Somebody else changed the pod template of a Kubernetes workload; of the faults, only a `command` explains it",
        effect=UNKNOWN,
        by_fault=True,
        is_always_listed=True,
        by_command_only=True,
        remedy="pause other deployments to the namespace, and run again",
    ),
    services.REMOVED_POD: Kind(
        TEST,
        "Somebody else deleted or evicted a pod, or scaled to 0; of the faults, only a `command` explains it",
        effect=UNKNOWN,
        by_fault=True,
        tolerances=("restarts",),
        is_always_listed=True,
        by_command_only=True,
        remedy="see in `kubectl get events` who removed it, or add --tolerate restarts",
    ),
    services.SCALED_WORKLOAD: Kind(
        TEST,
        "A workload was scaled, other than by an autoscaler in the plan's manifests; a `command` fault explains it",
        effect=NOTED,
        by_fault=True,
        is_always_listed=True,
        by_command_only=True,
        remedy="if no autoscaler did that, see in `kubectl get events` who did",
    ),
    services.KUBERNETES_WARNING: Kind(
        RECOVERY, "Kubernetes recorded a warning event about a workload", effect=NOTED, by_fault=True
    ),
    services.LEADER_CHANGE: Kind(
        RECOVERY, "Another node became the leader", effect=NOTED, by_fault=True, tolerances=("elections", OVERLOAD)
    ),
    services.FAILED_HARNESS: Kind(
        TEST,
        "swarmproof's proxy, network, simulated disk, health probe or watch of a cluster failed",
        effect=UNKNOWN,
        remedy=f"look up that error in {RUN_LOGS}, and run again",
    ),
    # The locustfile.
    load.SETUP_NOT_REPEATED: Kind(
        TEST, "A user reconnected without repeating the requests of `on_start`", effect=NOTED, unit="later calls"
    ),
    load.NOT_RECONNECTED: Kind(TEST, "A script kept using a lost connection for over 3 s", effect=NOTED, by_fault=True),
    load.DOUBTFUL_ASSERT: Kind(
        REPLIES,
        "An `assert` failed after the script had kept a lost connection or reconnected without its login, or after a "
        "timeout in a stall of the generator",
        effect=UNKNOWN,
        by_fault=True,
        remedy="reconnect after a lost connection, and log in from `on_connect`",
    ),
    load.ACCEPTED_ERRORS: Kind(
        REPLIES, "A `check` accepted JSON-RPC errors under a name that had had no result", effect=NOTED
    ),
    load.UNFINISHED_CHECK: Kind(
        TEST,
        "A thread or greenlet of the script had yet to reach an `assert` when the test ended",
        effect=UNKNOWN,
        tolerances=("unfinished",),
        remedy="join it in `on_stop` if a user started it, otherwise in a `test_stop` listener; "
        "or add --tolerate unfinished",
    ),
    load.INTERNAL_ERROR: Kind(
        TEST,
        "swarmproof's or Locust's own code raised an exception",
        effect=UNKNOWN,
        remedy=f"report it as a bug of swarmproof, with the traceback from {GENERATOR_LOG}",
        causes={kinds.COUNTS_DIFFER},
    ),
    kinds.COUNTS_DIFFER: Kind(
        TEST,
        "The records lack a failed task's reason, a task's end or a request's outcome",
        effect=UNKNOWN,
        remedy="unless the script hides exceptions or requests from Locust's events, report it as a bug of swarmproof",
    ),
    load.CUT_RESPONSE: Kind(
        REPLIES,
        "A streamed body broke off, which fails its request",
        effect=NOTED,
        by_fault=True,
        tolerances=("failures", OVERLOAD),
    ),
    load.UNFINISHED_BODY: Kind(
        REPLIES,
        "A body without `stream=True` had begun, but not ended, when its user stopped waiting",
        effect=NOTED,
        by_fault=True,
        tolerances=("unrecovered", OVERLOAD),
    ),
    load.RESENT_REQUEST: Kind(
        REPLIES, "A client repeated a request by itself", effect=NOTED, by_fault=True, tolerances=("resends", OVERLOAD)
    ),
    load.OTHER_PROTOCOL: Kind(
        TEST, "A user that asked for HTTP/2 had to use HTTP/1.1", effect=NOTED, tolerances=("http1",)
    ),
    load.FAST_REQUESTS_UNUSED: Kind(TEST, "Requests took the usual path despite `--fast-requests`", effect=NOTED),
    load.OPTIMIZATION_UNUSED: Kind(TEST, "An optimization of Locust or a library was off", effect=NOTED),
    load.LATE_REPLY: Kind(
        REPLIES,
        "A reply came after its request had timed out",
        effect=NOTED,
        by_fault=True,
        tolerances=("failures", OVERLOAD),
    ),
    load.REFUSED_CERTIFICATE: Kind(TEST, "A TCP or WebSocket user refused the server's certificate", effect=NOTED),
    load.UNRETURNED_IDS: Kind(
        REPLIES, "The first replies of a custom protocol lacked the ids of their requests", effect=NOTED
    ),
    load.ALTERED_ECHO: Kind(
        REPLIES,
        "An envelope's echo had another type or timestamp than its request",
        effect=NOTED,
        tolerances=("altered",),
        remedy="add --exact-echo if that is an error, or --tolerate altered if it is expected",
    ),
    load.EARLY_END: Kind(
        TEST,
        "The load ended before its run time, its shape or its stages did, or a feed ran out",
        effect=NOTED,
        tolerances=("early-end",),
    ),
    load.DIFFERENT_FILES: Kind(
        TEST,
        "A worker's modules, user classes or list of locustfiles differed from the master's",
        effect=NOTED,
        tolerances=("scripts",),
    ),
    load.STATISTICS_RESET: Kind(TEST, "Locust's statistics were reset, and cover less than the result", effect=NOTED),
    load.BLOCKED_USERS: Kind(
        TEST, "Users waited in an unknown client until they were stopped", effect=NOTED, tolerances=(OVERLOAD,)
    ),
    load.UNTIMED_EVENTS: Kind(
        TEST, "For half of the load or more, only events without a response time succeeded", effect=NOTED
    ),
    load.SLOW_STOP: Kind(TEST, "Stopping the users took over 10 s longer than `--stop-timeout`", effect=NOTED),
    # Final reads.
    ledgers.VANISHED_WRITES: Kind(
        DATA,
        "A final read lacked a required write, edit or deletion that an earlier one had shown",
        effect=INVALID,
        tolerances=("stale",),
        remedy=_FRESH_READS,
    ),
    ledgers.DISAGREEING_READS: Kind(
        DATA,
        "A duplicate or an unacknowledged write was in some final reads only",
        effect=UNKNOWN,
        tolerances=("stale",),
        remedy=_FRESH_READS,
    ),
    ledgers.STALE_ENTRY_READS: Kind(
        REPLIES,
        "A read that was passed to `saw` lacked an edit that had been acknowledged",
        effect=INVALID,
        tolerances=("stale",),
        remedy=_FRESH_READS,
    ),
    ledgers.STALE_RESPONSES: Kind(
        REPLIES,
        "A response that a `Resource` observed lacked an edit that had been acknowledged",
        effect=NOTED,
        tolerances=("stale",),
    ),
    ledgers.UNSEEN_EDITS: Kind(
        DATA,
        "A response lacked an acknowledged edit, which never appeared before its object was deleted",
        effect=UNKNOWN,
        tolerances=("stale",),
        remedy="keep some edited objects until the end, or add --tolerate stale",
    ),
    ledgers.LATE_ENTRIES: Kind(
        DATA,
        "Outside the faults, a read lacked a write that was older than `within`, and arrived later",
        effect=INVALID,
        tolerances=("late", "stale", OVERLOAD),
        remedy="raise within=, or add --tolerate late",
    ),
    ledgers.ORPHAN_ENTRIES: Kind(
        DATA,
        "A ledger has an entry that the ledger it `follows` lacks",
        effect=INVALID,
        tolerances=("orphans",),
        remedy=f"look up those entries in {SERVER_LOG}; if they are expected, add --tolerate orphans",
    ),
    ledgers.REFUSED_ENTRIES: Kind(
        DATA,
        "A refused write exists",
        effect=INVALID,
        remedy="roll back before refusing, or take that status out of refused=",
    ),
    ledgers.UNWRITTEN_ENTRIES: Kind(
        DATA,
        "A list has a ref of this test's series that no write used",
        effect=UNKNOWN,
        remedy="send only refs that write() returned, and have the reader return them unchanged",
    ),
    ledgers.ALTERED_ENTRIES: Kind(
        DATA,
        "A list has a value that resembles this test's refs, such as a shortened one",
        effect=NOTED,
        tolerances=("altered",),
    ),
    ledgers.UNDECIDED_WRITES: Kind(
        DATA,
        "Only the script can know whether a missing write was acknowledged, or an existing one refused",
        effect=UNKNOWN,
        remedy="call ref.acknowledge() or ref.refuse() in the block",
    ),
    ledgers.NOTHING_AT_RISK: Kind(
        DATA,
        "A ledger's writes all came after the faults, which therefore could lose none",
        effect=UNKNOWN,
        tolerances=("no-risk",),
        remedy="inject the fault later, or make the first writes earlier",
        names_subjects=True,
    ),
    ledgers.UNCHECKED_BLOCKS: Kind(DATA, "A ledger's block ran outside the test, as in a clean-up", effect=NOTED),
    ledgers.INDETERMINATE_WRITES: Kind(
        DATA,
        "Writes were indeterminate outside the faults",
        effect=NOTED,
        tolerances=("indeterminate", "failures", "outages", OVERLOAD),
    ),
    resources.RACE_KINDS[resources.FIELD_RACE]: Kind(
        DATA,
        "In a race, the update of one field undid that of another",
        effect=INVALID,
        tolerances=("field-race",),
        is_always_listed=True,
        remedy="update only the fields that were sent, or add --tolerate field-race",
    ),
    resources.RACE_KINDS[resources.DELETE_RACE]: Kind(
        DATA,
        "In a race, an update brought back a deleted object",
        effect=INVALID,
        tolerances=("delete-race",),
        is_always_listed=True,
        remedy="make an update fail if its row is gone, or add --tolerate delete-race",
    ),
    resources.RACE_KINDS[resources.ETAG_RACE]: Kind(
        DATA,
        "In a race, two updates with the same `If-Match` both succeeded",
        effect=INVALID,
        tolerances=("etag-race",),
        is_always_listed=True,
        remedy="compare the ETag and write in one transaction, or add --tolerate etag-race",
    ),
    resources.UNCHECKED_PART: Kind(
        DATA, "A `Resource` left out a declared field, or some objects", effect=NOTED, tolerances=("unchecked",)
    ),
    resources.UNPROVED_EDITS: Kind(
        DATA,
        "The script made edits or deletions of a kind that had no effect in the proof of a `Resource`",
        effect=UNKNOWN,
        tolerances=("unchecked",),
        remedy="compare such an edit with a read of its object; to leave them unchecked, add --tolerate unchecked",
    ),
    resources.HIDDEN_OBJECTS: Kind(
        REPLIES,
        "After a failure, reads of a mixed load did not find objects that were not lost",
        effect=UNKNOWN,
        tolerances=("stale",),
        remedy="let the application answer 503 until it can serve its data, or add --tolerate stale",
    ),
    resources.RACE_ERRORS: Kind(DATA, "Requests of a race got a 5xx", effect=NOTED, tolerances=("race-errors",)),
    resources.UNTRIED_RACE: Kind(
        DATA,
        "Too few pairs of a race counted",
        effect=UNKNOWN,
        tolerances=("untried-race",),
        is_always_listed=True,
        remedy="pass races=False, or add --tolerate untried-race",
    ),
    UNTESTED_INVARIANTS: Kind(
        DATA,
        "An invariant held, but the load may have changed nothing",
        effect=UNKNOWN,
        tolerances=("refusals",),
        remedy=f"run {TRY} to see the writes' replies; if they are meant to fail, add --tolerate refusals",
    ),
    WORKER_ONLY_STATE: Kind(
        DATA,
        "An invariant reads a variable that only workers have changed",
        effect=UNKNOWN,
        remedy="run without workers, or ask the application or a Ledger instead",
    ),
    kinds.DIVERGED_NODES: Kind(
        DATA, "The nodes of a store disagree in the final reads, in a way that the claim allows", effect=NOTED
    ),
    kinds.INCOMPLETE_FINAL_STATE: Kind(
        DATA, "A node was late for the final reads or missed some that the claim can spare", effect=NOTED
    ),
    # Records.
    DAMAGED_RECORDS: Kind(
        TEST,
        "A record file is missing, incomplete, altered or was added after the run",
        effect=UNKNOWN,
        remedy="check a complete copy of the run directory, or run again",
    ),
    # The account of the load.
    kinds.FEWER_USERS: Kind(
        TEST,
        "Up to a tenth of the users were missing, users did no work, or a ramp fell short by over a tenth",
        effect=NOTED,
        tolerances=("early-end",),
    ),
    kinds.ABANDONED_NODE: Kind(
        RECOVERY,
        "A node of the host's list that had no fault failed requests, and served none for the rest of the load",
        effect=NOTED,
        tolerances=("failures", OVERLOAD),
        remedy="see that node's log; if only the leader may answer, define `leader_hint` in the user class",
        names_subjects=True,
    ),
    # The load generator.
    kinds.RETURNED_WORKER: Kind(
        TEST, "A worker was cut off from the master, and returned with its records", effect=NOTED
    ),
    kinds.DIFFERENT_LOAD: Kind(
        TEST,
        "Workers left or were cut off, and the load differed from the requested one by over a tenth",
        effect=UNKNOWN,
        tolerances=(LOST_WORKERS_TOLERANCE,),
        remedy=f"check the network to the workers; {_JUDGE_THE_REST}",
        is_always_listed=True,
    ),
    kinds.UNEVEN_LOAD: Kind(
        TEST,
        "Workers left or were cut off, and the load differed from the requested one by up to a tenth",
        effect=NOTED,
    ),
    kinds.GENERATOR_TROUBLE: Kind(
        TEST,
        "The generator fell behind, ran out of a resource, or could not run some users. Only lag can be tolerated",
        effect=UNKNOWN,
        remedy=_SEE_THE_LOAD,
        tolerances=(kinds.LAG_TOLERANCE,),
        timing_subjects=(kinds.LAG,),
        is_always_listed=True,
    ),
    kinds.DROPPED_IN_OUTAGE: Kind(
        TEST,
        "Arrivals of `--rate` were due during the outage of a fault, and got no user within `--max-lateness`",
        effect=UNKNOWN,
        remedy="raise --max-lateness above the outage's length",
        by_fault=True,
        is_minor=True,
        is_always_listed=True,
        unit="arrivals",
    ),
    kinds.MISSED_ARRIVALS: Kind(
        TEST,
        "A class with a rate dropped tasks, or ended with a backlog of them",
        effect=UNKNOWN,
        remedy=_SEE_THE_LOAD,
        is_always_listed=True,
    ),
    kinds.USER_LIMIT: Kind(
        TEST, "Arrivals of a rate started late or not at all, because no user was free", effect=NOTED
    ),
    kinds.UNFINISHED_WORK: Kind(
        TEST,
        "Iterations did not run or finish, over a tenth of a `Load`'s tasks were cut off, or a planned class never ran",
        effect=UNKNOWN,
        tolerances=(kinds.UNFINISHED_TOLERANCE,),
        remedy="see in the report (Load) which tasks did not finish; "
        f"if that is expected, add --tolerate {kinds.UNFINISHED_TOLERANCE}",
        is_always_listed=True,
    ),
    kinds.CUT_TASKS: Kind(
        TEST,
        "Up to a tenth of a `Load`'s tasks were cut off after its `stop_timeout`",
        effect=NOTED,
        tolerances=(kinds.UNFINISHED_TOLERANCE,),
    ),
    kinds.ABSENT_CLASS: Kind(
        TEST,
        "A load shape asked for a class, but Locust ran none of its users in that period",
        effect=NOTED,
        tolerances=(kinds.UNFINISHED_TOLERANCE,),
    ),
    kinds.EMPTY_ARRIVALS: Kind(
        TEST,
        "Over a tenth of a rate's arrivals sent no request, so the thresholds on that class cannot pass",
        effect=NOTED,
        tolerances=(kinds.EMPTY_TOLERANCE,),
    ),
    kinds.EMPTY_QUEUE: Kind(
        TEST,
        "A class never got a row of a `Feed.queue`, or lacked one for over a tenth of its arrivals or iterations",
        effect=UNKNOWN,
        tolerances=(kinds.EMPTY_QUEUE_TOLERANCE,),
        remedy=f"see why too few rows were put; if that is intended, add --tolerate {kinds.EMPTY_QUEUE_TOLERANCE}",
        names_subjects=True,
        causes={kinds.FAILED_REQUESTS, kinds.FAILURE_LIMIT},
    ),
    kinds.UNUSED_QUEUE: Kind(
        TEST,
        "Nothing was put into a `Feed.queue`, or nothing was taken from it",
        effect=NOTED,
        tolerances=(kinds.EMPTY_QUEUE_TOLERANCE,),
    ),
    kinds.SURPLUS_ARRIVALS: Kind(TEST, "The workers sent more requests than `--rate` asked for", effect=NOTED),
    # The results of checks.
    "linearizability": Kind(
        REPLIES,
        "Whether one order in real time explains a key's replies",
        remedy=_WEAKER_CLAIM,
        remedy_if_unknown=_SIMPLER,
    ),
    "sequential": Kind(
        REPLIES,
        "Whether one order explains what each session saw",
        remedy=_WEAKER_CLAIM,
        remedy_if_unknown=_SIMPLER,
    ),
    "values": Kind(
        REPLIES,
        "Whether no unwritten or refused value was read",
        remedy=_EXAMPLE,
        remedy_if_unknown="add a task that reads",
    ),
    "isolation": Kind(
        REPLIES, "Whether transactions kept the claimed isolation level", remedy=_ISOLATE, remedy_if_unknown=_TRANSACT
    ),
    "bank": Kind(
        REPLIES, "Whether transfers kept the total of the accounts", remedy=_ISOLATE, remedy_if_unknown=_TRANSACT
    ),
    "long fork": Kind(
        REPLIES, "Whether all clients saw independent writes in one order", remedy=_ISOLATE, remedy_if_unknown=_TRANSACT
    ),
    "lock": Kind(
        REPLIES,
        "Whether a lock had one holder at a time",
        remedy=_EXAMPLE,
        remedy_if_unknown="run longer with more users, so that they compete for a lock",
    ),
    "durability": Kind(
        DATA,
        "Whether the final reads have every acknowledged write",
        remedy=_EXAMPLE,
        remedy_if_unknown=_WRITE_AND_READ,
    ),
    "queue": Kind(
        DATA,
        "Whether every acknowledged message arrived, in the claimed order",
        remedy=_EXAMPLE,
        remedy_if_unknown=_WRITE_AND_READ,
    ),
    "set": Kind(
        DATA,
        "Whether reads had every confirmed element, and none that nobody added",
        remedy=_EXAMPLE,
        remedy_if_unknown=_WRITE_AND_READ,
    ),
    "counter": Kind(
        DATA,
        "Whether each read was a possible sum of the increments",
        remedy=_EXAMPLE,
        remedy_if_unknown=_WRITE_AND_READ,
    ),
    ledgers.LEDGER: Kind(
        DATA,
        "Whether a ledger's final read agrees with its writes",
        remedy=f"look up the writes that the report lists in {SERVER_LOG}",
        remedy_if_unknown=f"run {TRY} to see the writes, and what the reader returns",
    ),
    kinds.RACE: Kind(
        DATA,
        "Whether concurrent requests to one object of a `Resource` left it correct",
        remedy_if_unknown=f"look up the missing object in {SERVER_LOG}",
    ),
    kinds.INVARIANT: Kind(
        DATA,
        "Whether an `@invariant` held after the load",
        remedy=f"run {TRY} to see whether it also fails with one user and no fault",
        remedy_if_unknown=SEE_READS,
    ),
    kinds.UNREAD_DATA: Kind(
        DATA,
        "The data could not be read back completely",
        remedy_if_unknown=f"run {TRY} to see whether the reads work without load and faults",
    ),
    kinds.SHARED_KEYS: Kind(
        DATA,
        "Another cluster, workload or program may have written the same keys",
        remedy_if_unknown="give each cluster and workload separate keys that begin with self.keys.prefix",
    ),
    kinds.INJECTED_STATUS: Kind(
        DATA,
        "A store's client may have taken an injected status for a refusal",
        remedy_if_unknown="inject a status that the client does not take for a refusal",
    ),
    "final state": Kind(
        DATA, "Whether the nodes agree in the final reads; a difference is only noted", remedy_if_unknown=_READ_BACK
    ),
    "services": Kind(
        RECOVERY, "Whether the services recovered by the deadline", remedy=_READ_LOG, remedy_if_unknown=_READ_LOG
    ),
    kinds.THRESHOLDS: Kind(
        LIMITS,
        "Whether the limits were met",
        remedy="see in the report's charts how that figure changed during the run",
        remedy_if_unknown="see with --details why the figure is unknown, or limit one that the report shows",
    ),
    kinds.FAILURE_LIMIT: Kind(
        LIMITS,
        "Whether under 1% of the requests failed that no limit, fault or tolerance accounts for",
        remedy=f"{SEE_EXAMPLES}; if these failures are expected, add --tolerate failures",
        remedy_if_unknown="see with --details why the share is unknown",
    ),
    kinds.RECOVERY_LIMIT: Kind(
        LIMITS,
        "Whether a threshold on `recovery` was met",
        remedy=f"see in the report's timeline which requests failed or waited, and look them up in {SERVER_LOG}",
        remedy_if_unknown="add users or shorten their waits, so that the outage is timed more exactly",
    ),
    kinds.FAULTS: Kind(
        TEST,
        "Whether each fault took effect shortly after a successful request, and was healed",
        remedy_if_unknown="inject the fault later, on a target that is busy then, or add users",
    ),
    kinds.UNREACHED_FILES: Kind(
        TEST,
        "A disk fault spared some files that the service wrote",
        remedy_if_unknown="keep such files in the data folder, or log to standard output",
        is_minor=True,
    ),
    "claim": Kind(
        TEST,
        "Whether some check examined the claim",
        remedy_if_unknown="use a Ledger or a workload that checks the claim, or remove `claims`",
    ),
    "user code": Kind(
        TEST, "Whether the script raised no exception", remedy=_COMPARE_LINE, remedy_if_unknown=_FIX_LINE
    ),
    "load": Kind(TEST, "Whether the load that was asked for ran, and was recorded"),
    "generator": Kind(TEST, "Whether the load generator kept up"),
    "records": Kind(TEST, "Whether the run's files are complete"),
    "observations": Kind(TEST, "Whether abnormal events are explained"),
    kinds.NOTHING_EXAMINED: Kind(
        TEST,
        "No operation put the claim to the test",
        remedy_if_unknown=SEE_REQUESTS,
    ),
    kinds.FAILED_CHECKER: Kind(
        TEST,
        "A workload's checker is not installed, or raised an exception",
        remedy_if_unknown="check what the store's methods return",
    ),
    kinds.TOLERATED: Kind(TEST, "A check passed only because its violation is tolerated", waives_question=True),
    kinds.REJECTED_REPLIES: Kind(REPLIES, "The script failed responses that had a 2xx status", leaves_answer_open=True),
    # Plugins and later releases.
    kinds.OTHER_CHECK: Kind(
        REPLIES,
        "Any check that is not listed here, such as a plugin's",
        remedy=_EXAMPLE,
        remedy_if_unknown="see with --details what the check lacks, and run again",
    ),
    kinds.OTHER_OBSERVATION: Kind(TEST, "Any observation that is not listed here, such as a plugin's", effect=UNKNOWN),
}


def kind_of(name: str) -> Kind:
    """Return the row for the kind of a finding."""
    return KINDS.get(name, KINDS[kinds.OTHER_CHECK])


def kind_of_check(name: str) -> Kind:
    """Return the row for a check. A plugin may have named its check like an observation."""
    return KINDS[kinds.OTHER_CHECK] if kind_of(name).is_observation else kind_of(name)


def kind_of_observation(name: str) -> Kind:
    """Return the row for an observation. An unlisted one is UNKNOWN, even if it is named like a check."""
    return kind_of(name) if kind_of(name).is_observation else KINDS[kinds.OTHER_OBSERVATION]


def default_next_step(name: str, effect: str) -> str:
    """Return what to do about a finding that fails the run and has no specific advice."""
    kind, other = kind_of(name), KINDS[kinds.OTHER_CHECK]
    if effect == UNKNOWN:
        return kind.remedy_if_unknown or kind.remedy or other.remedy_if_unknown
    return kind.remedy or other.remedy
