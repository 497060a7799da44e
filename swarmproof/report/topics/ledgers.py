"""Ledgers in the reports, from the evidence of their checks in verdict.json."""

from collections.abc import Mapping
from typing import Any, Final

from swarmproof.core.listing import and_more
from swarmproof.records.histories.ledgers import LEDGER
from swarmproof.report.json_values import is_number, mapping, objects, texts
from swarmproof.report.numbers import count

_KINDS: Final = {"lost": "lost", "duplicated": "duplicated", "refused_present": "refused but present"}
#: What only a ledger with values or deletions has, with the label of its count and of one example.
_EDIT_KINDS: Final = {
    "lost_edits": ("lost edits", "lost edit"),
    "came_back": ("came back", "came back"),
    "wrong_contents": ("wrong contents", "wrong contents"),
    "refused_edits": ("refused edits present", "refused edit"),
    "stale_reads": ("stale reads", "stale read"),
}
_EDITS: Final = {
    "changes": "edits",
    "deletions": "deletions",
    "indeterminate_edits": "indeterminate",
    "reads_of_users": "reads",
}
_EDIT_LABELS: Final = {kind: labels[0] for kind, labels in _EDIT_KINDS.items()}
EDIT_COLUMNS: Final = ("ledger", *_EDITS.values(), *_EDIT_LABELS.values())
_OBSERVED: Final = {"vanished": "missing from some reads", "orphans": "without a write to follow"}
_COUNTS: Final = ("acknowledged", "indeterminate", "refused", "retries", "found", *_KINDS)
_FOUND: Final = {
    "acknowledged": "acknowledged_found",
    "indeterminate": "indeterminate_found",
    "refused": "refused_present",
}
_AT_RISK: Final = ("acknowledged_before", "in_flight", "sent_during")

LEDGER_COLUMNS: Final = ("ledger", *(_KINDS.get(name, name) for name in _COUNTS))


def ledgers_of(verdict: Mapping[str, Any]) -> dict[str, dict[str, Any]]:
    """By name, each ledger's evidence with the verdict and reason of its check."""
    return {
        str(evidence[LEDGER]): {**evidence, "verdict": check.get("verdict"), "reason": check.get("reason")}
        for check in objects(verdict.get("checks"))
        if LEDGER in (evidence := mapping(check.get("evidence")))
    }


def ledger_rows(verdict: Mapping[str, Any]) -> list[list[str]]:
    return [
        [_title(name, ledger), *(_count(ledger.get(column)) for column in _COUNTS)]
        for name, ledger in ledgers_of(verdict).items()
    ]


def edit_rows(verdict: Mapping[str, Any]) -> list[list[str]]:
    return [
        [_title(name, ledger), *(_count(ledger.get(column)) for column in (*_EDITS, *_EDIT_KINDS))]
        for name, ledger in ledgers_of(verdict).items()
        if "changes" in ledger
    ]


def ledger_lines(verdict: Mapping[str, Any]) -> list[str]:
    """The counts of each ledger."""
    lines = []
    for name, ledger in ledgers_of(verdict).items():
        parts = [_outcomes(ledger)]
        read = [f"{_count(ledger[one])} {one}" for one in ("lost", "duplicated") if is_number(ledger.get(one))]
        read += [f"{_count(ledger[one])} {label}" for one, label in _OBSERVED.items() if ledger.get(one)]
        parts.append(", ".join(read) or "not verified")
        if risks := objects(ledger.get("at_risk")):
            in_flight = sum(risk[one] for risk in risks for one in _AT_RISK[1:] if is_number(risk.get(one)))
            parts.append(f"in flight during faults: {_count(in_flight)}, retries: {_count(ledger.get('retries'))}")
        lines.append(f"{_title(name, ledger)}: {'; '.join(parts)}")
        if any(ledger.get(one) for one in (*_EDITS, *_EDIT_KINDS)):
            done = ", ".join(f"{label}: {_count(ledger[one])}" for one, label in _EDITS.items() if ledger.get(one))
            found = ", ".join(
                f"{label}: {_count(ledger[one])}" for one, label in _EDIT_LABELS.items() if ledger.get(one)
            )
            lines.append(f"{name}: {'; '.join(filter(None, [done, found]))}")
        lines += [f"{name}: {note}" for note in _indeterminate_note(ledger)]
    return lines


def _outcomes(ledger: Mapping[str, Any]) -> str:
    """Such as `64 acknowledged (61 found), 38 indeterminate (2 found), 0 refused`."""
    labels = {"acknowledged": "required"} if ledger.get("follows") else {outcome: outcome for outcome in _FOUND}
    parts = []
    for outcome, label in labels.items():
        total, found = ledger.get(outcome), ledger.get(_FOUND[outcome])
        parts.append(f"{_count(total)} {label}" + (f" ({_count(found)} found)" if total and is_number(found) else ""))
    return ", ".join(parts)


