"""Decides whether a request name recovered. `decide` is the table "Request names" of docs/reference/recovery.md."""

from enum import Enum
from typing import NamedTuple

from swarmproof.judge.outages.decision.facts import Facts, LateFailures


class State(Enum):
    """Whether a request name recovered by the end of a window."""

    WORKS = "works"
    FAILS = "failed or hung after the deadline"
    OPEN = "had not recovered when the period ended"
    UNTRIED = "was not requested again"


class Reason(Enum):
    """Why a name has its state. There is one for each row of the manual's table, in the same order."""

    NOT_REQUESTED = "is not requested again"
    RECOVERED = "works by the deadline"
    NO_LONGER_NEEDED = "fails only while that is to be expected"
    STRAY_FAILURES = "fails only once or twice"
    IN_FLIGHT = "has only one unanswered request"
    SCRIPT = "may be kept down by the script"
    GENERATOR_STALL = "is hidden at the deadline by a stall"
    PLANNED_SILENCE = "has not recovered when its class pauses or ends"
    MAY_BE_IDLE = "is quiet past the deadline"
    LATE = "works again only after the deadline"
    KEEPS_FAILING = "keeps relapsing, or fails more often than before"
    DOWN = "still fails or hangs after the deadline"
    CUT_SHORT = "has not recovered when the load ends before the deadline"
    LINGERING_FAILURES = "has single failures past the deadline"
    CEASED = "is no longer sent"
    DOUBTFUL_END = "fails in its last requests"
    UNCLEAR_FAILURES = "has an outage past the deadline"
    UNPROVEN = "has no successes that show a recovery"


class Decision(NamedTuple):
    state: State
    reason: Reason
    #: False if it was failing or hanging when it was last tried, although it should have worked by then.
    has_ended: bool


def decide(facts: Facts) -> Decision:  # the first row that applies decides
    """Return whether a name recovered, and why."""
    if not facts.has_trouble and not facts.was_requested:
        return Decision(State.UNTRIED, Reason.NOT_REQUESTED, has_ended=True)
    if not facts.has_trouble:
        return Decision(State.WORKS, Reason.RECOVERED, has_ended=True)
    is_convicted = facts.has_proven_miss and not facts.script_cause
    if excuse := _excuse(facts, is_convicted=is_convicted):
        return Decision(State.UNTRIED, excuse, has_ended=True)
    # Where another cause hides only the deadline, later failures still count.
    if is_convicted:
        return Decision(State.FAILS, _other_cause(facts) or _kind_of_miss(facts), facts.has_ended)
    return Decision(State.OPEN, _other_cause(facts) or _lack_of_evidence(facts), facts.has_ended)


def _excuse(facts: Facts, *, is_convicted: bool) -> Reason | None:
    """Return why its trouble says nothing about a recovery. After a spike, the stages cannot wait for more."""
    if facts.is_excused and not facts.failed_lingering:
        return Reason.NO_LONGER_NEEDED
    if facts.has_stray_failures and not (is_convicted and facts.has_late_wait):
        return Reason.STRAY_FAILURES
    if facts.was_in_flight and not is_convicted:
        return Reason.IN_FLIGHT
    return None


def _other_cause(facts: Facts) -> Reason | None:
    """Return what other than the server may be the cause."""
    if facts.script_cause:
        return Reason.SCRIPT
    if facts.has_stall_at_deadline:
        return Reason.GENERATOR_STALL
    if facts.has_planned_silence:
        return Reason.PLANNED_SILENCE
    if facts.may_be_idle:
        return Reason.MAY_BE_IDLE
    return None


def _kind_of_miss(facts: Facts) -> Reason:
    """Return how the server missed the deadline."""
    if facts.has_ended:
        return Reason.LATE
    if facts.doubts:
        return Reason.KEEPS_FAILING
    return Reason.DOWN


def _lack_of_evidence(facts: Facts) -> Reason:
    """Return why the requests show neither a recovery nor the lack of one."""
    if facts.is_cut_short:
        return Reason.CUT_SHORT
    if facts.failed_lingering:
        return Reason.LINGERING_FAILURES
    if facts.has_ceased:
        return Reason.CEASED
    if facts.doubts:
        return Reason.DOUBTFUL_END
    if facts.late_failures is LateFailures.UNCLEAR:
        return Reason.UNCLEAR_FAILURES
    return Reason.UNPROVEN
