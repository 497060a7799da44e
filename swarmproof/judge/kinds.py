"""The kinds of finding that are no observations, and which findings are symptoms of which.

A finding has the name of its check as its kind, unless the check or a doubt states a more specific one.
A kind that can be UNKNOWN needs a row in docs/reference/unknown.md.
"""

from typing import Final, NamedTuple

from swarmproof.judge.observations import rules
from swarmproof.judge.questions import DATA, HARNESS_ERROR, LIMITS, RECOVERY, REPLIES, TEST, UNKNOWN, Question
from swarmproof.records.histories.ledgers import INDETERMINATE_WRITES, LEDGER, STALLED_LEDGER
from swarmproof.records.histories.resource_notes import UNTRIED_RACE
from swarmproof.records.run import load_kinds as load
from swarmproof.records.run import service_kinds as services
from swarmproof.records.run.invariants import UNTESTED_INVARIANTS
from swarmproof.records.run.observations import DAMAGED_RECORDS

#: The families of the checks whose names the user chooses, besides `LEDGER`.
INVARIANT: Final = "invariant"
RACE: Final = "race"

LOST_WRITES: Final = "lost writes"
DUPLICATES: Final = "duplicates"
RECOVERY_LIMIT: Final = "recovery limit"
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


class Kind(NamedTuple):
    """The question of a kind, and its default next steps. Without one, it cannot have that effect."""

    question: Question
    if_failed: str = ""
    if_unknown: str = ""


_READ_BACK: Final = "see in the server's log why the data could not be read back"
_WRITE_AND_READ: Final = "make sure that writes succeed, and that every node answers the final reads"
_DURABLE: Final = "acknowledge a write only after it is committed, synced and replicated"
_ISOLATE: Final = "raise the isolation level, or set `claims` to what the store promises"
_TRANSACT: Final = "run longer with more users, so that transactions commit and overlap"
_EXAMPLE: Final = "look up the operations of the counterexample (--details) in the server's log"
_SIMPLER: Final = "use more keys or fewer users, and write each value only once"

