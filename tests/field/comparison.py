"""Compares the result of a run with the truth."""

import re
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from tests.field.truth import ACKNOWLEDGED, LOST, UNPROVABLE

HEALTHY, KILLED, LOSS = "healthy", "killed", "loss"


@dataclass
class Truth:
    #: By ledger.
    counts: Mapping[str, Counter[str]]
    #: The users' requests that got a successful reply, and those in the application's log if it has all of them.
    succeeded: int
    logged: int | None
    starts: int
    #: As in `Api`.
    defects: Mapping[str, str] = field(default_factory=dict)
    #: Reads that found nothing. After a loss, that is the right reply, and a generated test counts it as a success.
    absences: int = 0


@dataclass
class Result:
    """A row of the table. Each count is "reported/true"."""

    verdict: str = "-"
    requests: str = "-"
    acknowledged: str = "-"
    lost: str = "-"
    mismatches: list[str] = field(default_factory=list)

    def expect(self, what: str, reported: object, *true: object) -> None:
        if reported not in true:
            self.mismatches.append(f"{what}: {reported}, expected {' or '.join(map(str, true))}")


def compare(condition: str, exit_code: int, verdict: dict[str, Any], totals: dict[str, Any], truth: Truth) -> Result:
    """`verdict` is verdict.json, and `totals` the last line of progress.jsonl."""
    succeeded = totals["count"] - totals["failed"] - totals["unknown"]
    result = Result(verdict["verdict"].upper(), f"{succeeded}/{truth.succeeded}")

    def received(sent: int, absences: int = 0) -> range:  # a user who is stopped does not read its last reply
        return range(sent - totals["cancelled"], sent + (absences if condition == LOSS else 0) + 1)

    result.expect("starts of the application", truth.starts, 1 if condition == HEALTHY else 2)
    result.expect("successful requests", succeeded, *received(truth.succeeded, truth.absences))
    if truth.logged is not None:
        result.expect("requests, by the application's log", succeeded, *received(truth.logged))

    checks = {check["name"]: check for check in verdict["checks"]}
    reported: Counter[str] = Counter()
    for ledger, counts in truth.counts.items():
        check = checks.get(f"ledger {ledger}", {"verdict": "not checked", "evidence": {}})
        without_loss = truth.defects.get(f"ledger {ledger}", "valid")
        result.expect(ledger, check["verdict"], "invalid" if _sum(counts, LOST) else without_loss)
        for kind in (*ACKNOWLEDGED, *LOST, "duplicated", "wrong_contents"):
            count = check["evidence"].get(kind) or 0
            reported[kind] += count
            if kind == "came_back":  # after a PUT that failed, the run can only list the object as not checked
                count += check["evidence"].get("maybe_restored", 0)
            allowed = received(counts[kind]) if kind in ACKNOWLEDGED else [counts[kind]]
            if kind == "lost" and check["evidence"].get("lost_at_least"):
                allowed = range(counts[kind] - counts[UNPROVABLE], counts[kind] + 1)
            result.expect(f"{ledger}, {kind}", count, *allowed)
        result.mismatches += [f"{ledger}, {kind}: none" for kind in ACKNOWLEDGED if counts.get(kind) == 0]
    true = sum(truth.counts.values(), Counter())
    if truth.counts:
        result.acknowledged, result.lost = (f"{_sum(reported, of)}/{_sum(true, of)}" for of in (ACKNOWLEDGED, LOST))

    has_lost = bool(_sum(true, LOST))
    if condition == LOSS and not has_lost:
        result.mismatches.append("the application lost nothing, so this case tested nothing")
    known = {
        name: word
        for pattern, word in truth.defects.items()
        for name, check in checks.items()
        if check["verdict"] == word and re.fullmatch(pattern, name)
    }
    result.expect("exit code", exit_code, 1 if has_lost or "invalid" in known.values() else 2 if known else 0)
    if not has_lost:  # a known defect must not hide another wrong answer
        for name in sorted(checks.keys() - known.keys()):
            result.expect(f"check {name}", checks[name]["verdict"], "valid", "not applicable")
        result.verdict += " (defect)" if known else ""
    if condition != HEALTHY:
        result.expect("recovery", verdict["answers"]["recovery"]["value"], "yes")
    return result


def _sum(counts: Counter[str], kinds: tuple[str, ...]) -> int:
    return sum(counts[kind] for kind in kinds)
