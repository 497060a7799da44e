"""`decide`: from the findings of a run to its five answers, its verdict and its exit code. Nothing else sets these."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Any, Final

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INVALID, EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.core.machine_errors import remedy_in
from swarmproof.judge.finding import Finding, LostWrites
from swarmproof.judge.kinds import FAULTS, GENERATOR_TROUBLE, NOTHING_EXAMINED, RECOVERY_LIMIT, SHORTAGE
from swarmproof.judge.kinds.table import KINDS, default_next_step, kind_of
from swarmproof.judge.questions import (
    DATA,
    FAILING,
    HARNESS_ERROR,
    INVALID,
    LIMITS,
    MISSED,
    NOTED,
    RECOVERY,
    REPLIES,
    TEST,
    UNKNOWN,
    VALID,
    Question,
)
from swarmproof.records.run.load_kinds import MACHINE_FAILURE
from swarmproof.records.run.service_kinds import in_one_line

__all__ = ["Decision", "Finding", "LostWrites", "Question", "QuestionAnswer", "Value", "decide", "harness_error"]

_EXIT_CODES: Final = {INVALID: EXIT_INVALID, HARNESS_ERROR: EXIT_HARNESS, UNKNOWN: EXIT_UNKNOWN, MISSED: EXIT_THRESHOLD}
#: The order of equally bad findings. A problem of the test comes first, because the others may follow from it.
_ORDER: Final = (TEST, DATA, REPLIES, RECOVERY, LIMITS)
#: The order of passes: what a user has to ask for comes before what every run checks.
_ORDER_OF_PASSES: Final = (DATA, RECOVERY, LIMITS, REPLIES, TEST)
_NOT_ASKED: Final = {
    REPLIES: "no reply was checked",
    DATA: "no write was read back",
    RECOVERY: "there was no fault or outage to recover from",
    LIMITS: "no limit was checked",
    TEST: "there is no record of the load",
}


class Value(StrEnum):
    YES = "yes"
    NO = "no"
    UNKNOWN = "unknown"
    NOT_ASKED = "not asked"


@dataclass(frozen=True, slots=True)
class QuestionAnswer:
    """The answer to one question, with its main reason."""

    question: Question
    value: Value
    sentence: str
    #: All findings about the question, the worst first, including the consequences of others.
    findings: tuple[Finding, ...] = ()


@dataclass(frozen=True, slots=True)
class Decision:
    """What `decide` returns."""

    verdict: str
    exit_code: int
    answers: Mapping[Question, QuestionAnswer]
    #: One for each cause, the worst first. The passes come last.
    findings: tuple[Finding, ...]

    @property
    def problems(self) -> list[Finding]:
        """The findings that fail the run. The first gives the exit code."""
        return [finding for finding in self.findings if finding.effect in FAILING]

    @property
    def noted(self) -> list[Finding]:
        """What is abnormal and unexplained, but does not fail the run."""
        return [finding for finding in self.findings if finding.effect == NOTED]

    @property
    def reason(self) -> str:
        """The sentence beside the headline: the worst problem, or else the main thing that was shown."""
        return next(finding.sentence for finding in self.findings if finding.effect != NOTED)

    @property
    def next_steps(self) -> list[str]:
        """Leave out a step with which another one begins."""
        steps = dict.fromkeys(finding.next_step for finding in self.problems)
        return [step for step in steps if not any(other.startswith(f"{step}; ") for other in steps)]

    @property
    def losses(self) -> list[LostWrites]:
        return [finding.loss for finding in self.answers[DATA].findings if finding.loss]

    def to_json(self) -> dict[str, Any]:
        """Return its entries in verdict.json."""
        answers = {
            str(question): {"value": str(answer.value), "sentence": answer.sentence}
            for question, answer in self.answers.items()
        }
        return {"answers": answers, "findings": [finding.to_json() for finding in self.findings]}


def decide(findings: Iterable[Finding]) -> Decision:
    """The worst finding gives the verdict and the exit code. The findings of a decision can be passed again."""
    found = list(dict.fromkeys(_with_next_steps(findings)))
    if not any(finding.effect in (INVALID, UNKNOWN, VALID) for finding in found):
        found += _with_next_steps([Finding(TEST, NOTHING_EXAMINED, "", UNKNOWN, "there is nothing to check")])
    found.sort(key=_importance)
    verdict = next(finding.effect for finding in found if finding.effect in (INVALID, UNKNOWN, VALID))
    answers = {question: _answer(question, found) for question in Question}
    return Decision(verdict, _EXIT_CODES.get(found[0].effect, EXIT_VALID), answers, _by_cause(found))


def harness_error(problem: str, kind: str = HARNESS_ERROR) -> Finding:
    """Return the finding for something that kept swarmproof from running or reporting the test."""
    remedy = remedy_in(problem)
    return Finding(TEST, MACHINE_FAILURE if remedy else kind, "", HARNESS_ERROR, in_one_line(problem), next_step=remedy)


def _with_next_steps(findings: Iterable[Finding]) -> Iterator[Finding]:
    """Yield the findings and their consequences. A failure without specific advice gets the remedy of its kind."""
    for finding in findings:
        default = default_next_step(finding.kind, finding.effect) if finding.effect in FAILING else ""
        yield replace(finding, next_step=finding.next_step or default, consequences=())
        yield from _with_next_steps(finding.consequences)


def _importance(finding: Finding) -> tuple[int, ...]:
    if finding.effect == VALID:
        return finding.rank, not finding.examined, _ORDER_OF_PASSES.index(finding.question)
    # A slow generator may explain an open recovery or limit, but not that requests, writes or reads never worked.
    is_lag = _only_distorts_times(finding)
    place = _ORDER.index(REPLIES if is_lag else finding.question)
    return finding.rank, not _is_of_machine(finding), kind_of(finding.kind).is_minor, place, is_lag


def _is_of_machine(finding: Finding) -> bool:
    """What the generator's machine has refused comes first, because any other problem may follow from it."""
    return finding.kind == MACHINE_FAILURE or (finding.kind, finding.subject) == (GENERATOR_TROUBLE, SHORTAGE)


