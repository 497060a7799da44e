"""From a run directory to what a person sees: the verdict, the table, the report's files, and the exit code."""

import json
import sys
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from swarmproof.exit_codes import EXIT_HARNESS, EXIT_INVALID
from swarmproof.judge import Verdict, judge
from swarmproof.judge.claims import why_uncheckable
from swarmproof.judge.exports import write_export
from swarmproof.judge.files import judge_file
from swarmproof.judge.judging import write_verdict
from swarmproof.records.operations import HistoryError
from swarmproof.records.run_directory import (
    JUNIT_XML,
    REPORT_HTML,
    VERDICT_JSON,
    RunDirectory,
    RunDirectoryError,
    write_atomically,
)
from swarmproof.redaction import redact_data
from swarmproof.report.contents import Contents, read_contents
from swarmproof.report.lines import because_lines, check_lines, closing_lines, explanation_lines
from swarmproof.report.printer import Printer
from swarmproof.report.result import result_of

EXPORT_NAME = "history.jsonl"


def judge_and_report(
    run: RunDirectory, printer: Printer, problems: Sequence[str] = (), markdown: Path | None = None
) -> int:
    """Judge `run`, write its files, print the result; the exit code of the verdict, 3 when it cannot be judged.

    The verdict is told whatever cannot be written; then that is, and the exit code is 3 unless something was proven.
    `problems`: harness errors that run.json may lack. `markdown`: where a summary goes.
    """
    return report_run(run, printer, problems, markdown)[0]


def report_run(
    run: RunDirectory, printer: Printer, problems: Sequence[str], markdown: Path | None
) -> tuple[int, Contents]:
    """As `judge_and_report`, and also returns what the report was made from."""
    from swarmproof.report import print_report, write_html, write_junit
    from swarmproof.report.markdown import run_markdown

    try:
        verdict = judge(run, write=False)
    except (HistoryError, RunDirectoryError) as error:
        problems = [*problems, f"cannot check this run: {error}"]
        for problem in problems:
            printer.error(problem)
        return EXIT_HARNESS, Contents(run, problems=problems)
    unwritten = written_or_why(run, lambda: write_verdict(run, verdict), VERDICT_JSON)
    contents = read_contents(run)
    contents.problems = problems = [*problems, *unwritten]

    def write_files() -> Iterator[str]:
        # The smaller file first: a full disk may still have room for it.
        yield from written_or_why(run, lambda: write_junit(run, contents), JUNIT_XML)
        yield from written_or_why(run, lambda: write_html(run, contents), REPORT_HTML)
        if markdown is not None:
            try:
                write_atomically(markdown, run_markdown(contents))
            except OSError as error:
                yield f"cannot write {markdown}: {error.strerror or error}; choose another with --markdown"

    if failed := list(write_files()):
        problems += failed
        list(write_files())  # those that were written get the headline of the harness error
    for problem in problems:
        printer.error(problem)
    printer.say("")
    if unwritten:
        contents.verdict = redact_data(verdict.to_json())
        show_verdict(verdict, printer, problems)
    else:
        print_report(run, printer.out, contents=contents)
    return EXIT_HARNESS if problems and verdict.exit_code != EXIT_INVALID else verdict.exit_code, contents


def written_or_why(run: RunDirectory, write: Callable[[], object], what: str) -> list[str]:
    """[] when `write` could, else one sentence."""
    try:
        write()
    except OSError as error:
        return [f"cannot write {what} into {run.path}: {error.strerror or error}"]
    return []


def write_reports(run: RunDirectory) -> None:
    """report.html and junit.xml, from what the run directory holds."""
    from swarmproof.report import write_html, write_junit

    contents = read_contents(run)
    write_html(run, contents)
    write_junit(run, contents)


def check_path(
    path: Path,
    printer: Printer,
    *,
    as_json: bool = False,
    model: str | None = None,
    initial: str | None = None,
    claims: str | None = None,
) -> int:
    """Judge a run directory, or a history in a file, again; the exit code. `as_json`: print verdict.json's text.
    `claims`: what the store promises, in the place of what the plan says.

    A directory that cannot be written, an archive for instance, is judged all the same.
    Errors: HistoryError, RunDirectoryError.
    """
    unwritten: list[str] = []
    if path.is_dir():
        run = RunDirectory.open(path)
        verdict = judge(run, write=False, claims=claims)
        if why := why_uncheckable(claims, [one.workload for one in verdict.claimed]):
            raise RunDirectoryError(f"{path}: {why}")
        unwritten = written_or_why(run, lambda: write_verdict(run, verdict), VERDICT_JSON)
    elif path.exists():
        verdict = judge_file(path, model=model, initial=initial, claims=claims)
    else:
        raise RunDirectoryError(f"{path} does not exist; expected a run directory or a history file")
    if as_json:
        print(json.dumps(verdict.to_json(), indent=1))
    else:
        show_verdict(verdict, printer)
    for sentence in unwritten:
        printer.warn(sentence)
    return verdict.exit_code


def show_verdict(verdict: Verdict, printer: Printer, problems: Sequence[str] = ()) -> None:
    """Each check with its reason, then the counterexample and the block that ends a run."""
    found = verdict.to_json()
    if verdict.taken_for:
        printer.say(f"detected as {verdict.taken_for}")
    for _, text in check_lines(found, label=False):
        printer.say(text)
    for _, text in [*explanation_lines(found), *because_lines(verdict.counterexample)]:
        printer.evidence(text)
    for problem in verdict.harness_problems:
        printer.error(problem)
    for _, text in closing_lines(result_of(found, problems)):
        printer.result(text)


def export(path: Path, output: Path | None) -> tuple[int, Path | None]:
    """Write the history of a run as JSON lines; how many operations and where (`-` is stdout, None).

    `check_path` gives the run's verdict for that file. Errors: HistoryError, RunDirectoryError.
    """
    run = RunDirectory.open(path)
    if output is not None and str(output) == "-":
        return write_export(run, sys.stdout), None
    target = output or run.file(EXPORT_NAME)
    try:
        with target.open("w", encoding="utf-8") as file:
            return write_export(run, file), target
    except OSError as error:
        raise RunDirectoryError(f"cannot write {target}: {error.strerror}; choose another with --output") from error
