"""The races of resources in the reports, from the evidence of their checks in verdict.json."""

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from swarmproof.report.json_values import mapping, objects, texts
from swarmproof.report.numbers import count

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


def race_of(check: Mapping[str, Any]) -> Race | None:
    """Return None for any other check."""
    evidence = mapping(check.get("evidence"))
    if "race" not in evidence:
        return None
    verdict, example = str(check.get("verdict")), tuple[str, ...]()
    if (requests := texts(evidence.get("requests"))) and not evidence.get("incomplete_records"):
        labels = ["at once:", *[""] * (len(requests) - 1), "then:"]
        lines = zip(labels, [*requests, evidence.get("result")], strict=True)
        example = tuple(f"{label:<9}{line}" for label, line in lines)
    numbers = (evidence.get(name) for name in ("pairs", "violations", "errors"))
    return Race(
        f"{evidence.get('resource')} {evidence['race']}",
        "waived" if example and verdict == "valid" else verdict,
        str(check.get("reason")),
        tuple(count(one) if isinstance(one, int) else "unknown" for one in numbers),
        example,
        str(evidence.get("waiver", "")) if verdict == "invalid" else "",
    )


def races_of(verdict: Mapping[str, Any]) -> list[Race]:
    return [race for check in objects(verdict.get("checks")) if (race := race_of(check))]


def finding_lines(race: Race) -> list[str]:
    """The reason, the requests and the waiver of a race that failed; nothing for any other."""
    return [race.reason, *race.example, f"waiver:  {race.waiver}"] if race.waiver else []