def _only_distorts_times(finding: Finding) -> bool:
    return finding.subject in kind_of(finding.kind).timing_subjects


def _answer(question: Question, findings: Sequence[Finding]) -> QuestionAnswer:
    about = tuple(finding for finding in findings if finding.question == question)
    if about and about[0].effect in FAILING:
        is_open = about[0].effect == UNKNOWN and question != TEST
        return QuestionAnswer(question, Value.UNKNOWN if is_open else Value.NO, about[0].sentence, about)
    passed = next((finding for finding in about if finding.effect == VALID and finding.examined), None)
    if passed is None:
        tolerated = (finding.sentence for finding in about if kind_of(finding.kind).waives_question)
        return QuestionAnswer(question, Value.NOT_ASKED, next(tolerated, _why_not_asked(question, findings)), about)
    if any(_undermines(finding, question) for finding in findings):
        return QuestionAnswer(
            question, Value.UNKNOWN, "nothing wrong was found, but the test did not run as planned", about
        )
    if rejected := next((finding for finding in about if kind_of(finding.kind).leaves_answer_open), None):
        return QuestionAnswer(question, Value.UNKNOWN, rejected.sentence, about)
    return QuestionAnswer(question, Value.YES, passed.sentence, about)


def _why_not_asked(question: Question, findings: Sequence[Finding]) -> str:
    if question == RECOVERY and any(finding.check == FAULTS for finding in findings):
        return "no recovery from a fault was checked"
    if question == RECOVERY and any(finding.kind == RECOVERY_LIMIT for finding in findings):
        return "there was no fault, and no outage was proven"
    return _NOT_ASKED[question]


def _undermines(finding: Finding, question: Question) -> bool:
    """A problem of the test leaves every pass open, except that lag changes no reply and no count of writes."""
    is_harmless = question in (REPLIES, DATA) and _only_distorts_times(finding)
    return finding.question == TEST and finding.effect in FAILING and not is_harmless


def _by_cause(findings: Sequence[Finding]) -> tuple[Finding, ...]:
    """Put each symptom under its cause, which is at least as bad. This changes no answer."""
    places = {name: place for place, (name, kind) in enumerate(KINDS.items()) if kind.causes}
    groups: dict[Finding, list[Finding]] = {}
    for finding in sorted(findings, key=lambda finding: (finding.rank, places.get(finding.kind, len(KINDS)))):
        if cause := next((cause for cause in groups if _follows_from(finding, cause)), None):
            groups[cause].append(finding)
        else:
            groups[finding] = []
    return tuple(replace(finding, consequences=tuple(groups[finding])) for finding in findings if finding in groups)


def _follows_from(finding: Finding, cause: Finding) -> bool:
    """Return whether `finding` is a symptom of `cause`."""
    if cause.effect not in FAILING or finding.effect == VALID:
        return False
    if finding.kind == cause.kind:  # two checks have seen the same thing
        subjects = {finding.subject, cause.subject} - {""}
        # An observation can concern all subjects, such as a load that tested no invariant.
        is_general = finding.effect == UNKNOWN and kind_of(finding.kind).is_observation
        return finding.check != cause.check and (is_general or len(subjects) < 2) and not finding.loss
    if finding.effect == INVALID and finding.question in (REPLIES, DATA) and cause.question != DATA:
        return False  # no outage excuses a wrong result
    # A wrong login of the reader, for example, remains to be fixed after the outage. So does what was only noted.
    has_separate_cause = finding.question in (REPLIES, DATA) and (finding.is_diagnosed or finding.effect == NOTED)
    kind = kind_of(cause.kind)
    return finding.kind in kind.causes and (kind.stops_all_requests or not has_separate_cause)
