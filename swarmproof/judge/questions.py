"""The five questions that a run answers, and the effects that a finding can have."""

from enum import StrEnum
from typing import Final

VALID = "valid"
INVALID = "invalid"
UNKNOWN = "unknown"
NOT_APPLICABLE = "not applicable"
#: Only the thresholds check says this: correct, but outside a limit of the plan.
MISSED = "missed"
#: Broken or undecided, but more than the plan claims.
NOT_CLAIMED = "not claimed"
HARNESS_ERROR: Final = "harness error"
#: Leaves the verdict alone, and is printed beside it.
NOTED: Final = "noted"
EXPLAINED: Final = "explained"

#: The effects of findings, the worst first. A proven violation outranks a harness error.
FAILING: Final = (INVALID, HARNESS_ERROR, UNKNOWN, MISSED)
EFFECTS: Final = (*FAILING, NOTED, VALID)


class Question(StrEnum):
    """Were the replies right, was the data kept, did it recover, were the limits met, did the test go as planned?"""

    REPLIES = "replies"
    DATA = "data"
    RECOVERY = "recovery"
    LIMITS = "limits"
    TEST = "test"


REPLIES, DATA, RECOVERY, LIMITS, TEST = Question
