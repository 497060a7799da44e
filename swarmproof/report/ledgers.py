"""Ledgers in the reports, from the evidence of their checks in verdict.json."""

from collections.abc import Mapping
from typing import Any, Final

from swarmproof.core.listing import and_more
from swarmproof.judge.data.backlogs import FollowerDelay, delay_text
from swarmproof.report.numbers import count
from swarmproof.report.stored_verdict import LedgerEvidence, StoredVerdict, WriteExample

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
VIOLATION_LABELS: Final = _KINDS | _EDIT_LABELS
EDIT_COLUMNS: Final = ("ledger", *_EDITS.values(), *_EDIT_LABELS.values())
_OBSERVED: Final = {
    "vanished": "missing from some reads",
    "orphans": "without a write to follow",
    "pending": "late or lost",
}
_COUNTS: Final = ("acknowledged", "indeterminate", "refused", "retries", "found", *_KINDS)
_FOUND: Final = {
    "acknowledged": "acknowledged_found",
    "indeterminate": "indeterminate_found",
    "refused": "refused_present",
}
_AT_RISK: Final = ("acknowledged_before", "in_flight", "sent_during")

LEDGER_COLUMNS: Final = ("ledger", *(_KINDS.get(name, name) for name in _COUNTS))


def ledgers_of(verdict: StoredVerdict) -> dict[str, dict[str, Any]]:
    """By name, each ledger's evidence with the verdict and reason of its check."""
    return {
        name: {**check.evidence, "verdict": check.verdict, "reason": check.reason}
        for check in verdict.checks
        if (name := check.ledger.ledger) is not None
    }


def ledger_rows(verdict: StoredVerdict) -> list[list[str]]:
    return [
        [_title(name, ledger), *(_count(getattr(ledger, column)) for column in _COUNTS)]
        for name, ledger in verdict.ledgers.items()
    ]


def edit_rows(verdict: StoredVerdict) -> list[list[str]]:
    return [
        [_title(name, ledger), *(_count(getattr(ledger, column)) for column in (*_EDITS, *_EDIT_KINDS))]
        for name, ledger in verdict.ledgers.items()
        if ledger.changes is not None
    ]


def ledger_lines(verdict: StoredVerdict) -> list[str]:
    """The counts of each ledger."""
    lines = []
    for name, ledger in verdict.ledgers.items():
        parts = [_outcomes(ledger)]
        read = [f"{count(n)} {kind}" for kind in ("lost", "duplicated") if (n := getattr(ledger, kind)) is not None]
        read += [f"{number} {label}" for label, number in _nonzero(ledger, _OBSERVED)]
        parts.append(", ".join(read) or "not verified")
        if ledger.at_risk:
            in_flight = sum((risk.in_flight or 0) + (risk.sent_during or 0) for risk in ledger.at_risk)
            parts.append(f"in flight during faults: {count(in_flight)}, retries: {_count(ledger.retries)}")
        lines.append(f"{_title(name, ledger)}: {'; '.join(parts)}")
        edits = [", ".join(map(": ".join, _nonzero(ledger, labels))) for labels in (_EDITS, _EDIT_LABELS)]
        if any(edits):
            lines.append(f"{name}: {'; '.join(filter(None, edits))}")
        lines += [f"{name}: {note}" for note in _indeterminate_note(ledger)]
    return lines


def _outcomes(ledger: LedgerEvidence) -> str:
    """Such as `64 acknowledged (61 found), 38 indeterminate (2 found), 0 refused`."""
    labels = {"acknowledged": "required"} if ledger.follows else {outcome: outcome for outcome in _FOUND}
    parts = []
    for outcome, label in labels.items():
        total, found = getattr(ledger, outcome), getattr(ledger, _FOUND[outcome])
        parts.append(f"{_count(total)} {label}" + (f" ({_count(found)} found)" if total and found is not None else ""))
    return ", ".join(parts)


def _indeterminate_note(ledger: LedgerEvidence) -> list[str]:
    """Relates them to the table of requests, in which a 5xx is "failed" and an interrupted request may be absent."""
    total, stopped = ledger.indeterminate, ledger.stopped
    if ledger.follows or not total or stopped is None:
        return []
    causes = {"failed or unconfirmed": total - stopped, "in flight when the users stopped": stopped}
    listed = ", ".join(f"{count(number)} {cause}" for cause, number in causes.items() if number)
    return [f"indeterminate writes may have been applied: {listed}"]


def undeleted_objects(verdict: StoredVerdict) -> list[str]:
    """For each resource, the objects that the run created and failed to delete."""
    lines = []
    for name, ledger in verdict.ledgers.items():
        total, paths = ledger.left_behind, ledger.left_behind_paths
        if total:
            more = and_more(total - len(paths), before=" ", number=count)
            what = f"{count(total)} object{'s' * (total > 1)}"
            lines.append(f"{name}: {what} could not be deleted: {', '.join(paths)}{more}")
    return lines


