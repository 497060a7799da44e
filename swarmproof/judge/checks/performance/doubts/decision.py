"""Applies the table of doubts to one limit."""

from typing import Any, Final, NamedTuple

from swarmproof.core.message import Message
from swarmproof.judge.checks.performance.doubts.readings import Outcome, Reading
from swarmproof.judge.checks.performance.doubts.row import Caller, Cause, Doubt
from swarmproof.judge.checks.performance.doubts.table import DOUBTS
from swarmproof.judge.limit_language.limits import Limit, Result

ANY_CAUSE: Final = ~Cause(0)


class Decision(NamedTuple):
    """The outcome of a limit. With a doubt, it is UNKNOWN."""

    outcome: Outcome
    measured: float | None
    #: The first row that applies.
    doubt: Doubt[Any] | None = None
    #: Its message, and those of later rows that are also said of an undecided limit.
    messages: tuple[Message, ...] = ()

    @property
    def why(self) -> Message | None:
        return self.messages[0] if self.messages else None

    def rests_on(self, name: str) -> bool:
        """Whether the row with this name is the first that applies."""
        return self.doubt is not None and self.doubt.name == name

    def applied_to(self, result: Result, limit: Limit) -> Result:
        """Return the result that was read, unless it is in doubt."""
        return Result.unknown(limit, self.why, self.measured) if self.why else result


def decide(reading: Reading, caller: Caller, causes: Cause = ANY_CAUSE) -> Decision:
    """Return the outcome of the reading, unless one of the caller's doubts with these causes overturns it."""
    decision = Decision(reading.outcome, reading.measured)
    for doubt in DOUBTS:
        is_asked = isinstance(reading, doubt.needs) and caller not in doubt.omitted and doubt.cause in causes
        if is_asked and decision.outcome in doubt.overturns and (why := doubt.find(reading)):
            measured = None if doubt.voids_figure else decision.measured
            messages = (*decision.messages, Message(why) if isinstance(why, str) else why)
            decision = Decision(Outcome.UNKNOWN, measured, decision.doubt or doubt, messages)
    return decision
