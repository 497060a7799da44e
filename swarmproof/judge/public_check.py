"""`Check`: the result of one check as plugins, `Verdict.checks` and verdict.json have it.

The judge works with `Assessment`, and derives a `Check` only here. `imported_checks` converts in the other direction.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from typing import Any

from swarmproof.judge.assessment import Assessment, Examined
from swarmproof.judge.finding import Finding
from swarmproof.judge.observations.rulings import Ruling
from swarmproof.judge.questions import Question
from swarmproof.records.run.observations import Observation


class _Derived:
    """Holds the origin of a `Check` outside its fields, so that `replace` and `asdict` leave it out."""

    __slots__ = ("_origin",)
    _origin: Assessment


@dataclass(slots=True)
class Check(_Derived):
    """The result of one check, such as `Check("order", INVALID, "note 7 was read before note 6")`."""

    #: Its name in the report, and in the claims that it establishes.
    name: str
    #: VALID, INVALID, UNKNOWN or NOT_APPLICABLE.
    verdict: str
    #: One sentence that explains the verdict.
    reason: str
    #: The counts behind it, as JSON data.
    evidence: dict[str, Any] = field(default_factory=dict)
    #: One violation as JSON data, with a ``sentence`` that describes it.
    counterexample: dict[str, Any] | None = None
    #: The keys that violate the check. The verdict lists those of all checks.
    invalid_keys: tuple[str, ...] = ()
    #: The keys that the check could not decide.
    unknown_keys: tuple[str, ...] = ()
    #: The reason in a few words, for a sentence about several checks.
    brief: str = ""
    #: The cause in the store's own terms: a ``sentence``, the ``next_step``, and the ``page`` of the store's manual.
    explanation: dict[str, str] | None = None
    #: The operations, nodes and period that it covers. It is filled in for the checks of a Checker.
    examined: Examined | None = None
    #: What the check left out, such as a skipped search or an unread node: one short phrase each.
    not_checked: tuple[str, ...] = ()
    #: Abnormal things that the check noticed. The judge turns them into `rulings`, which can worsen the verdict.
    observations: tuple[Observation, ...] = ()
    rulings: tuple[Ruling, ...] = ()
    #: What checks with names of the user's have in common, such as "invariant".
    family: str = ""
    #: The question that it answers. By default "data" if it looks for lost writes, and otherwise "replies".
    question: Question | None = None
    #: What the user should do if it fails.
    next_step: str = ""
    #: Its typed findings. Without any, the verdict and the reason are its finding.
    findings: tuple[Finding, ...] = ()

    @property
    def kind(self) -> str:
        """Its family, or else its name."""
        return self.family or self.name

    def to_json(self) -> dict[str, Any]:
        """Return its entry in verdict.json."""
        optional = {
            "brief": self.brief or None,
            "examined": self.examined and self.examined.to_json(),
            "not_checked": list(self.not_checked) or None,
            "explanation": self.explanation,
            "counterexample": self.counterexample,
        }
        result = {name: getattr(self, name) for name in ("name", "verdict", "reason", "evidence")}
        return result | {name: value for name, value in optional.items() if value is not None}


def as_check(assessment: Assessment) -> Check:
    """Derive the public form, with findings that `is_derived` recognizes."""
    check = Check(
        assessment.name,
        assessment.verdict,
        assessment.reason,
        dict(assessment.evidence),
        counterexample=assessment.counterexample,
        invalid_keys=assessment.invalid_keys,
        unknown_keys=assessment.unknown_keys,
        brief=assessment.brief,
        explanation=assessment.explanation,
        examined=assessment.examined,
        not_checked=assessment.not_checked,
        observations=assessment.observations,
        rulings=assessment.rulings,
        family=assessment.family,
        question=assessment.stated_question,
        next_step=assessment.headline.next_step,
        findings=tuple(replace(found, check=assessment.name, details=found.full_text) for found in assessment.findings),
    )
    check._origin = assessment  # type: ignore[misc]  # mypy misses the inherited slots of a dataclass
    return check


def as_checks(assessments: Iterable[Assessment]) -> list[Check]:
    return list(map(as_check, assessments))


def is_derived(finding: Finding) -> bool:
    """Whether `as_check` made this finding. A plugin's finding names no check, and a stored one has no details."""
    return bool(finding.check and finding.details)


def origin_of(check: Check) -> Assessment | None:
    """Return the assessment that a check was derived from; None if other code has made or changed the check."""
    origin: Assessment | None = getattr(check, "_origin", None)
    return origin if origin is not None and as_check(origin) == check else None