KINDS: Final[dict[str, Kind]] = {
    "protocol": Kind(
        REPLIES,
        "compare the wrong reply (--details) with its request in the server's log",
        "check `host`, the paths and the login against the errors of the failed requests",
    ),
    "linearizability": Kind(REPLIES, "read from the leader, or set `claims` to what the store promises", _SIMPLER),
    "sequential": Kind(REPLIES, 'read from the leader, or set claims = "no lost writes"', _SIMPLER),
    "values": Kind(REPLIES, _EXAMPLE, "add a task that reads"),
    "isolation": Kind(REPLIES, _ISOLATE, _TRANSACT),
    "bank": Kind(REPLIES, _ISOLATE, _TRANSACT),
    "long fork": Kind(REPLIES, _ISOLATE, _TRANSACT),
    "lock": Kind(REPLIES, _EXAMPLE, "run longer with more users, so that they compete for a lock"),
    "durability": Kind(DATA, _EXAMPLE, _WRITE_AND_READ),
    "queue": Kind(DATA, _EXAMPLE, _WRITE_AND_READ),
    "set": Kind(DATA, _EXAMPLE, _WRITE_AND_READ),
    "counter": Kind(DATA, _EXAMPLE, _WRITE_AND_READ),
    LOST_WRITES: Kind(DATA, _DURABLE),
    DUPLICATES: Kind(DATA, "make retried writes idempotent, as with a unique key", "add a task that reads"),
    LEDGER: Kind(
        DATA,
        "look up the writes that the report lists in the application's log",
        "run without faults until the writes succeed and the reader finds them",
    ),
    RACE: Kind(DATA, "", "look up the missing object in the application's log, and check that the login lasts"),
    INVARIANT: Kind(
        DATA,
        "make the writes that it covers one transaction, with a lock or a constraint",
        "run without faults until the invariant's function passes",
    ),
    UNREAD_DATA: Kind(DATA, "", "get the final reads to work in a run without faults, and see the server's log"),
    SHARED_KEYS: Kind(DATA, "", "give each cluster and workload separate keys that begin with self.keys.prefix"),
    INJECTED_STATUS: Kind(DATA, "", "inject a status that the client does not take for a refusal"),
    "final state": Kind(DATA, "", _READ_BACK),
    "liveness": Kind(RECOVERY, rules.FIND_OUTAGE, rules.RUN_LONGER),
    "election": Kind(
        RECOVERY,
        "see in the server's log why no other node took over, or raise --within",
        "fix what disturbed or ended the test (--details), and run it again",
    ),
    "services": Kind(RECOVERY, rules.READ_LOG, rules.READ_LOG),
    "thresholds": Kind(
        LIMITS,
        "see in the report's timeline when it was missed, then fix that or relax the limit",
        "run longer, and limit only names and figures that the report shows",
    ),
    RECOVERY_LIMIT: Kind(
        LIMITS,
        "shorten the restart, the failover or the clients' timeouts, or relax the limit",
        "add users or shorten their waits, so that the outage is timed more exactly",
    ),
    "targets": Kind(TEST, "", "point `host`, the script's URLs and any proxy at the plan's targets"),
    "faults": Kind(TEST, "", "inject the fault later, on a target that is busy then, or add users"),
    UNREACHED_FILES: Kind(TEST, "", "keep such files in the data folder, or log to standard output"),
    "claim": Kind(TEST, "", "use a Ledger or a workload that checks the claim, or remove `claims`"),
    "user code": Kind(TEST, rules.RULES[load.FAILED_ASSERT].next_step, rules.RULES[load.SCRIPT_EXCEPTION].next_step),
    # Only their observations can fail these four.
    "load": Kind(TEST),
    "generator": Kind(TEST),
    "records": Kind(TEST),
    "observations": Kind(TEST),
    NOTHING_EXAMINED: Kind(TEST, "", "run longer, and make sure that the users' writes and reads succeed"),
    FAILED_CHECKER: Kind(TEST, "", "check what the store's methods return"),
    HARNESS_ERROR: Kind(TEST, "fix this error with the help of the logs in the run's nodes/, and run again"),
}
#: For the check of a plugin.
DEFAULT_KIND: Final = Kind(REPLIES, _EXAMPLE, "see with --details what the check lacks, and run again")

NEVER_WORKED: Final = frozenset({rules.NO_CONNECTION, rules.NO_SUCCESS})
#: Parts of the load that failed.
_FAILED_PARTS: Final = frozenset({rules.FAILED_CLASS, rules.FAILED_NAME, rules.STOPPED_USERS, rules.FEWER_USERS})
#: What stays unknown if nothing answers.
_UNANSWERED: Final = NEVER_WORKED | {UNREAD_DATA, "protocol", "durability", "queue", "set", "counter", DUPLICATES}
_OF_FAILURES: Final = (
    _UNANSWERED
    | _FAILED_PARTS
    | (
        {rules.FAILED_REQUESTS, rules.UNANSWERED_REQUESTS, rules.SILENCE, INDETERMINATE_WRITES, STALLED_LEDGER}
        | {rules.DROPPED_CONNECTION, rules.NOT_HELD}
        | {NOTHING_EXAMINED, UNTRIED_RACE, UNTESTED_INVARIANTS, rules.INCOMPLETE_FINAL_STATE, load.ABORTED_LOAD}
    )
)
_UNPROVEN: Final = frozenset({"liveness", rules.OPEN_OUTAGE, rules.UNPROVEN_RECOVERY})
_OUTAGES: Final = frozenset({rules.LASTING_OUTAGE, rules.NO_RECOVERY, rules.LATE_RECOVERY})
DEATHS: Final = frozenset({services.UNRECOVERED, services.EXIT, services.UNHEALTHY_AT_END, services.FAILED_HEAL})
_OF_OUTAGES: Final = (
    DEATHS | _OUTAGES | _UNPROVEN | _OF_FAILURES | {"thresholds", RECOVERY_LIMIT, services.LATE_SERVICE}
)

