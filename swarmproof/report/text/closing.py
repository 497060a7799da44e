"""The lines that end a run: its remarks, and then its summary. A long line is wrapped, and loses no clause."""

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

from swarmproof.core.redaction import redact
from swarmproof.judge.answers import Value
from swarmproof.judge.kinds.spelling import QUOTED
from swarmproof.records.run_directory import ORIGINALS_PREFIX
from swarmproof.report.advice.next_steps import completed
from swarmproof.report.causes.search import causes_of
from swarmproof.report.causes.split import split_text
from swarmproof.report.contents import Contents
from swarmproof.report.names import with_short_names
from swarmproof.report.summary import Summary
from swarmproof.report.text.lines import STYLE_OF_VERDICT, Line, generator_texts
from swarmproof.report.topics.clients import clients_text
from swarmproof.report.topics.generator import stalls_text
from swarmproof.report.topics.load_account import load_summary
from swarmproof.report.topics.remarks import Remark, remarks_of

#: A longer line is continued on the next.
WIDTH: Final = 120
LABEL_WIDTH: Final = 10
#: Only a clause that quotes a reply or a message is longer.
_CLAUSE_CHARS: Final = 380
#: A command of ours, an option with a quoted value, or the path of a log or of kept originals.
_TO_COPY: Final = re.compile(
    rf"`(?:swarmproof|locust|python) [^`]*`|--[a-z-]+ {QUOTED}|(?<= )\S*/{ORIGINALS_PREFIX}\S+"
    r"|(?<=^next {6})swarmproof check .*|(?<= )\S*/(?:\S+\.)?log\b"
)

_STYLES: Final = {Value.NO: "red", Value.UNKNOWN: "yellow"}


def summary_lines(summary: Summary, report: str = "", losses: str = "", *, is_complete: bool = False) -> list[Line]:
    """`report` and `losses` are paths. `is_complete` is for an output with the details: no remarks, and whole texts."""
    answers = [(STYLE_OF_VERDICT.get(summary.colour, ""), f"verdict {summary.headline}   ", summary.reason)]
    answers += [("", _label("overload"), summary.overload)] * bool(summary.overload)
    answers += [("", _label("waiting"), summary.waiting)] * bool(summary.waiting)
    answers += [("", _label("slowest"), summary.slowest)] * bool(summary.slowest)
    answers += [("", _label("split"), summary.split)] * bool(summary.split)
    answers += [(_STYLES.get(row.value, ""), _label(row.label), row.text) for row in summary.rows]
    steps = [_label("next") + step for step in summary.next_steps]
    last = [("", _label(label) + path) for label, path in (("repair", losses), ("report", report)) if path]
    if is_complete:
        return [*((style, head + text) for style, head, text in answers), *(("", step) for step in steps), *last]
    lines = [*_remark_lines(summary.remarks), ("", "")] if summary.remarks else []
    for style, head, text in answers:
        first, *rest = _wrapped(head + _with_short_quotations(text))
        lines += [(style, first), *(("", part) for part in rest)]
    return [*lines, *(("", part) for step in steps for part in _wrapped(step)), *last]


def load_test_lines(contents: Contents, records: str) -> list[Line]:
    """The same for a load test under plain Locust, which has no verdict and so no check of its generator."""
    remarks = [Remark("clients", clients_text(contents, Value.NOT_ASKED)), Remark("users", load_summary(contents))]
    remarks += [Remark("split", split_text(contents.run))]
    remarks += remarks_of(contents, contents.result)
    stalls = stalls_text(contents.info.load, contents.with_warm_up or contents.latency)
    remarks += [Remark("load", text) for text in (stalls, *generator_texts(contents.load))]
    remarks += overload_remarks(contents)
    names = contents.request_names
    shown = [Remark(label, with_short_names(text, names)) for label, text in remarks if text]
    return [*_remark_lines(shown), ("", _label("records") + records)]


def overload_remarks(contents: Contents) -> list[Remark]:
    """Return the line `overload` and its next step, for a test without a verdict."""
    overload = causes_of(contents).overload
    if not overload.text:
        return [Remark("error", problem) for problem in contents.problems]
    (step,) = completed([overload.advice], contents)
    return [Remark("overload", overload.text), Remark("next", redact(step))]


def _remark_lines(remarks: Sequence[Remark]) -> list[Line]:
    """Return the lines of these remarks, with equal labels together."""
    labels = [remark.label for remark in remarks]
    ordered = sorted(remarks, key=lambda remark: labels.index(remark.label))
    return [("", part) for label, text in ordered for part in _wrapped(_label(label) + _with_short_quotations(text))]


def _label(label: str) -> str:
    return f"{label:<{LABEL_WIDTH}}"


def _with_short_quotations(text: str) -> str:
    """Put a text on one line. Every clause keeps its beginning and its end."""
    text = " ".join(text.split())
    return "".join(_without_middle(text[begin:end]) for begin, end in pairwise([0, *_clause_ends(text), len(text)]))


def _without_middle(clause: str) -> str:
    if len(clause) <= _CLAUSE_CHARS:
        return clause
    head = re.sub(r" \S{0,30}$", "", clause[: _CLAUSE_CHARS - WIDTH])
    tail = re.sub(r"^\S{0,30} ", "", clause[-WIDTH // 2 :])
    return f"{head} [{len(clause) - len(head + tail)} more characters (--details)] {tail}"


def _clause_ends(text: str) -> Iterator[int]:
    """Yield the places of the semicolons outside brackets and quotes."""
    depth, is_quoted = 0, False
    for place, char in enumerate(text):
        depth += (char in "([{") - (char in ")]}")
        is_quoted ^= char == '"'
        if not (depth or is_quoted) and text.startswith("; ", place):
            yield place


def _wrapped(line: str) -> list[str]:
    """Divide a long line, between clauses if possible. What the user may copy stays whole."""
    if len(line) <= WIDTH:
        return [line]
    joined = _TO_COPY.sub(lambda found: found[0].replace(" ", "_"), line)
    ends = (joined.rfind(mark, WIDTH // 4, WIDTH) + 1 for mark in ("; ", ". ", ": ", ", ", " "))
    end = next(filter(None, ends), WIDTH)
    if any(found.start() < end < found.end() for found in _TO_COPY.finditer(line)):
        end = joined.rfind(" ", 2 * LABEL_WIDTH, WIDTH) + 1 or joined.find(" ", WIDTH) + 1
        if not end:
            return [line]
    return [line[:end].rstrip(), *_wrapped(_label("") + line[end:].lstrip())]
