"""The console summary of a run. A terminal adds only colour, so it shows the same text as a CI log."""

import sys
from functools import partial

from rich.console import Console
from rich.text import Text

from swarmproof.core.details import wants_details
from swarmproof.core.portable import system
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run_directory import REPORT_HTML, RunDirectory
from swarmproof.report.causes.slowest import example_text, shown_examples
from swarmproof.report.causes.split import split_lines
from swarmproof.report.contents import Contents
from swarmproof.report.ledgers import ledger_lines
from swarmproof.report.names import with_short_names
from swarmproof.report.numbers import some
from swarmproof.report.reading import read_contents
from swarmproof.report.summary import summary_of
from swarmproof.report.terminal import printable
from swarmproof.report.text.closing import summary_lines
from swarmproof.report.text.lines import (
    Line,
    because_lines,
    check_lines,
    explanation_lines,
    failed_lines,
    labelled,
    load_lines,
    outage_lines,
    race_lines,
    reply_lines,
    result_lines,
    threshold_lines,
)
from swarmproof.report.topics.breakdown import console_tables
from swarmproof.report.topics.breakers import breaker_lines
from swarmproof.report.topics.deploys import deploy_lines
from swarmproof.report.topics.elections import election_lines
from swarmproof.report.topics.ends import forms_text
from swarmproof.report.topics.load_account import account_lines
from swarmproof.report.topics.metrics import metric_lines
from swarmproof.report.topics.remarks import bad_redirects, kept_originals, other_pages
from swarmproof.report.topics.table import console_table, listeners_note
from swarmproof.report.wording import encodable, fault_summary


def render_report(run: RunDirectory) -> str:
    """The whole end of a run as plain text, without a final newline."""
    return "\n".join(text for _, text in report_lines(read_contents(run)))


def print_report(run: RunDirectory, console: Console | None = None, contents: Contents | None = None) -> None:
    """Print it; with colour on a terminal, as clean lines otherwise."""
    print_lines(report_lines(contents or read_contents(run)), console or Console(file=sys.stdout, highlight=False))


def print_lines(lines: list[Line], console: Console) -> None:
    for style, text in lines:
        if console.is_terminal:
            console.print(_coloured(style, text), soft_wrap=True)
        else:
            console.file.write(_writable(text, console.encoding) + "\n")
    console.file.flush()


def _writable(text: str, encoding: str) -> str:
    """The line as a log in another encoding (ASCII in a bare CI shell) can hold it."""
    try:
        return text.encode(encoding, "replace").decode(encoding)
    except LookupError:
        return text


def report_lines(contents: Contents, *, with_races: bool = True, with_metrics: bool = True) -> list[Line]:
    """The tables, the details if they are wanted, and the summary."""
    requests = console_table(contents.latency) + _warm_up_lines(contents)
    requests += listeners_note(contents.latency) if requests else []
    lines: list[Line] = []
    metrics = metric_lines(contents.latency.metrics) if with_metrics else []
    for table in filter(
        None,
        [
            metrics,
            requests,
            *console_tables(contents.breakdown),
            split_lines(contents.run),
            *election_lines(contents.elections),
        ],
    ):
        lines += [("bold", table[0]), *(("", text) for text in table[1:]), ("", "")]
    if wants_details():
        lines += [*detail_lines(contents, with_races=with_races), ("", "")]
    return _printable(lines) + answer_lines(contents)


def _warm_up_lines(contents: Contents) -> list[str]:
    if contents.with_warm_up is None:
        return []
    omitted = contents.with_warm_up.summary().count - contents.latency.summary().count
    return [f"not counted: {some(omitted, 'request')} in the warm-up"] if omitted else []


def answer_lines(contents: Contents, *, with_report: bool = True) -> list[Line]:
    """The lines from the remarks to the path of the report."""
    page = contents.run.file(REPORT_HTML)
    report = (
        str(page) if page.exists() else f"not written; see `swarmproof report {system.quote(str(contents.run.path))}`"
    )
    summary = summary_of(contents)
    if not wants_details():
        summary = summary.reworded(partial(with_short_names, names=contents.request_names))
    losses = contents.loss_file and str(contents.run.file(contents.loss_file))
    paths = (report, losses) if with_report else ()
    return _printable(summary_lines(summary, *paths, is_complete=wants_details()))


def detail_lines(contents: Contents, *, with_races: bool = True) -> list[Line]:
    """Every failure, fault, ledger, threshold and check."""
    lines = failed_lines(contents.failures)
    lines += [("", labelled("redirect", text)) for text in (*bad_redirects(contents), other_pages(contents)) if text]
    lines += [("", labelled("forms", text)) for text in filter(None, [forms_text(contents, is_complete=True)])]
    lines += [("", labelled("slow", example_text(example, contents.run))) for example in shown_examples(contents)]
    lines += [line for fault in contents.faults for line in _fault(contents, fault)]
    lines += [("yellow", labelled("originals", text)) for text in kept_originals(contents)]
    lines += outage_lines({name: spread.to_json() for name, spread in contents.info.recovery.items()})
    lines += [("", labelled("breaker", text)) for text in breaker_lines(contents.breakers, contents.start_ns)]
    lines += [("", labelled("ledger", text)) for text in ledger_lines(contents.stored)]
    lines += [("", labelled(label, text)) for label, text in account_lines(contents)]
    lines += load_lines(contents.load)
    lines += reply_lines(contents.violations)
    lines += threshold_lines(contents.stored.check("thresholds"))
    lines += [("dim", labelled("note", note)) for note in contents.notes]
    return _printable(lines + _verdict(contents, with_races=with_races))


def _printable(lines: list[Line]) -> list[Line]:
    return [(style, printable(encodable(text))) for style, text in lines]


def _fault(contents: Contents, fault: FaultRecord) -> list[Line]:
    style = "" if fault.took_effect else "yellow"
    deploy = [("", labelled("deploy", text)) for text in deploy_lines(contents, fault)]
    return [(style, labelled("fault", fault_summary(contents, fault))), *deploy]


def _verdict(contents: Contents, *, with_races: bool) -> list[Line]:
    """The checks, the counterexample, and the totals."""
    result = contents.result
    if result.exit_code is None:
        return []
    lines = [
        (style, text if place else labelled("checks", text.lstrip()))
        for place, (style, text) in enumerate(check_lines(contents.stored))
    ]
    lines += explanation_lines(contents.stored)
    if contents.stored.verdict == "invalid":
        lines += because_lines(contents.example)
    if with_races:
        lines += race_lines(contents.stored)
    return [*lines, *result_lines(result, contents.clients_saw)]


def _coloured(style: str, text: str) -> Text:
    """The line in its style; of a verdict line only the verdict itself is coloured."""
    label, _, rest = text.partition(" ")
    if label == "verdict":
        word, gap, tail = rest.partition("   ")
        return Text.assemble("verdict ", (word, style), gap, tail)
    return Text(text, style=style)