#: For a kind that fails a run, the kinds that it brings about. Of two that are equally bad, the earlier is the cause.
SYMPTOMS: Final[dict[str, frozenset[str]]] = {
    rules.UNFINISHED_RUN: _UNANSWERED | {DAMAGED_RECORDS},
    rules.UNRECORDED_WORKER: _UNANSWERED
    | {NOTHING_EXAMINED, "targets", "faults", "thresholds", rules.GENERATOR_TROUBLE},
    rules.UNRUNNABLE_TASK: frozenset({"protocol", NOTHING_EXAMINED, "targets", "faults"}),
    load.CUT_IDS: _OF_FAILURES | _UNPROVEN | {"faults", "thresholds", RECOVERY_LIMIT},
    rules.LOST_WORKER: frozenset({rules.GENERATOR_TROUBLE}),
    services.FAILED_RELAY: _OF_OUTAGES | {load.FAILED_ASSERT, load.SCRIPT_EXCEPTION, "faults"},
    "targets": frozenset({"faults"}),
    "election": _UNPROVEN | {rules.NO_FAILOVER},
    LOST_WRITES: frozenset({"linearizability", "sequential", "isolation", "bank", "long fork", rules.DIVERGED_NODES}),
    DUPLICATES: frozenset({"linearizability", "sequential"}),
    services.BROKEN_VERSION: _OF_OUTAGES | {services.RESTART, services.UNHEALTHY},
    **dict.fromkeys(
        sorted(DEATHS),
        _OF_OUTAGES | {services.RESTART, services.UNHEALTHY, load.SCRIPT_EXCEPTION, "faults"},
    ),
    **dict.fromkeys(sorted(_OUTAGES), _OF_OUTAGES),
    services.LATE_SERVICE: _OF_FAILURES | {services.RESTART, services.UNHEALTHY, RECOVERY_LIMIT},
    **dict.fromkeys(sorted(NEVER_WORKED), _OF_FAILURES | _UNPROVEN | {"faults", "thresholds", RECOVERY_LIMIT}),
    **dict.fromkeys(sorted(_UNPROVEN), _UNPROVEN | {rules.UNANSWERED_REQUESTS, RECOVERY_LIMIT}),
    **dict.fromkeys(
        (load.FAILED_ASSERT, load.SCRIPT_EXCEPTION),
        frozenset({"protocol", load.ABORTED_LOAD, rules.STOPPED_USERS, rules.FEWER_USERS}),
    ),
    **dict.fromkeys((rules.FAILED_CLASS, rules.FAILED_NAME, rules.STOPPED_USERS), frozenset({rules.FAILED_REQUESTS})),
    rules.NOT_HELD: frozenset({"protocol", rules.FAILED_REQUESTS}),
    "protocol": frozenset({load.ABORTED_LOAD, rules.FAILED_REQUESTS, NOTHING_EXAMINED, UNTESTED_INVARIANTS}),
    load.ABORTED_LOAD: frozenset({rules.FAILED_REQUESTS, NOTHING_EXAMINED, UNTESTED_INVARIANTS}),
    services.UNREPLACED_CHILD: frozenset({services.CRASHED_CHILD}),
    STALLED_LEDGER: frozenset({UNTESTED_INVARIANTS}),
    HARNESS_ERROR: frozenset({NOTHING_EXAMINED}),
}


def default_next_step(kind: str, effect: str) -> str:
    """Return what to do about a finding that fails the run and has no advice of its own."""
    if kind in rules.RULES and rules.RULES[kind].next_step:
        return rules.RULES[kind].next_step
    known = KINDS.get(kind, DEFAULT_KIND)
    if effect == UNKNOWN:
        return known.if_unknown or DEFAULT_KIND.if_unknown
    return known.if_failed or DEFAULT_KIND.if_failed
