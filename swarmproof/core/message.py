"""What went wrong and what to do about it, for code that cannot yet say what that means for the verdict."""

import math
from dataclasses import dataclass
from typing import Final, NoReturn

#: Next steps name this command where the records show no cause. `report.advice.next_steps` adds its arguments.
TRY: Final = "`swarmproof try`"
SEE_REQUESTS: Final = f"run {TRY} to see each request with its reply or error"
SEE_READS: Final = f"run {TRY} to see what the readers and invariants get"
LOWER_LOAD: Final = "lower the load with a rate (--rate or Load) or fewer users, or raise the server's limits"
#: For failures that may need the load or a fault, so that a single user would not repeat them.
SEE_EXAMPLES: Final = "see the examples of the failures in the report"
#: `report.advice.next_steps` replaces these words with a path, if the run has such a log.
SERVER_LOG: Final = "the server's log"
#: `report.causes.slowest` puts one of these requests in its place, if the run has kept one.
LOOK_UP_SLOW: Final = f"look up those requests in {SERVER_LOG}"
GENERATOR_LOG: Final = "the load generator's log"
WORKER_LOG: Final = "the worker's log"
RUN_LOGS: Final = "the run's logs"
#: With three failures expected, the chance of seeing none is below 5%.
_EXPECTED_FAILURES: Final = 3
#: The suggested command should still end within seconds.
_MAX_REPEAT: Final = 100


def try_repeatedly(share: float) -> str:
    """Return `TRY` with enough users to repeat what happened to this share of the requests or writes."""
    if share >= 1:
        return TRY
    users = math.ceil(_EXPECTED_FAILURES / share) if share > 0 else _MAX_REPEAT
    return f"`swarmproof try --repeat {min(users, _MAX_REPEAT)}`"


def see_failures(share: float, *, has_faults: bool) -> str:
    """Return the next step if this share of the requests failed. `try` cannot repeat what a fault caused."""
    return (
        SEE_EXAMPLES
        if has_faults
        else f"{SEE_EXAMPLES}, or run {try_repeatedly(share)} to see what failing requests send"
    )


@dataclass(frozen=True, slots=True)
class Message:
    """A problem with its advice. It is not a string: code that needs one chooses a field, or `text`."""

    sentence: str
    next_step: str = ""
    #: Replaces the usual `text`.
    details: str = ""

    @property
    def text(self) -> str:
        """The whole message, for a log, an exception or a record."""
        return self.details or (f"{self.sentence}; {self.next_step}" if self.next_step else self.sentence)

    @classmethod
    def from_record(cls, text: str, next_step: str) -> Message:
        """Records store the whole `text`, which earlier releases show, and the next step beside it."""
        return cls(text.removesuffix(f"; {next_step}"), next_step)

    def with_prefix(self, prefix: str) -> Message:
        return Message(prefix + self.sentence, self.next_step, self.details and prefix + self.details)

    def __str__(self) -> NoReturn:
        raise TypeError("formatting a Message would lose its next step; use with_prefix(), or choose a field")


class ProblemError(Exception):
    """An error that keeps its advice in a separate field."""

    def __init__(self, message: object = "", *, next_step: str = "") -> None:
        self.problem = Message(str(message), next_step)
        super().__init__(self.problem.text)
