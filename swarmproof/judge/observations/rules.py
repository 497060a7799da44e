"""What each kind of observation means for the verdict, and the tolerances that a user can state.

The table in docs/reference/verdicts.md is generated from `RULES` by `python -m scripts.reference`.
"""

import difflib
import re
from typing import Final, NamedTuple

from swarmproof.judge.verdict import INVALID, UNKNOWN
from swarmproof.records.histories import ledgers
from swarmproof.records.histories import resource_notes as resources
from swarmproof.records.run import load_kinds as load
from swarmproof.records.run import service_kinds as services
from swarmproof.records.run.invariants import UNTESTED_INVARIANTS, WORKER_ONLY_STATE
from swarmproof.records.run.observations import DAMAGED_RECORDS

#: The effect of an observation that leaves the verdict alone, and is printed beside it.
NOTED: Final = "noted"

FAILED_REQUESTS: Final = "failed requests"
UNANSWERED_REQUESTS: Final = "unanswered requests"
OUTAGE: Final = "outage"
SILENCE: Final = "silence"
OPEN_OUTAGE: Final = "open outage"
LASTING_OUTAGE: Final = "lasting outage"
UNPROVEN_RECOVERY: Final = "unproven recovery"
NO_RECOVERY: Final = "no recovery"
WEAK_THRESHOLD: Final = "weak threshold"
UNUSED_TOLERANCE: Final = "unused tolerance"
DIVERGED_NODES: Final = "diverged nodes"
INCOMPLETE_FINAL_STATE: Final = "incomplete final state"
UNFINISHED_RUN: Final = "unfinished run"
LOST_WORKER: Final = "lost worker"
RETURNED_WORKER: Final = "returned worker"
GENERATOR_TROUBLE: Final = "generator trouble"
SURPLUS_ARRIVALS: Final = "surplus arrivals"

#: The tolerance for load that is meant to exceed the system's capacity.
OVERLOAD: Final = "overload"


class Rule(NamedTuple):
    """How one kind of observation is accounted for."""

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


