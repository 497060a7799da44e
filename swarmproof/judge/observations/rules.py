"""What each kind of observation means for the verdict, and the tolerances that a user can state.

The table in docs/reference/verdicts.md is generated from `RULES` by `python -m scripts.reference`.
A kind that is UNKNOWN also needs a row in docs/reference/unknown.md.
"""

import difflib
from typing import Final, NamedTuple

from swarmproof.judge.questions import DATA, INVALID, LIMITS, RECOVERY, REPLIES, TEST, UNKNOWN, Question
from swarmproof.judge.questions import NOTED as NOTED  # noqa: PLC0414
from swarmproof.records.histories import ledgers
from swarmproof.records.histories import resource_notes as resources
from swarmproof.records.run import load_kinds as load
from swarmproof.records.run import service_kinds as services
from swarmproof.records.run.invariants import UNTESTED_INVARIANTS, WORKER_ONLY_STATE
from swarmproof.records.run.observations import DAMAGED_RECORDS, split_tolerance

FAILED_REQUESTS: Final = "failed requests"
UNANSWERED_REQUESTS: Final = "unanswered requests"
OUTAGE: Final = "outage"
SILENCE: Final = "silence"
OPEN_OUTAGE: Final = "open outage"
LASTING_OUTAGE: Final = "lasting outage"
UNPROVEN_RECOVERY: Final = "unproven recovery"
NO_RECOVERY: Final = "no recovery"
LATE_RECOVERY: Final = "late recovery"
WEAK_THRESHOLD: Final = "weak threshold"
UNUSED_TOLERANCE: Final = "unused tolerance"
DIVERGED_NODES: Final = "diverged nodes"
INCOMPLETE_FINAL_STATE: Final = "incomplete final state"
UNFINISHED_RUN: Final = "unfinished run"
LOST_WORKER: Final = "lost worker"
RETURNED_WORKER: Final = "returned worker"
GENERATOR_TROUBLE: Final = "generator trouble"
SURPLUS_ARRIVALS: Final = "surplus arrivals"
NO_CONNECTION: Final = "no connection"
NO_SUCCESS: Final = "no success"
FAILED_CLASS: Final = "class never worked"
FAILED_NAME: Final = "request never worked"
STOPPED_USERS: Final = "users gave up"
FEWER_USERS: Final = "fewer users"
ABANDONED_NODE: Final = "abandoned node"
UNRUNNABLE_TASK: Final = "task cannot run"
UNRECORDED_WORKER: Final = "unrecorded worker"
DROPPED_CONNECTION: Final = "dropped connection"
NOT_HELD: Final = "connection not held"
NO_FAILOVER: Final = "no failover"

#: The subject of generator trouble that distorts only times.
LAG: Final = "event loop lag"

#: The tolerance for load that is meant to exceed the system's capacity.
OVERLOAD: Final = "overload"

RUN_LONGER: Final = "leave out the run time or raise it, so that the load outlasts the recovery deadline"
FIND_OUTAGE: Final = "see in the server's log why it still fails, or raise recovery_within_s if it is only slow"
READ_LOG: Final = "see in nodes/NAME/log why the service is down, or raise recovery_within_s if it is only slow"
NARROW_IDS: Final = "if the server keeps ids in 32 bits, set id_bits = 31 in the user class; otherwise see its log"
_FRESH_READS: Final = "read from the primary and past any cache, or add --tolerate stale"


class Rule(NamedTuple):
    """How one kind of observation is accounted for."""

    question: Question
    #: What was observed, for the manual.
    meaning: str
    #: INVALID, UNKNOWN or NOTED, if nothing explains it.
    effect: str
    #: Whether it is explained if it lies between a fault and the recovery deadline of that fault.
    by_fault: bool = False
    #: The names in `tolerate` that explain it.
    tolerances: tuple[str, ...] = ()
    #: Whether the console lists it even when it is explained. The report lists all.
    is_always_listed: bool = False
    #: With `by_fault`: the only kinds of fault that can cause it. Empty if any can.
    causes: tuple[str, ...] = ()
    #: What to do if it fails the run, unless the observation has more specific advice.
    next_step: str = ""
    #: What its count counts.
    unit: str = "times"
    #: Whether a finding for several of them names the subjects of the others too.
    names_subjects: bool = False


