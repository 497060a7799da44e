"""Derives findings from a verdict.json of a release up to 0.2.0, which has only checks and their sentences."""

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.finding import Finding
from swarmproof.judge.imported_checks import assessment_of
from swarmproof.judge.kinds import INVARIANT, RACE
from swarmproof.judge.observations.rulings import Ruling
from swarmproof.judge.questions import INVALID, MISSED, REPLIES, TEST, UNKNOWN, VALID
from swarmproof.judge.verdict import Check, Examined
from swarmproof.records.histories.ledgers import LEDGER
from swarmproof.records.run.observations import DAMAGED_RECORDS

_UNREADABLE: Final = (KeyError, TypeError, ValueError, OverflowError)
_SETTING: Final = re.compile(r"`([^`]+)` (?:prevents|is best effort)")
_RULED_OUT: Final = {VALID: (INVALID, UNKNOWN), UNKNOWN: (INVALID,), INVALID: ()}


def findings_in(verdict: Mapping[str, Any]) -> list[Finding]:
    """Return findings that lead to the stored verdict, which is valid, invalid or unknown. The rest may be damaged."""
    word, observations = verdict["verdict"], _objects(verdict.get("observations"))
    checks = [_assessment(stored, observations) for stored in _objects(verdict.get("checks"))]
    found = [finding for check in checks for finding in check.all_findings() if finding.effect not in _RULED_OUT[word]]
    if all(finding.effect != word for finding in found):
        found.append(Finding(TEST if word == UNKNOWN else REPLIES, "", "", word, str(verdict.get("summary") or "")))
    return found


def _assessment(stored: Mapping[str, Any], observations: list[dict[str, Any]]) -> Assessment:
    name, word, reason = (str(stored.get(key, "")) for key in ("name", "verdict", "reason"))
    if word == VALID:  # in a failure, what follows a semicolon may be the advice
        reason = reason.partition("; ")[0]
    evidence = stored["evidence"] if isinstance(stored.get("evidence"), dict) else {}
    # The first release did not count what a check examined, and passed none without data.
    check = Check(name, word if word in (*_RULED_OUT, MISSED) else "", reason, evidence, examined=Examined(1))
    check.family = next((family for family in (LEDGER, INVARIANT, RACE) if name.startswith(f"{family} ")), "")
    with suppress(*_UNREADABLE):
        check.rulings = tuple(Ruling.from_json(values) for values in observations if values.get("check") == name)
    with suppress(*_UNREADABLE):
        check.examined = None if check.rulings else check.examined
        check.examined = Examined(int(stored["examined"]["operations"]))
    with suppress(*_UNREADABLE):
        if setting := _SETTING.search(stored["explanation"]["sentence"]):
            check.next_step = f"try {setting[1]}"
    is_intact = evidence.get("lost_writes") == evidence.get("duplicated_writes") == 0
    if word == INVALID and is_intact and not check.family:  # such as a stale read of a counter
        check.question = REPLIES
    assessment = assessment_of(check)
    if word == UNKNOWN and evidence.get("incomplete_records"):
        assessment.findings = [Finding(assessment.question, DAMAGED_RECORDS, "", UNKNOWN, reason)]
    return assessment


def _objects(value: object) -> list[dict[str, Any]]:
    return [item for item in value if isinstance(item, dict)] if isinstance(value, list) else []
