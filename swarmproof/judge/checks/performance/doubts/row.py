"""The columns of the table of doubts."""

from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass, field
from enum import Enum, Flag, auto

from swarmproof.core.message import Message
from swarmproof.judge.checks.performance.doubts.readings import Outcome, Reading


class Caller(Enum):
    """Who evaluates a limit."""

    #: The result of a run.
    FINAL = auto()
    ABORT = auto()
    #: The live page.
    LIVE = auto()
    CAPACITY = auto()
    COMPARE = auto()


class Cause(Flag):
    """What a doubt is about. A caller that reacts to some in its own way asks about those separately."""

    #: It is open which samples belong to the limit.
    SAMPLES = auto()
    #: The name stands for more than it says.
    NAME = auto()
    #: The load generator or its machine has delayed the requests.
    GENERATOR = auto()
    #: Requests ended on another page.
    REDIRECTS = auto()
    #: Waits had not ended.
    WAITS = auto()
    #: Calls or values left no sample, or only that of a failure.
    UNRECORDED = auto()
    #: The server got less than the planned length or rate of a stage, or of the run.
    STAGE = auto()
    #: The script had nothing to send, or no time to send it.
    LOAD = auto()
    #: The records do not show when, or whether, an outage ended.
    OUTAGES = auto()
    #: The samples of a service's memory, or the scrapes of a query, do not cover the period.
    SERVER_FIGURES = auto()
    #: The compared runs are not alike enough.
    RUNS = auto()


@dataclass(frozen=True)
class Doubt[R: Reading]:
    """One row."""

    name: str
    cause: Cause
    #: The outcomes that it turns into UNKNOWN. With UNKNOWN among them, it is also said after an earlier doubt.
    overturns: Outcome
    #: The reading that it needs, and the function that returns why it applies to one, or nothing.
    needs: type[R]
    find: Callable[[R], Message | str | None]
    #: Its line in the manual, which says when it applies. Links are relative to docs/reference/.
    summary: str
    _: KW_ONLY
    #: The callers that do not use it, each with the reason.
    omitted: Mapping[Caller, str] = field(default_factory=dict)
    #: Whether the figure means nothing then, and is not reported.
    voids_figure: bool = False

    @property
    def callers(self) -> list[Caller]:
        return [caller for caller in Caller if caller not in self.omitted]