RULES: Final[dict[str, Rule]] = {
    # Requests.
    FAILED_REQUESTS: Rule(
        REPLIES, "Requests failed, and no `fail_ratio` threshold covers them", NOTED, True, ("failures", OVERLOAD)
    ),
    OUTAGE: Rule(
        RECOVERY, "A request name failed, hung or stalled, and then worked again", NOTED, True, ("outages", OVERLOAD)
    ),
    SILENCE: Rule(RECOVERY, "A busy request name fell silent or was only refused", NOTED, True, ("outages", OVERLOAD)),
    UNANSWERED_REQUESTS: Rule(
        RECOVERY,
        "Requests had waited for 3 s or more when their users were stopped",
        NOTED,
        True,
        ("unrecovered", OVERLOAD),
    ),
    OPEN_OUTAGE: Rule(
        RECOVERY,
        "An outage had not ended when the load did, before its deadline",
        UNKNOWN,
        tolerances=("unrecovered", OVERLOAD),
        is_always_listed=True,
        next_step=RUN_LONGER,
    ),
    LASTING_OUTAGE: Rule(
        RECOVERY,
        "An outage that lasted to the end, or a relapse after a fault, passed its deadline",
        INVALID,
        tolerances=("unrecovered", OVERLOAD),
        is_always_listed=True,
        next_step=FIND_OUTAGE,
    ),
    UNPROVEN_RECOVERY: Rule(
        RECOVERY,
        "Nothing shows a recovery from a fault",
        UNKNOWN,
        tolerances=("unrecovered",),
        is_always_listed=True,
        next_step=RUN_LONGER,
    ),
    NO_RECOVERY: Rule(
        RECOVERY,
        "No success between a fault and its deadline, and no recovery later",
        INVALID,
        tolerances=("unrecovered",),
        is_always_listed=True,
        next_step=FIND_OUTAGE,
    ),
    LATE_RECOVERY: Rule(
        RECOVERY,
        "A request name worked again, but only after the deadline",
        INVALID,
        tolerances=("unrecovered",),
        is_always_listed=True,
        next_step="raise recovery_within_s if that is acceptable",
    ),
    NO_FAILOVER: Rule(
        RECOVERY, "The users connected only to a fault's victim, and not to its peers", NOTED, False, ("no-failover",)
    ),
    # Connections.
    DROPPED_CONNECTION: Rule(
        REPLIES, "The server or the network ended a connection", NOTED, True, ("drops", "failures", OVERLOAD)
    ),
    NOT_HELD: Rule(
        REPLIES,
        "A user that only holds a connection lost it, or got none",
        UNKNOWN,
        True,
        ("drops", OVERLOAD),
        next_step="see the errors with --details; if they are expected, add --tolerate drops",
    ),
    # Thresholds and tolerances.
    WEAK_THRESHOLD: Rule(
        LIMITS, "A threshold passed that this run could not have missed, or only by counting untimed events", NOTED
    ),
    UNUSED_TOLERANCE: Rule(TEST, "A tolerance names a request or service that the run did not have", NOTED),
    # Services.
    services.RESTART: Rule(
        RECOVERY,
        "A service exited and was restarted",
        UNKNOWN,
        True,
        ("restarts",),
        is_always_listed=True,
        next_step="see in nodes/NAME/log why it exited, or add --tolerate restarts",
    ),
    services.EXIT: Rule(
        RECOVERY,
        "A service exited and stayed down",
        UNKNOWN,
        False,
        ("exits",),
        is_always_listed=True,
        next_step="see in nodes/NAME/log why it exited, or add --tolerate exits",
    ),
    services.UNHEALTHY: Rule(
        RECOVERY,
        "A service failed its health check for a while",
        UNKNOWN,
        True,
        ("unhealthy", OVERLOAD),
        is_always_listed=True,
        next_step="see in nodes/NAME/log why it was unhealthy, or add --tolerate unhealthy",
    ),
    services.UNHEALTHY_AT_END: Rule(
        RECOVERY,
        "At the end, a service fails its health or readiness check, keeps restarting, or has not rejoined its cluster",
        UNKNOWN,
        tolerances=("unhealthy",),
        is_always_listed=True,
        next_step=READ_LOG,
    ),
    services.UNRECOVERED: Rule(
        RECOVERY, "An untolerated exit or ill health of a service outlasted the deadline", INVALID, next_step=READ_LOG
    ),
    services.LATE_SERVICE: Rule(
        RECOVERY,
        "The same, but the service recovered before the load ended",
        INVALID,
        next_step="speed up its recovery, or raise `recovery_within_s` in [evidence]",
    ),
    services.BROKEN_VERSION: Rule(
        RECOVERY,
        "In a new version every request failed, or every one of a name, even if a rollback cured that",
        INVALID,
        next_step="look up the errors in the new version's log in nodes/, and fix it before you deploy it",
    ),
    services.CRASHED_CHILD: Rule(
        RECOVERY, "A long-lived child process of a service crashed", NOTED, True, ("children",)
    ),
    services.MISSING_CHILD: Rule(
        RECOVERY,
        "A child process from before the load ended without a known crash, and was not replaced",
        NOTED,
        tolerances=("children",),
    ),
    services.UNREPLACED_CHILD: Rule(
        RECOVERY,
        "A child process crashed or was killed by `kill-child`, and was not replaced in time",
        UNKNOWN,
        tolerances=("children",),
        is_always_listed=True,
        next_step="have the service restart its children, or add --tolerate children",
    ),
    services.PAUSED_CHILD: Rule(
        RECOVERY, "A child process was stopped for a second or more", NOTED, True, ("children",)
    ),
    services.FROZEN_CHILD: Rule(
        RECOVERY,
        "A child process was still stopped at the end",
        UNKNOWN,
        tolerances=("children",),
        is_always_listed=True,
        next_step="have the service replace children that hang, or add --tolerate children",
    ),
    services.CHANGED_WORKLOAD: Rule(
        TEST,
        "Somebody else changed the pod template of a Kubernetes workload; of the faults, only a `command` explains it",
        UNKNOWN,
        True,
        is_always_listed=True,
        causes=("command",),
        next_step="pause other deployments to the namespace, and run again",
    ),
    services.REMOVED_POD: Rule(
        TEST,
        "Somebody else deleted or evicted a pod, or scaled to 0; of the faults, only a `command` explains it",
        UNKNOWN,
        True,
        ("restarts",),
        is_always_listed=True,
        causes=("command",),
        next_step="see in `kubectl get events` who removed it, or add --tolerate restarts",
    ),
    services.SCALED_WORKLOAD: Rule(
        TEST,
        "A workload was scaled, other than by an autoscaler in the plan's manifests; a `command` fault explains it",
        NOTED,
        True,
        is_always_listed=True,
        causes=("command",),
        next_step="if no autoscaler did that, see in `kubectl get events` who did",
    ),
    services.KUBERNETES_WARNING: Rule(RECOVERY, "Kubernetes recorded a warning event about a workload", NOTED, True),
    services.FAILED_HEAL: Rule(
        RECOVERY,
        "A fault could not be healed as planned",
        UNKNOWN,
        next_step="fix the cause of that error, or raise the target's ready_within if it only starts slowly",
    ),
    services.LEADER_CHANGE: Rule(RECOVERY, "Another node became the leader", NOTED, True, ("elections", OVERLOAD)),
    services.FAILED_HARNESS: Rule(
        TEST,
        "swarmproof's proxy, network, simulated disk, health probe or watch of a cluster failed",
        UNKNOWN,
        next_step="check this machine's memory, disk and open files, and run again",
    ),
    services.FAILED_RELAY: Rule(
        TEST,
        "The relay that carries the load into a Kubernetes cluster broke, stalled or was overloaded",
        UNKNOWN,
        next_step="run again with less load or a steadier connection, or use workers in the cluster",
    ),
    # The locustfile.
    load.FAILED_ASSERT: Rule(
        REPLIES,
        "An `assert` of the script failed, in any task, greenlet or thread",
        INVALID,
        True,
        next_step="compare that line of the script with what the server returned",
    ),
    load.SETUP_NOT_REPEATED: Rule(
        TEST, "A user reconnected without repeating the requests of `on_start`", NOTED, unit="later calls"
    ),
    load.NOT_RECONNECTED: Rule(TEST, "A script kept using a lost connection for over 3 s", NOTED, True),
    load.DOUBTFUL_ASSERT: Rule(
        REPLIES,
        "An `assert` failed after one of the two above",
        UNKNOWN,
        True,
        next_step="reconnect after a lost connection, and log in from `on_connect`",
    ),
    load.ACCEPTED_ERRORS: Rule(
        REPLIES, "A `check` accepted JSON-RPC errors under a name that had had no result", NOTED
    ),
    load.UNFINISHED_CHECK: Rule(
        TEST,
        "A thread or greenlet of the script had yet to reach an `assert` when the test ended",
        UNKNOWN,
        tolerances=("unfinished",),
        next_step="join it in `on_stop` if a user started it, otherwise in a `test_stop` listener; "
        "or add --tolerate unfinished",
    ),
    load.SCRIPT_EXCEPTION: Rule(
        TEST,
        "The script raised another exception",
        UNKNOWN,
        True,
        ("exceptions",),
        next_step="fix that line of the script, or add --tolerate exceptions",
    ),
    load.INTERNAL_ERROR: Rule(
        TEST,
        "swarmproof's or Locust's own code raised an exception",
        UNKNOWN,
        next_step="report it as a bug of swarmproof, with the traceback from the logs in the run's nodes/",
    ),
    load.CUT_RESPONSE: Rule(
        REPLIES, "A streamed body broke off, which fails its request", NOTED, True, ("failures", OVERLOAD)
    ),
    load.UNFINISHED_BODY: Rule(
        REPLIES,
        "A body without `stream=True` had begun, but not ended, when its user stopped waiting",
        NOTED,
        True,
        ("unrecovered", OVERLOAD),
    ),
    load.RESENT_REQUEST: Rule(REPLIES, "A client repeated a request by itself", NOTED, True, ("resends", OVERLOAD)),
    load.OTHER_PROTOCOL: Rule(TEST, "A user that asked for HTTP/2 had to use HTTP/1.1", NOTED, False, ("http1",)),
    load.LATE_REPLY: Rule(REPLIES, "A reply came after its request had timed out", NOTED, True, ("failures", OVERLOAD)),
    load.REFUSED_CERTIFICATE: Rule(TEST, "A TCP or WebSocket user refused the server's certificate", NOTED),
    load.CUT_IDS: Rule(
        TEST,
        "The server of a custom protocol returned only the low bits of request ids",
        UNKNOWN,
        next_step="set id_bits = 31 in the user class",
    ),
    load.UNRETURNED_IDS: Rule(
        REPLIES, "The first replies of a custom protocol lacked the ids of their requests", NOTED
    ),
    load.ALTERED_ECHO: Rule(
        REPLIES,
        "An envelope's echo had another type or timestamp than its request",
        NOTED,
        tolerances=("altered",),
        next_step="add --exact-echo if that is an error, or --tolerate altered if it is expected",
    ),
    load.EARLY_END: Rule(
        TEST,
        "The load ended before its run time, its shape or its stages did, or a feed ran out",
        NOTED,
        False,
        ("early-end",),
    ),
    load.ABORTED_LOAD: Rule(
        TEST,
        "The script or its users ended the load right after an error",
        UNKNOWN,
        tolerances=("early-end",),
        next_step="fix the cause of that error, or add --tolerate early-end if the script had done its work",
    ),
    load.STATISTICS_RESET: Rule(TEST, "Locust's statistics were reset, and cover less than the result", NOTED),
    load.BLOCKED_USERS: Rule(
        TEST, "Users waited in an unknown client until they were stopped", NOTED, False, (OVERLOAD,)
    ),
    load.UNTIMED_EVENTS: Rule(
        TEST, "For half of the load or more, only events without a response time succeeded", NOTED
    ),
    load.SLOW_STOP: Rule(TEST, "Stopping the users took over 10 s longer than `--stop-timeout`", NOTED),
    # Final reads.
    ledgers.VANISHED_WRITES: Rule(
        DATA,
        "A final read lacked a required write, edit or deletion that an earlier one had shown",
        INVALID,
        tolerances=("stale",),
        next_step=_FRESH_READS,
    ),
    ledgers.DISAGREEING_READS: Rule(
        DATA,
        "A duplicate or an unacknowledged write was in some final reads only",
        UNKNOWN,
        tolerances=("stale",),
        next_step=_FRESH_READS,
    ),
    ledgers.STALE_ENTRY_READS: Rule(
        REPLIES,
        "A read that was passed to `saw` lacked an edit that had been acknowledged",
        INVALID,
        tolerances=("stale",),
        next_step=_FRESH_READS,
    ),
    ledgers.STALE_RESPONSES: Rule(
        REPLIES, "The same, in a response that a `Resource` observed", NOTED, tolerances=("stale",)
    ),
    ledgers.UNSEEN_EDITS: Rule(
        DATA,
        "The same, and no such edit ever appeared before its object was deleted",
        UNKNOWN,
        tolerances=("stale",),
        next_step="keep some edited objects until the end, or add --tolerate stale",
    ),
    ledgers.LATE_ENTRIES: Rule(
        DATA,
        "Outside the faults, a read lacked a write that was older than `within`, and arrived later",
        INVALID,
        tolerances=("late", "stale", OVERLOAD),
        next_step="raise within=, or add --tolerate late",
    ),
    ledgers.ORPHAN_ENTRIES: Rule(
        DATA,
        "A ledger has an entry that the ledger it `follows` lacks",
        INVALID,
        tolerances=("orphans",),
        next_step="start the work only after the write has committed, or add --tolerate orphans",
    ),
    ledgers.REFUSED_ENTRIES: Rule(
        DATA,
        "A refused write exists",
        INVALID,
        next_step="roll back before refusing, or take that status out of refused=",
    ),
    ledgers.UNWRITTEN_ENTRIES: Rule(
        DATA,
        "A list has a ref of this test's series that no write used",
        UNKNOWN,
        next_step="send only refs that write() returned, and have the reader return them unchanged",
    ),
    ledgers.ALTERED_ENTRIES: Rule(
        DATA,
        "A list has a value that resembles this test's refs, such as a shortened one",
        NOTED,
        tolerances=("altered",),
    ),
    ledgers.UNDECIDED_WRITES: Rule(
        DATA,
        "Only the script can know whether a missing write was acknowledged, or an existing one refused",
        UNKNOWN,
        next_step="call ref.acknowledge() or ref.refuse() in the block",
    ),
    ledgers.INDETERMINATE_WRITES: Rule(
        DATA,
        "Writes were indeterminate outside the faults",
        NOTED,
        tolerances=("indeterminate", "failures", "outages", OVERLOAD),
    ),
    ledgers.STALLED_LEDGER: Rule(
        DATA,
        "Most writes of a ledger, or all from some point on, were neither acknowledged, refused nor found",
        UNKNOWN,
        tolerances=("indeterminate", "unrecovered", OVERLOAD),
        next_step="if that is a refusal, list its status in refused= or call ref.refuse()",
    ),
    resources.RACE_KINDS[resources.FIELD_RACE]: Rule(
        DATA,
        "In a race, the update of one field undid that of another",
        INVALID,
        False,
        ("field-race",),
        True,
        next_step="update only the fields that were sent, or add --tolerate field-race",
    ),
    resources.RACE_KINDS[resources.DELETE_RACE]: Rule(
        DATA,
        "In a race, an update brought back a deleted object",
        INVALID,
        False,
        ("delete-race",),
        True,
        next_step="make an update fail if its row is gone, or add --tolerate delete-race",
    ),
    resources.RACE_KINDS[resources.ETAG_RACE]: Rule(
        DATA,
        "In a race, two updates with the same `If-Match` both succeeded",
        INVALID,
        False,
        ("etag-race",),
        True,
        next_step="compare the ETag and write in one transaction, or add --tolerate etag-race",
    ),
    resources.UNCHECKED_PART: Rule(
        DATA, "A `Resource` left out a declared field, or some objects", NOTED, tolerances=("unchecked",)
    ),
    resources.UNPROVED_EDITS: Rule(
        DATA,
        "The script made edits or deletions of a kind that had no effect in the proof of a `Resource`",
        UNKNOWN,
        tolerances=("unchecked",),
        next_step="see why the application does not store them; if that is intended, add --tolerate unchecked",
    ),
    resources.HIDDEN_OBJECTS: Rule(
        REPLIES,
        "After a failure, reads of a mixed load did not find objects that were not lost",
        UNKNOWN,
        tolerances=("stale",),
        next_step="let the application answer 503 until it can serve its data, or add --tolerate stale",
    ),
    resources.RACE_ERRORS: Rule(DATA, "Requests of a race got a 5xx", NOTED, tolerances=("race-errors",)),
    resources.UNTRIED_RACE: Rule(
        DATA,
        "Too few pairs of a race counted",
        UNKNOWN,
        False,
        ("untried-race",),
        True,
        next_step="pass races=False, or add --tolerate untried-race",
    ),
    UNTESTED_INVARIANTS: Rule(
        DATA,
        "An invariant held, but the load may have changed nothing",
        UNKNOWN,
        tolerances=("refusals",),
        next_step="make the script's writes succeed, or add --tolerate refusals",
    ),
    WORKER_ONLY_STATE: Rule(
        DATA,
        "An invariant reads a variable that only workers have changed",
        UNKNOWN,
        next_step="run without workers, or ask the application or a Ledger instead",
    ),
    DIVERGED_NODES: Rule(
        DATA, "The nodes of a store disagree in the final reads, in a way that the claim allows", NOTED
    ),
    INCOMPLETE_FINAL_STATE: Rule(
        DATA, "A node was late for the final reads or missed some that the claim can spare", NOTED
    ),
    # Records.
    DAMAGED_RECORDS: Rule(
        TEST,
        "A record file is missing, incomplete, altered or was added after the run",
        UNKNOWN,
        next_step="check a complete copy of the run directory, or free disk space and run again",
    ),
    UNFINISHED_RUN: Rule(
        TEST,
        "The run was killed, or is still in progress",
        UNKNOWN,
        next_step="wait for the run to end, or run it again",
    ),
    # The account of the load.
    NO_CONNECTION: Rule(
        TEST,
        "No user could connect",
        UNKNOWN,
        next_step="check the login, and the scheme (such as tcp:// or ws://), port and path of `host`",
    ),
    NO_SUCCESS: Rule(
        TEST,
        "No request of any task succeeded",
        UNKNOWN,
        next_step="check that the server runs, and compare `host`, the login and the requests with that error",
    ),
    FAILED_CLASS: Rule(
        TEST,
        "A user class tried, and no request of its tasks succeeded",
        UNKNOWN,
        tolerances=(OVERLOAD,),
        next_step="compare that class's `host`, login and requests with the error",
        names_subjects=True,
    ),
    FAILED_NAME: Rule(
        TEST,
        "A request name was tried repeatedly and never succeeded, and no `fail_ratio` threshold that was met covers it",
        UNKNOWN,
        tolerances=("failures", OVERLOAD),
        next_step="make that request succeed, or add --tolerate failures",
        names_subjects=True,
    ),
    STOPPED_USERS: Rule(
        TEST,
        "Over a tenth of a class's users were missing, because they had ended after a failure",
        UNKNOWN,
        tolerances=("early-end",),
        next_step="fix that failure or let the users retry; if they are meant to stop, add --tolerate early-end",
        names_subjects=True,
    ),
    FEWER_USERS: Rule(
        TEST,
        "Fewer users than that were missing, users stopped without any work, or a ramp fell short by over a tenth",
        NOTED,
        tolerances=("early-end",),
    ),
    ABANDONED_NODE: Rule(
        RECOVERY,
        "A node of the host's list that had no fault failed requests, and served none for the rest of the load",
        NOTED,
        tolerances=("failures", OVERLOAD),
        next_step="see that node's log; if only the leader may answer, define `leader_hint` in the user class",
        names_subjects=True,
    ),
    UNRUNNABLE_TASK: Rule(
        TEST,
        "A task, `on_start` or `on_stop` has `async def` or `yield`, so Locust never ran it",
        UNKNOWN,
        next_step="make it an ordinary function, without `async`, `await` or `yield`",
        names_subjects=True,
    ),
    UNRECORDED_WORKER: Rule(
        TEST,
        "The records lack requests that Locust counted for a worker",
        UNKNOWN,
        next_step="add `from swarmproof.fleet import extension` to the locustfile of every worker",
        names_subjects=True,
    ),
    # The load generator.
    LOST_WORKER: Rule(
        TEST,
        "A worker died or was cut off, and did not return",
        UNKNOWN,
        next_step="check the worker's log, memory and network, and run again",
    ),
    RETURNED_WORKER: Rule(TEST, "A worker was cut off from the master, and returned with its records", NOTED),
    GENERATOR_TROUBLE: Rule(
        TEST,
        "The generator fell behind, ran out of a resource, or could not run some users",
        UNKNOWN,
        next_step="add workers or users, or lower the rate",
    ),
    SURPLUS_ARRIVALS: Rule(TEST, "The workers sent more requests than `--rate` asked for", NOTED),
}
#: For a kind that this release does not know, such as that of a plugin.
DEFAULT_RULE: Final = Rule(TEST, "Any other kind", UNKNOWN)


class Tolerance(NamedTuple):
    """One entry of `tolerate`, such as `restarts{worker}`. Without a subject it applies to all."""

    name: str
    subject: str | None

    def __str__(self) -> str:
        return self.name if self.subject is None else f"{self.name}{{{self.subject}}}"


def tolerance_names() -> list[str]:
    """Return the names that `tolerate` accepts."""
    return sorted({name for rule in RULES.values() for name in rule.tolerances})


def parse_tolerance(text: str) -> Tolerance:
    """Parse `NAME` or `NAME{SUBJECT}`. Errors: ValueError."""
    (name, subject), names = split_tolerance(text), tolerance_names()
    if name not in names:
        hint = "".join(f"did you mean {one!r}? " for one in difflib.get_close_matches(text.partition("{")[0], names, 1))
        raise ValueError(
            f"{text!r} is not a tolerance; {hint}write NAME or NAME{{SUBJECT}} with one of: {', '.join(names)}"
        )
    return Tolerance(name, subject)