def _indeterminate_note(ledger: Mapping[str, Any]) -> list[str]:
    """Relates them to the table of requests, in which a 5xx is "failed" and an interrupted request may be absent."""
    total, stopped = ledger.get("indeterminate"), ledger.get("stopped")
    if ledger.get("follows") or not (total and isinstance(total, int) and isinstance(stopped, int)):
        return []
    causes = {"failed or unconfirmed": total - stopped, "in flight when the users stopped": stopped}
    listed = ", ".join(f"{count(number)} {cause}" for cause, number in causes.items() if number)
    return [f"indeterminate writes may have been applied: {listed}"]


def undeleted_objects(verdict: Mapping[str, Any]) -> list[str]:
    """For each resource, the objects that the run created and failed to delete."""
    lines = []
    for name, ledger in ledgers_of(verdict).items():
        total, paths = ledger.get("left_behind"), texts(ledger.get("left_behind_paths"))
        if total and isinstance(total, int):
            more = and_more(total - len(paths), before=" ", number=count)
            what = f"{count(total)} object{'s' * (total > 1)}"
            lines.append(f"{name}: {what} could not be deleted: {', '.join(paths)}{more}")
    return lines


def follower_losses(verdict: Mapping[str, Any]) -> list[str]:
    """For the `lost` line, whose total has only acknowledged writes."""
    return [
        f"{name}: not verified"
        if ledger.get("lost") is None
        else f"{name}: {_count(ledger['lost'])} of {_count(ledger.get('acknowledged'))} missing"
        for name, ledger in ledgers_of(verdict).items()
        if ledger.get("follows")
    ]


def compared_ledgers(a: Mapping[str, Any], b: Mapping[str, Any]) -> list[list[str]]:
    sides = ledgers_of(a), ledgers_of(b)
    return [
        [
            f"{name} {_EDIT_LABELS.get(column, column)}",
            *(_count(side[name].get(column)) if name in side else "–" for side in sides),
        ]
        for name in sides[0] | sides[1]
        for column in ("acknowledged", "lost", "duplicated", *_EDIT_KINDS)
        if column not in _EDIT_KINDS or any(side.get(name, {}).get(column) for side in sides)
    ]


def ledger_section(verdict: Mapping[str, Any]) -> dict[str, Any]:
    """The tables of ledgers.html."""
    ledgers = ledgers_of(verdict).items()
    return {
        "columns": LEDGER_COLUMNS,
        "rows": ledger_rows(verdict),
        "edit_columns": EDIT_COLUMNS,
        "edit_rows": edit_rows(verdict),
        "notes": [
            "; ".join([f"{name}: {_outcomes(ledger)}", *_indeterminate_note(ledger)]) for name, ledger in ledgers
        ],
        "has_followers": any(ledger.get("follows") for _, ledger in ledgers),
        "at_risk": [
            [f"{name}: {risk.get('fault')} at {risk.get('at_s')} s", *(_count(risk.get(one)) for one in _AT_RISK)]
            for name, ledger in ledgers
            for risk in objects(ledger.get("at_risk"))
        ],
        "examples": [_example(name, one) for name, ledger in ledgers for one in objects(ledger.get("examples"))],
    }


def ledger_marks(verdict: Mapping[str, Any]) -> list[dict[str, Any]]:
    """One row of the timeline for each ledger and kind of violation."""
    return [
        {"name": f"{name}: {label}", "kind": kind, "marks": marks}
        for name, ledger in ledgers_of(verdict).items()
        for kind, label in (_KINDS | _EDIT_LABELS).items()
        if (marks := [mark for mark in objects(ledger.get("marks")) if mark.get("kind") == kind])
    ]


def _example(name: str, example: Mapping[str, Any]) -> list[str]:
    get = example.get
    finding = f"{get('copies')} copies" if get("kind") == "duplicated" else _KINDS.get(str(get("kind")))
    if labels := _EDIT_KINDS.get(str(get("kind"))):
        finding = f"{labels[1]}: {get('sentence')}"
    return [
        f"{name}: {finding}",
        f"{get('ref')}" + ("" if get("id") is None else f" (id {get('id')})"),
        f"{get('sent_s')} s" + (f", {get('fault')}" if get("fault") else ""),
        f"{get('outcome')}" + ("" if get("attempts") == 1 else f" after {get('attempts')} attempts"),
        str(get("request") or ""),
    ]


def _title(name: str, ledger: Mapping[str, Any]) -> str:
    return f"{name} (follows {ledger['follows']})" if ledger.get("follows") else name


def _count(value: object) -> str:
    return count(value) if isinstance(value, int) else "unknown"
