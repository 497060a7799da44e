"""The five questions that a run answers, and the findings that they are answered from."""

from collections.abc import Mapping
from dataclasses import asdict, dataclass
from enum import StrEnum
from typing import Any, Final

VALID = "valid"
INVALID = "invalid"
UNKNOWN = "unknown"
NOT_APPLICABLE = "not applicable"
#: Only the thresholds check says this: correct, but outside a limit of the plan.
MISSED = "missed"
#: Broken or undecided, but more than the plan claims.
NOT_CLAIMED = "not claimed"
HARNESS_ERROR: Final = "harness error"
#: Leaves the verdict alone, and is printed beside it.
NOTED: Final = "noted"
EXPLAINED: Final = "explained"

#: The effects of findings, the worst first. A proven violation outranks a harness error.
FAILING: Final = (INVALID, HARNESS_ERROR, UNKNOWN, MISSED)
EFFECTS: Final = (*FAILING, NOTED, VALID)


class Question(StrEnum):
    """Were the replies right, was the data kept, did it recover, were the limits met, was the test sound?"""

    REPLIES = "replies"
    DATA = "data"
    RECOVERY = "recovery"
    LIMITS = "limits"
    TEST = "test"


REPLIES, DATA, RECOVERY, LIMITS, TEST = Question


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
    def from_json(cls, values: Mapping[str, Any]) -> "LostWrites":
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
    #: One of `EFFECTS`.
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
    consequences: tuple["Finding", ...] = ()

    @property
    def rank(self) -> int:
        """0 for the worst effect."""
        return EFFECTS.index(self.effect)

    def to_json(self) -> dict[str, Any]:
        values = {name: str(getattr(self, name)) for name in ("question", *_TEXTS)}
        optional = {
            "examined": self.examined,
            "loss": self.loss and asdict(self.loss),
            "consequences": [finding.to_json() for finding in self.consequences],
        }
        return values | {name: value for name, value in optional.items() if value}

    @classmethod
    def from_json(cls, values: Mapping[str, Any]) -> "Finding":
        """Errors: KeyError, TypeError, ValueError or OverflowError for what `to_json` did not write."""
        if values["effect"] not in EFFECTS:
            raise ValueError(f"there is no effect {values['effect']}")
        return cls(
            Question(values["question"]),
            **{name: str(values[name]) for name in _TEXTS},
            examined=int(values.get("examined", 0)),
            loss=LostWrites.from_json(values["loss"]) if "loss" in values else None,
            consequences=tuple(map(cls.from_json, values.get("consequences", ()))),
        )


_TEXTS: Final = ("kind", "subject", "effect", "sentence", "next_step", "check")
