"""Reads the decision from a verdict.json of any release."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from swarmproof.judge import old_verdicts
from swarmproof.judge.answers import Decision, decide, harness_error
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds.table import kind_of
from swarmproof.judge.questions import INVALID, UNKNOWN, VALID


def decision_of(verdict: Mapping[str, Any], problems: Sequence[str] = ()) -> Decision | None:
    """`verdict` may be empty or damaged, and `problems` are harness errors that it may lack. None if not judged."""
    listed = verdict.get("harness_problems")
    stored = list(map(str, listed)) if isinstance(listed, list) else []
    findings = list(map(harness_error, stored))
    if verdict.get("verdict") in (VALID, INVALID, UNKNOWN):
        findings += old_verdicts.findings_in(verdict)
        with suppress(KeyError, TypeError, ValueError, OverflowError):
            # The keys that every release reads count, should an edited file contradict itself.
            typed, released = decide(map(_stored_cause, verdict["findings"])), decide(findings)
            if (typed.verdict, typed.exit_code) == (released.verdict, released.exit_code):
                findings = list(typed.findings)
    findings += [harness_error(problem) for problem in problems if problem not in stored]
    return decide(findings) if findings else None


def _stored_cause(values: Mapping[str, Any]) -> Finding:
    """`is_diagnosed` is not stored, so it is set to reproduce the stored nesting."""
    cause = Finding.from_json(values)
    takes_diagnosed = kind_of(cause.kind).stops_all_requests
    symptoms = (
        replace(symptom, is_diagnosed=takes_diagnosed or symptom.kind == cause.kind) for symptom in cause.consequences
    )
    return replace(cause, is_diagnosed=True, consequences=tuple(symptoms))
