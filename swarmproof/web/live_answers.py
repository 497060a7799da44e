"""The five answers as the web pages show them. Before the verdict, an answer is pending or already "no"."""

from typing import Final, NamedTuple

from swarmproof.judge.answers import Question, Value
from swarmproof.judge.limit_language.limits import DEFAULT_NAME
from swarmproof.judge.verdict import INVALID, MISSED
from swarmproof.report.numbers import count, some
from swarmproof.report.summary import LABELS, QUESTIONS
from swarmproof.web.live_run import LiveRun
from swarmproof.web.live_verdict import NO_RUN, NOT_JUDGED, LiveVerdict

PENDING: Final = "pending"
#: The table of checks has the others.
_MAX_REMARKS: Final = 3


class AnswerLine(NamedTuple):
    """An answer, or without a `value` a remark or a next step. `label` is that of the console's line."""

    label: str
    title: str
    value: str
    text: str


def answer_lines(live: LiveRun, now: LiveVerdict) -> list[AnswerLine]:
    """Return the lines below the headline; none for a test that gets no verdict."""
    if not (summary := live.answers()):
        return [] if now.verdict in (NO_RUN, NOT_JUDGED) else _so_far(live, now)
    lines = [AnswerLine("overload", "Overload", "", summary.overload)] if summary.overload else []
    lines += [AnswerLine("waiting", "Waiting", "", summary.waiting)] * bool(summary.waiting)
    lines += [AnswerLine("slowest", "Slowest", "", summary.slowest)] * bool(summary.slowest)
    lines += [AnswerLine("split", "Split", "", summary.split)] * bool(summary.split)
    lines += [_answer(row.question, row.shown_value, row.text) for row in summary.rows]
    others = [*summary.remarks[:_MAX_REMARKS], *(("next", step) for step in summary.next_steps)]
    return lines + [AnswerLine(label, label.capitalize(), "", text) for label, text in others]


def _answer(question: Question, value: str, text: str) -> AnswerLine:
    label = LABELS[question]
    is_count = question is Question.DATA and value not in (PENDING, Value.NOT_ASKED)  # of what was not kept
    return AnswerLine(label, QUESTIONS[question], str(value), f"{label}: {text}" if is_count else text)


def _so_far(live: LiveRun, now: LiveVerdict) -> list[AnswerLine]:
    ok, failed, unknown, _ = live.store.measured().outcomes()
    wrong = "; ".join(because for _, says, because in now.checks if says == INVALID)
    counts = f"{count(failed)} of {some(ok + failed + unknown, 'request')} failed so far"
    return [
        _answer(Question.REPLIES, Value.NO if wrong else PENDING, wrong or counts),
        _answer(Question.DATA, PENDING, "tracked writes are read back after the load"),
        _answer(Question.RECOVERY, PENDING, _faults(live)),
        _answer(Question.LIMITS, PENDING, _limits(live, now)),
        _answer(Question.TEST, PENDING, "checked after the load"),
    ]


def _faults(live: LiveRun) -> str:
    faults = [fault for fault in live.faults() if fault.took_effect]
    if not faults:
        return "no fault so far"
    active = ", ".join(f"{fault.kind} {fault.victims}" for fault in faults if fault.healed_ns is None)
    return f"{some(len(faults), 'fault')} so far; {f'active: {active}' if active else 'none is active'}"


def _limits(live: LiveRun, now: LiveVerdict) -> str:
    limits = [(says, because) for name, says, because in now.checks if name == "threshold"]
    if missed := [because for says, because in limits if says == MISSED]:
        return f"{len(missed)} of {len(limits)} missed so far: {missed[0]}"
    if limits:
        return f"{some(len(limits), 'limit')} set, none missed so far"
    return f"{DEFAULT_NAME} is checked after the load" if live.info().has_default_limit else "none were set"
