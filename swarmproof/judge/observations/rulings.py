"""`Ruling`: an observation together with its effect on the run."""

from collections.abc import Iterable
from dataclasses import asdict, dataclass, replace
from typing import Any

from swarmproof.core.listing import and_more, name_some
from swarmproof.core.message import Message
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds.table import kind_of_observation
from swarmproof.judge.questions import INVALID, NOTED, UNKNOWN
from swarmproof.judge.wording import grouped


@dataclass(frozen=True, slots=True)
class Ruling:
    """An observation with its effect: "invalid", "unknown", "noted" or "explained".

    See `judge.checks.accounting`.
    """

    kind: str
    subject: str
    text: str
    effect: str
    explained_by: str = ""
    count: int = 1
    #: In seconds from the start of the load.
    from_s: float | None = None
    to_s: float | None = None
    #: Whether the console shows it. The report collapses the others.
    is_listed: bool = True
    next_step: str = ""
    #: A shorter form of `text`, for its finding. It is not stored.
    brief: str = ""

    @property
    def sentence(self) -> str:
        """The text with the count and the time."""
        details = [f"{grouped(self.count)} {kind_of_observation(self.kind).unit}"] if self.count > 1 else []
        if self.from_s is not None:
            is_moment = self.to_s in (None, self.from_s)
            details.append(f"at {self.from_s:g} s" if is_moment else f"from {self.from_s:g} s to {self.to_s:g} s")
        return f"{self.text} ({', '.join(details)})" if details else self.text

    def to_json(self) -> dict[str, Any]:
        stored = {name: value for name, value in asdict(self).items() if name != "brief"}
        return stored | {"sentence": self.sentence}

    @classmethod
    def from_json(cls, values: dict[str, Any]) -> Ruling:
        """Errors: KeyError, TypeError or ValueError for what `to_json` did not write."""
        kind, subject, text, effect, why = (
            str(values[one]) for one in ("kind", "subject", "text", "effect", "explained_by")
        )
        from_s, to_s = (None if values[one] is None else float(values[one]) for one in ("from_s", "to_s"))
        is_listed, next_step = bool(values["is_listed"]), str(values.get("next_step", ""))
        brief = Message.from_record(text, next_step).sentence
        return cls(kind, subject, text, effect, why, int(values["count"]), from_s, to_s, is_listed, next_step, brief)


def unexplained(rulings: Iterable[Ruling]) -> list[Finding]:
    """Return one finding for each kind of observation that nothing explains."""
    groups: dict[tuple[str, str], list[Ruling]] = {}
    for ruling in rulings:
        if ruling.effect in (INVALID, UNKNOWN, NOTED):
            groups.setdefault((ruling.kind, ruling.effect), []).append(ruling)
    return [_as_finding(*group) for group in groups.values()]


def attributed(summary: Finding, rulings: Iterable[Ruling]) -> Finding:
    """Give a finding that sums up observations the kind and the subject of the first one that has its effect."""
    first = next((finding for finding in unexplained(rulings) if finding.effect == summary.effect), None)
    if first is None:
        return summary
    return replace(first, sentence=summary.sentence, details=summary.details).with_diagnosis(summary.next_step)


def _as_finding(first: Ruling, *others: Ruling) -> Finding:
    kind = kind_of_observation(first.kind)
    sentence = replace(first, text=first.brief or first.text).sentence
    if others and kind.names_subjects:
        sentence += f"; likewise {name_some([ruling.subject for ruling in others])}"
    elif others:
        second = replace(others[0], text=others[0].brief or others[0].text).sentence
        sentence += f"; {second}" + and_more(len(others) - 1, before="; ", after=" of this kind")
    finding = Finding(kind.question, first.kind, first.subject, first.effect, sentence, first.next_step)
    return replace(finding, is_diagnosed=bool(first.next_step) and not kind.is_symptom)