def follower_losses(verdict: StoredVerdict) -> list[str]:
    """For the `lost` line, whose total has only acknowledged writes."""
    return [
        f"{name}: not verified"
        if ledger.lost is None
        else f"{name}: {_count(ledger.lost)} of {_count(ledger.acknowledged)} missing"
        for name, ledger in verdict.ledgers.items()
        if ledger.follows
    ]


def backlogs_of(verdict: StoredVerdict) -> list[FollowerDelay]:
    return [check.facts.backlog for check in verdict.checks if check.facts.backlog.follower]


def caught_up_text(verdict: StoredVerdict) -> str:
    """For the `recovery` line. A follower that did not catch up has a finding with its delays."""
    texts = []
    for backlog in backlogs_of(verdict):
        if backlog.caught_up_s is not None:
            what = f"caught up within {backlog.caught_up_s:.1f} s" if backlog.caught_up_s else "kept up"
            delays_s = {"before": backlog.before_s, "at worst": backlog.peak_s, "at the end": backlog.after_s}
            delays = (f"{delay_text(delay_s)} {when}" for when, delay_s in delays_s.items() if delay_s is not None)
            shown = ", ".join(delays) if backlog.peak_s >= 1 else delay_text(backlog.peak_s)
            texts.append(f"{backlog.follower} {what} (delay {shown})")
    return "; ".join(texts)


def delay_series(verdict: StoredVerdict) -> list[dict[str, Any]]:
    """For the timeline. A follower that was never a second behind would only take room from its other panels."""
    normal_s = {backlog.follower: backlog.normal_s for backlog in backlogs_of(verdict)}
    return [
        {
            "name": name,
            "t": [at_s for at_s, _ in ledger.delays],
            "delay_s": [delay_s for _, delay_s in ledger.delays],
            "normal_s": normal_s.get(name),
        }
        for name, ledger in verdict.ledgers.items()
        if any(delay_s >= 1 for _, delay_s in ledger.delays)
    ]


def compared_ledgers(a: StoredVerdict, b: StoredVerdict) -> list[list[str]]:
    sides = a.ledgers, b.ledgers
    return [
        [
            f"{name} {_EDIT_LABELS.get(column, column)}",
            *(_count(getattr(side[name], column)) if name in side else "–" for side in sides),
        ]
        for name in sides[0] | sides[1]
        for column in ("acknowledged", "lost", "duplicated", *_EDIT_KINDS)
        if column not in _EDIT_KINDS or any(getattr(side[name], column) for side in sides if name in side)
    ]


def ledger_section(verdict: StoredVerdict) -> dict[str, Any]:
    """The tables of ledgers.html."""
    ledgers = verdict.ledgers.items()
    return {
        "columns": LEDGER_COLUMNS,
        "rows": ledger_rows(verdict),
        "edit_columns": EDIT_COLUMNS,
        "edit_rows": edit_rows(verdict),
        "notes": [
            "; ".join([f"{name}: {_outcomes(ledger)}", *_indeterminate_note(ledger)]) for name, ledger in ledgers
        ],
        "has_followers": any(ledger.follows for _, ledger in ledgers),
        "at_risk": [
            [f"{name}: {risk.fault} at {risk.at_s} s", *(_count(getattr(risk, one)) for one in _AT_RISK)]
            for name, ledger in ledgers
            for risk in ledger.at_risk
        ],
        "examples": [_example(name, one) for name, ledger in ledgers for one in ledger.examples],
    }


def _example(name: str, example: WriteExample) -> list[str]:
    finding = f"{example.copies} copies" if example.kind == "duplicated" else _KINDS.get(example.kind)
    if labels := _EDIT_KINDS.get(example.kind):
        finding = f"{labels[1]}: {example.sentence}"
    return [
        f"{name}: {finding}",
        example.ref + ("" if example.id is None else f" (id {example.id})"),
        f"{example.sent_s} s" + (f", {example.fault}" if example.fault else ""),
        example.outcome + ("" if example.attempts == 1 else f" after {example.attempts} attempts"),
        example.request,
    ]


def _nonzero(ledger: LedgerEvidence, labels: Mapping[str, str]) -> list[tuple[str, str]]:
    """Return the label and the count of each of these fields that is not zero."""
    return [(label, count(number)) for field, label in labels.items() if (number := getattr(ledger, field))]


def _title(name: str, ledger: LedgerEvidence) -> str:
    return f"{name} (follows {ledger.follows})" if ledger.follows else name


def _count(value: int | None) -> str:
    return "unknown" if value is None else count(value)
