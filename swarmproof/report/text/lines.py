"""Summary lines shared by plans, plain Locust and `swarmproof check`. Each is a terminal style and a text."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from swarmproof.judge.outages.recovery import recovery_lines
from swarmproof.records.measurements.violations import INFORMATIONAL
from swarmproof.report.failures import Failure, failure_lines
from swarmproof.report.numbers import count
from swarmproof.report.result import Result
from swarmproof.report.stored_verdict import Counterexample, StoredCheck, StoredVerdict
from swarmproof.report.topics.generator import generator_lines
from swarmproof.report.topics.races import finding_lines, races_of
from swarmproof.report.wording import client_and_node, operation_line, operation_times

Line = tuple[str, str]

#: Before the text of every line that is not of the table; a longer label has two spaces after it.
LABEL: Final = 8

STYLE_OF_VERDICT: Final = {
    "valid": "bold green",
    "invalid": "bold red",
    "unknown": "bold yellow",
    "missed": "bold yellow",
}

_THRESHOLD: Final = {"valid": "passed", "missed": "MISSED", "unknown": "UNKNOWN"}

#: What reading figures may raise that somebody else wrote.
_UNREADABLE: Final = (ValueError, TypeError, KeyError, AttributeError, OverflowError)


def labelled(label: str, text: str) -> str:
    return f"{label:<{LABEL}}{text}" if len(label) < LABEL else f"{label}  {text}"


def failed_lines(failures: Sequence[Failure]) -> list[Line]:
    return [("yellow", labelled("failed", text)) for text in failure_lines(failures)]


def load_lines(load: dict[str, Any]) -> list[Line]:
    """Of run.json's `load`: whether the generator can be believed."""
    return [("", labelled("load", text)) for text in generator_texts(load)]


def generator_texts(load: dict[str, Any]) -> list[str]:
    """`generator_lines` of a file that may hold anything."""
    try:
        return generator_lines(load)
    except _UNREADABLE:
        return ["the load generator's statistics cannot be read"]


def outage_lines(recovery: Any) -> list[Line]:
    """Of run.json's `recovery`: what the faults cost the clients, beside what each fault's own line says."""
    try:
        return [("", labelled("outages", text)) for text in recovery_lines(recovery or {})]
    except _UNREADABLE:
        return []


def reply_lines(violations: Mapping[tuple[str, str], int]) -> list[Line]:
    """Replies that were not what was asked for, by kind and operation."""
    return [
        ("", labelled("reply", f"{kind}: {count(number)} × in {operation} (not a violation)"))
        if kind in INFORMATIONAL
        else ("red", labelled("reply", f"{kind}: {count(number)} × in {operation}"))
        for (kind, operation), number in sorted(violations.items())
    ]


def threshold_lines(check: StoredCheck) -> list[Line]:
    return [(style, labelled("threshold", text)) for style, text in threshold_texts(check)]


def threshold_texts(check: StoredCheck) -> list[Line]:
    """One for each limit of a thresholds check (as verdict.json has it), and why the run was ended if it was."""
    evidence = check.limits
    found = [
        ("" if result.holds else STYLE_OF_VERDICT["missed"], f"{_THRESHOLD[result.verdict]}  {result.text}")
        for result in evidence.with_default
    ]
    if aborted := evidence.aborted:
        found.append((STYLE_OF_VERDICT["missed"], f"the run was aborted because {aborted}"))
    return found


def result_lines(result: Result, clients: str = "") -> list[Line]:
    """For `--details`: the totals, and all that the summary only counts."""
    return [
        *([("", labelled("reasons", result.reason))] if result.reason else []),
        *([("", labelled("requests", clients))] if clients else []),
        ("", labelled("losses", result.lost)),
        *[("yellow", labelled("observed", text)) for text in result.observed],
        *[("yellow", labelled("left behind", text)) for text in result.left_behind],
        *[("yellow", labelled("not checked", text)) for text in result.not_checked],
        *([("yellow", labelled("exit", result.exit_note))] if result.exit_note else []),
    ]


def check_lines(verdict: StoredVerdict, *, label: bool = True) -> list[Line]:
    """One for each check of verdict.json; those that have nothing to do with the run share the last.

    `label`: with room before them, as below a verdict's line.
    """
    room = " " * LABEL if label else ""
    lines: list[Line] = []
    apart = []
    checks = verdict.checks
    width = 13 if any(check.verdict == "not claimed" for check in checks) else 9
    name_width = min(60, max([15, *(len(check.name) for check in checks)]))
    for check in checks:
        name, answer = check.name, check.verdict
        if answer == "not applicable":
            apart.append(name)
            continue
        style = STYLE_OF_VERDICT.get(answer, "") if answer != "valid" else ""
        lines.append((style, f"{room}{name:<{name_width}} {answer:<{width}}{check.reason}"))
    if apart:
        lines.append(("dim", f"{room}not applicable: {', '.join(apart)}"))
    return lines


def explanation_lines(verdict: StoredVerdict) -> list[Line]:
    """Of verdict.json: what happened in the store's own words, and the page that says how to prevent it."""
    lines: list[Line] = []
    for check in verdict.checks:
        if (explanation := check.explanation).sentence:
            page = f" See {explanation.page}" if explanation.page else ""
            lines.append(("bold red", labelled("detail", f"{explanation.sentence}{page}")))
    return lines


def race_lines(verdict: StoredVerdict) -> list[Line]:
    """Each race that failed, in a form that can be pasted into a bug report."""
    return [
        ("", labelled("", text)) if place else ("bold red", labelled("race", text))
        for race in races_of(verdict)
        for place, text in enumerate(finding_lines(race))
    ]


def because_lines(example: Counterexample) -> list[Line]:
    """A counterexample: its sentence, and the operations that prove it."""
    if not example.sentence:
        return []
    lines = [("bold red", labelled("because", sentence)) for sentence in (example.sentence, *example.others)]
    fault = example.fault
    rows = example.operations
    width = max((len(operation_line(operation)) for operation in rows), default=0)
    for operation in rows:
        relative = f"  (from the fault {operation_times(operation, after_fault=True)})" if fault else ""
        times = operation_times(operation, after_fault=False)
        text = f"{operation_line(operation):<{width}}  {client_and_node(operation)}  {times}{relative}"
        lines.append(("", labelled("", text)))
    if fault:
        label = "fault between them" if fault.is_crash_between else "nearest fault"
        nearest = f"{label}: {fault.kind} {fault.chosen} at {fault.at_s:.3f} s"
        lines.append(("", labelled("", nearest)))
    return lines