RULES: Final[dict[str, Rule]] = {
    # Requests.
    FAILED_REQUESTS: Rule(
        "Requests failed, and no `fail_ratio` threshold covers them", NOTED, True, ("failures", OVERLOAD)
    ),
    OUTAGE: Rule("A request name failed, hung or stalled, and then worked again", NOTED, True, ("outages", OVERLOAD)),
    SILENCE: Rule("A busy request name fell silent or was only refused", NOTED, True, ("outages", OVERLOAD)),
    UNANSWERED_REQUESTS: Rule(
        "Requests had waited for 3 s or more when their users were stopped", NOTED, True, ("unrecovered", OVERLOAD)
    ),
    OPEN_OUTAGE: Rule(
        "An outage had not ended when the load did, before its deadline",
        UNKNOWN,
        tolerances=("unrecovered", OVERLOAD),
        is_always_listed=True,
    ),
    LASTING_OUTAGE: Rule(
        "An outage that lasted to the end, or a relapse after a fault, passed its deadline",
        INVALID,
        tolerances=("unrecovered", OVERLOAD),
        is_always_listed=True,
    ),
    UNPROVEN_RECOVERY: Rule(
        "Nothing shows a recovery from a fault", UNKNOWN, tolerances=("unrecovered",), is_always_listed=True
    ),
    NO_RECOVERY: Rule(
        "No success between a fault and its deadline", INVALID, tolerances=("unrecovered",), is_always_listed=True
    ),
    # Thresholds and tolerances.
    WEAK_THRESHOLD: Rule(
        "A threshold passed that this run could not have missed, or only by counting untimed events", NOTED
    ),
    UNUSED_TOLERANCE: Rule("A tolerance names a request or service that the run did not have", NOTED),
    # Services.
    services.RESTART: Rule("A service exited and was restarted", UNKNOWN, True, ("restarts",), is_always_listed=True),
    services.EXIT: Rule("A service exited and stayed down", UNKNOWN, False, ("exits",), is_always_listed=True),
    services.UNHEALTHY: Rule(
        "A service failed its health check for a while", UNKNOWN, True, ("unhealthy", OVERLOAD), is_always_listed=True
    ),
    services.UNHEALTHY_AT_END: Rule(
        "At the end, a service fails its health or readiness check, keeps restarting, or has not rejoined its cluster",
        UNKNOWN,
        tolerances=("unhealthy",),
        is_always_listed=True,
    ),
    services.UNRECOVERED: Rule("One of the four above, not tolerated, outlasted the recovery deadline", INVALID),
    services.CRASHED_CHILD: Rule("A long-lived child process of a service crashed", NOTED, True, ("children",)),
    services.MISSING_CHILD: Rule(
        "A child process from before the load ended without a known crash, and was not replaced",
        NOTED,
        tolerances=("children",),
    ),
    services.UNREPLACED_CHILD: Rule(
        "A child process crashed or was killed by `kill-child`, and was not replaced in time",
        UNKNOWN,
        tolerances=("children",),
        is_always_listed=True,
    ),
    services.PAUSED_CHILD: Rule("A child process was stopped for a second or more", NOTED, True, ("children",)),
    services.FROZEN_CHILD: Rule(
        "A child process was still stopped at the end", UNKNOWN, tolerances=("children",), is_always_listed=True
    ),
    services.CHANGED_WORKLOAD: Rule(
        "Somebody else changed the pod template of a Kubernetes workload; of the faults, only a `command` explains it",
        UNKNOWN,
        True,
        is_always_listed=True,
        causes=("command",),
    ),
    services.REMOVED_POD: Rule(
        "Somebody else deleted or evicted a pod, or scaled to 0; of the faults, only a `command` explains it",
        UNKNOWN,
        True,
        ("restarts",),
        is_always_listed=True,
        causes=("command",),
    ),
    services.SCALED_WORKLOAD: Rule(
        "An autoscaler or somebody else changed its number of replicas", NOTED, is_always_listed=True
    ),
    services.KUBERNETES_WARNING: Rule("Kubernetes recorded a warning event about a workload", NOTED, True),
    services.FAILED_HEAL: Rule("A fault could not be healed as planned", UNKNOWN),
    services.LEADER_CHANGE: Rule("Another node became the leader", NOTED, True, ("elections", OVERLOAD)),
    services.FAILED_HARNESS: Rule(
        "swarmproof's proxy, network, simulated disk, health probe or watch of a cluster failed", UNKNOWN
    ),
    # The locustfile.
    load.FAILED_ASSERT: Rule("An `assert` of the script failed, in any task, greenlet or thread", INVALID, True),
    load.SETUP_NOT_REPEATED: Rule("A user reconnected without repeating the requests of `on_start`", NOTED),
    load.NOT_RECONNECTED: Rule("A script kept using a lost connection for over 3 s", NOTED, True),
    load.DOUBTFUL_ASSERT: Rule("An `assert` failed after one of the two above", UNKNOWN, True),
    load.ACCEPTED_ERRORS: Rule("A `check` accepted JSON-RPC errors under a name that had had no result", NOTED),
    load.UNFINISHED_CHECK: Rule(
        "A thread or greenlet of the script had yet to reach an `assert` when the test ended",
        UNKNOWN,
        tolerances=("unfinished",),
    ),
    load.SCRIPT_EXCEPTION: Rule("The script raised another exception", UNKNOWN, True, ("exceptions",)),
    load.INTERNAL_ERROR: Rule("swarmproof's or Locust's own code raised an exception", UNKNOWN),
    load.CUT_RESPONSE: Rule("A streamed body broke off, which fails its request", NOTED, True, ("failures", OVERLOAD)),
    load.UNFINISHED_BODY: Rule(
        "A body without `stream=True` had begun, but not ended, when its user stopped waiting",
        NOTED,
        True,
        ("unrecovered", OVERLOAD),
    ),
    load.RESENT_REQUEST: Rule("A client repeated a request by itself", NOTED, True, ("resends", OVERLOAD)),
    load.OTHER_PROTOCOL: Rule("A user that asked for HTTP/2 had to use HTTP/1.1", NOTED, False, ("http1",)),
    load.LATE_REPLY: Rule("A reply came after its request had timed out", NOTED, True, ("failures", OVERLOAD)),
    load.EARLY_END: Rule(
        "The load ended before its run time, its shape or its stages did, or a feed ran out",
        NOTED,
        False,
        ("early-end",),
    ),
    load.STATISTICS_RESET: Rule("Locust's statistics were reset, and cover less than the result", NOTED),
    load.BLOCKED_USERS: Rule("Users waited in an unknown client until they were stopped", NOTED, False, (OVERLOAD,)),
    load.UNTIMED_EVENTS: Rule("For half of the load or more, only events without a response time succeeded", NOTED),
    load.SLOW_STOP: Rule("Stopping the users took over 10 s longer than `--stop-timeout`", NOTED),
    # Final reads.
    ledgers.VANISHED_WRITES: Rule(
        "A final read lacked a required write, edit or deletion that an earlier one had shown",
        INVALID,
        tolerances=("stale",),
    ),
    ledgers.DISAGREEING_READS: Rule(
        "A duplicate or an unacknowledged write was in some final reads only", UNKNOWN, tolerances=("stale",)
    ),
    ledgers.STALE_ENTRY_READS: Rule(
        "A read that was passed to `saw` lacked an edit that had been acknowledged", INVALID, tolerances=("stale",)
    ),
    ledgers.STALE_RESPONSES: Rule("The same, in a response that a `Resource` observed", NOTED, tolerances=("stale",)),
    ledgers.UNSEEN_EDITS: Rule(
        "The same, and no such edit ever appeared before its object was deleted", UNKNOWN, tolerances=("stale",)
    ),
    ledgers.LATE_ENTRIES: Rule(
        "Outside the faults, a read lacked a write that was older than `within`, and arrived later",
        INVALID,
        tolerances=("late", "stale", OVERLOAD),
    ),
    ledgers.ORPHAN_ENTRIES: Rule(
        "A ledger has an entry that the ledger it `follows` lacks", INVALID, tolerances=("orphans",)
    ),
    ledgers.REFUSED_ENTRIES: Rule("A refused write exists", INVALID),
    ledgers.UNWRITTEN_ENTRIES: Rule("A list has a ref of this test's series that no write used", UNKNOWN),
    ledgers.ALTERED_ENTRIES: Rule(
        "A list has a value that resembles this test's refs, such as a shortened one", NOTED, tolerances=("altered",)
    ),
    ledgers.UNDECIDED_WRITES: Rule(
        "Only the script can know whether a missing write was acknowledged, or an existing one refused", UNKNOWN
    ),
    ledgers.INDETERMINATE_WRITES: Rule(
        "Writes were indeterminate outside the faults",
        NOTED,
        tolerances=("indeterminate", "failures", "outages", OVERLOAD),
    ),
    ledgers.STALLED_LEDGER: Rule(
        "Most writes of a ledger, or all from some point on, were neither acknowledged, refused nor found",
        UNKNOWN,
        tolerances=("indeterminate", "unrecovered", OVERLOAD),
    ),
    resources.RACE_KINDS[resources.FIELD_RACE]: Rule(
        "In a race, the update of one field undid that of another", INVALID, False, ("field-race",), True
    ),
    resources.RACE_KINDS[resources.DELETE_RACE]: Rule(
        "In a race, an update brought back a deleted object", INVALID, False, ("delete-race",), True
    ),
    resources.RACE_KINDS[resources.ETAG_RACE]: Rule(
        "In a race, two updates with the same `If-Match` both succeeded", INVALID, False, ("etag-race",), True
    ),
    resources.UNCHECKED_PART: Rule(
        "A `Resource` left out a declared field, or some objects", NOTED, tolerances=("unchecked",)
    ),
    resources.UNPROVED_EDITS: Rule(
        "The script made edits or deletions of a kind that had no effect in the proof of a `Resource`",
        UNKNOWN,
        tolerances=("unchecked",),
    ),
    resources.UNTRIED_RACE: Rule("Too few pairs of a race counted", UNKNOWN, False, ("untried-race",), True),
    UNTESTED_INVARIANTS: Rule(
        "An invariant held, but the load may have changed nothing", UNKNOWN, tolerances=("refusals",)
    ),
    WORKER_ONLY_STATE: Rule("An invariant reads a variable that only workers have changed", UNKNOWN),
    DIVERGED_NODES: Rule("The nodes of a store disagree in the final reads, in a way that the claim allows", NOTED),
    INCOMPLETE_FINAL_STATE: Rule("A node was late for the final reads or missed some that the claim can spare", NOTED),
    # Records.
    DAMAGED_RECORDS: Rule("A record file is missing, incomplete, altered or was added after the run", UNKNOWN),
    UNFINISHED_RUN: Rule("The run was killed, or is still in progress", UNKNOWN),
    # The load generator.
    LOST_WORKER: Rule("A worker died or was cut off, and did not return", UNKNOWN),
    RETURNED_WORKER: Rule("A worker was cut off from the master, and returned with its records", NOTED),
    GENERATOR_TROUBLE: Rule("The generator fell behind, ran out of a resource, or could not run some users", UNKNOWN),
    SURPLUS_ARRIVALS: Rule("The workers sent more requests than `--rate` asked for", NOTED),
}
#: For a kind that this release does not know, such as that of a plugin.
DEFAULT_RULE: Final = Rule("Any other kind", UNKNOWN)

_TOLERANCE: Final = re.compile(r"\s*([^{}]*?)\s*(?:\{(.+)\})?\s*", re.DOTALL)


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
    match, names = _TOLERANCE.fullmatch(text), tolerance_names()
    if match is None or match[1] not in names:
        hint = "".join(f"did you mean {one!r}? " for one in difflib.get_close_matches(text.partition("{")[0], names, 1))
        raise ValueError(
            f"{text!r} is not a tolerance; {hint}write NAME or NAME{{SUBJECT}} with one of: {', '.join(names)}"
        )
    return Tolerance(match[1], match[2])
