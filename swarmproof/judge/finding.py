"""`Finding`: the form in which a fact travels from its check to the result."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from typing import Any, Final

from swarmproof.core.listing import and_more
from swarmproof.core.message import Message
from swarmproof.judge.kinds.table import kind_of
from swarmproof.judge.questions import EFFECTS, Question


@dataclass(frozen=True, slots=True)
class LostWrites:
    """How many writes were lost, and when they had been acknowledged."""

    lost: int
    acknowledged: int
    what: str = "acknowledged writes"
    at_least: bool = False
    #: The fault that all of them lead up to or fall into, such as "kill db", and its kind; "" if no single one.
    fault: str = ""
    fault_kind: str = ""
    #: All were acknowledged in so many seconds before that fault. None if some were sent after it.
    before_s: float | None = None

    @classmethod
    def from_json(cls, values: Mapping[str, Any]) -> LostWrites:
        what, fault, kind = (str(values[name]) for name in ("what", "fault", "fault_kind"))
        counts = int(values["lost"]), int(values["acknowledged"])
        before_s = None if values["before_s"] is None else float(values["before_s"])
        return cls(*counts, what, bool(values["at_least"]), fault, kind, before_s)


@dataclass(frozen=True, slots=True)
class Finding:
    """One thing that a run established about one question."""

    question: Question
    #: A key of `KINDS`, or the name of a plugin's check.
    kind: str
    #: The ledger, request name, service or file that it concerns, if any.
    subject: str
    #: One of `EFFECTS`. With NOT_APPLICABLE or NOT_CLAIMED, it does not count.
    effect: str
    #: What happened, without advice.
    sentence: str
    #: What to do about it. If it fails the run, `decide` fills in the default of its kind.
    next_step: str = ""
    #: The name of the check that has the details.
    check: str = ""
    #: How many operations a pass rests on. Without any, it answers nothing.
    examined: int = 0
    loss: LostWrites | None = None
    #: Other findings with the same cause, as grouped by `decide`.
    consequences: tuple[Finding, ...] = ()
    #: A longer form of `sentence`, which becomes the reason of its check.
    details: str = field(default="", compare=False)
    #: Whether the check identified the cause, such as a reader without a login. An outage then does not explain it.
    is_diagnosed: bool = field(default=False, compare=False)

    @classmethod
    def of(
        cls, kind: str, effect: str, sentence: str, next_step: str = "", *, subject: str = "", details: str = ""
    ) -> Finding:
        """Return a finding about the question of its kind. Pass `next_step` only for a cause that was diagnosed."""
        finding = cls(kind_of(kind).question, kind, subject, effect, sentence, details=details)
        return finding.with_diagnosis(next_step)

    @classmethod
    def from_message(cls, kind: str, effect: str, message: Message, *, subject: str = "") -> Finding:
        return cls.of(kind, effect, message.sentence, message.next_step, subject=subject, details=message.text)

    @property
    def rank(self) -> int:
        """0 for the worst effect. The effects that do not count come last."""
        return EFFECTS.index(self.effect) if self.effect in EFFECTS else len(EFFECTS)

    @property
    def full_text(self) -> str:
        return self.details or self.sentence

    def with_diagnosis(self, next_step: str) -> Finding:
        """Return the finding with the remedy for its specific cause, or unchanged if `next_step` is empty."""
        return replace(self, next_step=next_step, is_diagnosed=True) if next_step else self

    def with_prefix(self, prefix: str) -> Finding:
        return replace(self, sentence=prefix + self.sentence, details=prefix + self.full_text)

    def to_json(self) -> dict[str, Any]:
        values = {name: str(getattr(self, name)) for name in ("question", *_TEXTS)}
        optional = {
            "examined": self.examined,
            "loss": self.loss and asdict(self.loss),
            "consequences": [finding.to_json() for finding in self.consequences],
        }
        return values | {name: value for name, value in optional.items() if value}

    @classmethod
    def from_json(cls, values: Mapping[str, Any]) -> Finding:
        """Errors: KeyError, TypeError, ValueError or OverflowError for what `to_json` did not write."""
        if values["effect"] not in EFFECTS:
            raise ValueError(f"there is no effect {values['effect']}")
        return cls(
            Question(values["question"]),
            **{name: str(values[name]) for name in _TEXTS},
            examined=int(values.get("examined", 0)),
            loss=LostWrites.from_json(values["loss"]) if "loss" in values else None,
            consequences=tuple(map(cls.from_json, values.get("consequences", ()))),
            is_diagnosed=bool(values["next_step"]),
        )


_TEXTS: Final = ("kind", "subject", "effect", "sentence", "next_step", "check")


def summarize(findings: Sequence[Finding]) -> Finding:
    """Return the first of several like findings. Its sentence counts the others, and its details list them all."""
    sentence = findings[0].sentence + and_more(len(findings) - 1, before=" (", after=")")
    return replace(findings[0], sentence=sentence, details="; ".join(finding.full_text for finding in findings))
