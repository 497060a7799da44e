"""Decides whether a request name recovered. `decide` is the table "Request names" of docs/reference/recovery.md."""

from enum import Enum
from typing import NamedTuple

from swarmproof.judge.outages.baseline import BY_CHANCE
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
    is_over = facts.was_seen_to_end and not facts.doubts and not facts.is_between_waves
    has_late_outage = facts.is_late and facts.late_failures is not LateFailures.ORDINARY
    is_deadline_hidden = facts.has_stall_at_deadline or facts.has_planned_silence or facts.may_be_idle
    has_trouble = not is_over or has_late_outage or is_deadline_hidden or facts.failed_lingering > 0
    # A name that should have gone on, such as a push that ceased with the fault, is not excused.
    is_excused = facts.failed_only_when_expected and not facts.has_new_doubt
    has_ended = is_over or is_excused
    is_proven = facts.has_unusual_late_trouble or facts.closing_chance < BY_CHANCE
    is_convicted = is_proven and not facts.script_cause

    # Nothing speaks against the name.
    if not has_trouble and not facts.was_requested:
        return Decision(State.UNTRIED, Reason.NOT_REQUESTED, has_ended=True)
    if not has_trouble:
        return Decision(State.WORKS, Reason.RECOVERED, has_ended=True)

    # Its trouble says nothing about a recovery. After a spike, the stages cannot go on until that is decided.
    if is_excused and not facts.failed_lingering:
        return Decision(State.UNTRIED, Reason.NO_LONGER_NEEDED, has_ended=True)
    if facts.has_stray_failures and not (is_convicted and facts.has_late_wait):
        return Decision(State.UNTRIED, Reason.STRAY_FAILURES, has_ended=True)
    if facts.was_in_flight and not is_convicted:
        return Decision(State.UNTRIED, Reason.IN_FLIGHT, has_ended=True)

    # Something other than the server may be the cause. Where that hides only the deadline, later failures still count.
    if facts.script_cause:
        return Decision(State.OPEN, Reason.SCRIPT, has_ended)
    if_hidden = State.FAILS if is_convicted else State.OPEN
    if facts.has_stall_at_deadline:
        return Decision(if_hidden, Reason.GENERATOR_STALL, has_ended)
    if facts.has_planned_silence:
        return Decision(if_hidden, Reason.PLANNED_SILENCE, has_ended)
    if facts.may_be_idle:
        return Decision(if_hidden, Reason.MAY_BE_IDLE, has_ended)

    # The server missed the deadline.
    if is_convicted and has_ended:
        return Decision(State.FAILS, Reason.LATE, has_ended)
    if is_convicted and facts.doubts:
        return Decision(State.FAILS, Reason.KEEPS_FAILING, has_ended)
    if is_convicted:
        return Decision(State.FAILS, Reason.DOWN, has_ended)

    # The requests show neither a recovery nor the lack of one.
    if facts.is_cut_short:
        return Decision(State.OPEN, Reason.CUT_SHORT, has_ended)
    if facts.failed_lingering:
        return Decision(State.OPEN, Reason.LINGERING_FAILURES, has_ended)
    if facts.has_ceased:
        return Decision(State.OPEN, Reason.CEASED, has_ended)
    if facts.doubts:
        return Decision(State.OPEN, Reason.DOUBTFUL_END, has_ended)
    if facts.late_failures is LateFailures.UNCLEAR:
        return Decision(State.OPEN, Reason.UNCLEAR_FAILURES, has_ended)
    return Decision(State.OPEN, Reason.UNPROVEN, has_ended)
