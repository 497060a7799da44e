"""Reads the decision from a verdict.json of any release."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from swarmproof.judge import old_verdicts
from swarmproof.judge.answers import Decision, decide, harness_error
from swarmproof.judge.questions import INVALID, UNKNOWN, VALID, Finding


def decision_of(verdict: Mapping[str, Any], problems: Sequence[str] = ()) -> Decision | None:
    """`verdict` may be empty or damaged, and `problems` are harness errors that it may lack. None if not judged."""
    listed = verdict.get("harness_problems")
    stored = list(map(str, listed)) if isinstance(listed, list) else []
    findings = list(map(harness_error, stored))
    if verdict.get("verdict") in (VALID, INVALID, UNKNOWN):
        findings += old_verdicts.findings_in(verdict)
        with suppress(KeyError, TypeError, ValueError, OverflowError):
            # The keys that every release reads count, should an edited file contradict itself.
            typed, released = decide(map(Finding.from_json, verdict["findings"])), decide(findings)
            if (typed.verdict, typed.exit_code) == (released.verdict, released.exit_code):
                findings = list(typed.findings)
    findings += [harness_error(problem) for problem in problems if problem not in stored]
    return decide(findings) if findings else None
