"""The columns of the table of kinds."""

from collections.abc import Set
from dataclasses import KW_ONLY, dataclass

from swarmproof.judge.questions import Question


@dataclass(frozen=True, slots=True)
class Kind:
    """Everything that the judge and the manual know about one kind of finding."""

    question: Question
    #: What was observed or checked, for the manual.
    meaning: str
    _: KW_ONLY
    #: INVALID, UNKNOWN or NOTED, for an observation that nothing explains. None if a check states the effect.
    effect: str | None = None

    #: The next step, unless the finding has a more specific one.
    remedy: str = ""
    #: The next step if a check could not decide.
    remedy_if_unknown: str = ""
    #: Whether an outage or a failed load explains it, even if it has a specific next step.
    is_symptom: bool = False

    #: The names in `tolerate` that explain the observation.
    tolerances: tuple[str, ...] = ()
    #: Whether a fault explains the observation, until the recovery deadline of that fault.
    by_fault: bool = False
    #: With `by_fault`: whether only a fault that runs a command of the user's explains it.
    by_command_only: bool = False

    #: The kinds that are listed as its consequences if it fails the run.
    causes: Set[str] = frozenset()
    #: Whether it leaves nothing to answer requests. It then also causes findings that have another diagnosis.
    stops_all_requests: bool = False
    #: Whether it only limits a pass, so that equally bad findings come first.
    is_minor: bool = False
    #: The subjects with which it distorts response times, but no reply or count of writes. If it has such subjects,
    #: its tolerances explain no other.
    timing_subjects: tuple[str, ...] = ()
    #: Whether a pass of this kind makes the answer to its question "unknown".
    leaves_answer_open: bool = False
    #: Whether a pass of this kind counts as "not asked".
    waives_question: bool = False

    #: Whether the console lists the observation even when it is explained. The report lists all.
    is_always_listed: bool = False
    #: The unit of the observation's count.
    unit: str = "times"
    #: Whether one finding for several observations names all their subjects.
    names_subjects: bool = False

    @property
    def is_observation(self) -> bool:
        return self.effect is not None
