"""The races of resources in the reports, from the evidence of their checks in verdict.json."""

from typing import Final, NamedTuple

from swarmproof.report.numbers import count
from swarmproof.report.stored_verdict import StoredCheck, StoredVerdict

RACE_COLUMNS: Final = ("race", "result", "overlapping pairs", "violations", "5xx")


class Race(NamedTuple):
    """One race as it is shown."""

    name: str
    #: The verdict of its check, or "waived".
    result: str
    reason: str
    #: For the columns after the result.
    counts: tuple[str, ...]
    #: The lines of a finding, as for a bug report.
    example: tuple[str, ...]
    waiver: str


def race_of(check: StoredCheck) -> Race | None:
    """Return None for any other check."""
    evidence = check.race
    if evidence.race is None:
        return None
    verdict, example = check.verdict, tuple[str, ...]()
    if (requests := evidence.requests) and not evidence.incomplete_records:
        labels = ["at once:", *[""] * (len(requests) - 1), "then:"]
        lines = zip(labels, [*requests, evidence.result], strict=True)
        example = tuple(f"{label:<9}{line}" for label, line in lines)
    numbers = evidence.pairs, evidence.violations, evidence.errors
    return Race(
        f"{evidence.resource} {evidence.race}",
        "waived" if example and verdict == "valid" else verdict,
        check.reason,
        tuple("unknown" if number is None else count(number) for number in numbers),
        example,
        evidence.waiver if verdict == "invalid" else "",
    )


def races_of(verdict: StoredVerdict) -> list[Race]:
    return [race for check in verdict.checks if (race := race_of(check))]


def finding_lines(race: Race) -> list[str]:
    """The reason, the requests and the waiver of a race that failed; nothing for any other."""
    return [race.reason, *race.example, f"waiver:  {race.waiver}"] if race.waiver else []
