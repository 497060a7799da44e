"""The one place that decides whether a limit is in doubt.

The final check, `abort`, the live page, `capacity` and `compare` each measure a limit, and pass what they know (one of
the `readings`) to `decide`. That goes through the rows of `table.DOUBTS`, which also generates the manual's page.

To add a doubt, write a function that says why it applies, and give it a row. All callers then use it, except those
that the row leaves out with a reason.
"""

from swarmproof.judge.checks.performance.doubts.decision import Decision, decide
from swarmproof.judge.checks.performance.doubts.readings import (
    OfAnswer,
    OfClasses,
    OfComparedLimit,
    OfComparedName,
    OfLimit,
    OfLoad,
    OfMemory,
    OfNames,
    OfRecovery,
    OfResends,
    OfSamples,
    OfSeries,
    OfTwoFigures,
    OfTwoRuns,
    Outcome,
    RunSoFar,
)
from swarmproof.judge.checks.performance.doubts.row import Caller, Cause

__all__ = [
    "Caller",
    "Cause",
    "Decision",
    "OfAnswer",
    "OfClasses",
    "OfComparedLimit",
    "OfComparedName",
    "OfLimit",
    "OfLoad",
    "OfMemory",
    "OfNames",
    "OfRecovery",
    "OfResends",
    "OfSamples",
    "OfSeries",
    "OfTwoFigures",
    "OfTwoRuns",
    "Outcome",
    "RunSoFar",
    "decide",
]
