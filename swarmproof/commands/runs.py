"""`swarmproof report RUN...` and `swarmproof compare RUN_A RUN_B`: from run directories to lines, pages and JSON."""

import json
import os
from collections.abc import Sequence
from pathlib import Path

from swarmproof.core.exit_codes import EXIT_UNKNOWN
from swarmproof.records.exports import write_exports
from swarmproof.records.run_directory import RUN_JSON, RunDirectory, RunDirectoryError, write_atomically
from swarmproof.records.storage.replacing import replacing, write_output
from swarmproof.report import print_report
from swarmproof.report.comparison.advice import next_steps
from swarmproof.report.comparison.comparing import compare
from swarmproof.report.comparison.gate import judge_runs, read_change
from swarmproof.report.comparison.periods import Timing
from swarmproof.report.comparison.several_html import comparison_page, trend_page
from swarmproof.report.comparison.several_text import comparison_lines, gate_lines, trend_lines, wrapped_lines
from swarmproof.report.comparison.trend_of_runs import trend_of
from swarmproof.report.contents import read_contents
from swarmproof.report.markdown import comparison_markdown, run_markdown, write_markdown
from swarmproof.report.outcome import write_reports
from swarmproof.report.text.printer import Printer

#: The page of several runs, in the folder that holds them all.
TREND_HTML = "trend.html"


def report_runs(
    paths: Sequence[Path], printer: Printer, *, html: Path | None, as_json: bool, markdown: Path | None = None
) -> None:
    """One run: its report again. Several: a table and a page of their trend. Errors: RunDirectoryError."""
    runs = _open(paths)
    if markdown is not None:
        _write(markdown, "\n".join(run_markdown(read_contents(run)) for run in runs), "--markdown")
    if as_json:
        trend = trend_of([read_contents(run) for run in runs], with_changes=True)
        printer.write(json.dumps(trend.to_json(), indent=2) + "\n")
        return
    if len(runs) == 1 and html is None:
        contents = read_contents(runs[0])
        try:
            with replacing(runs[0].path) as new:
                write_reports(new.drafts, contents)
        except OSError as error:
            raise RunDirectoryError(
                f"cannot write the report into {runs[0].path}: {error.strerror}; copy the run to a writable directory"
            ) from error
        finally:
            print_report(runs[0], printer.out, contents)
        if new.kept:
            printer.warn(new.kept.text)
        return
    _show_trend(runs, printer, html)


def renew_exports(run: RunDirectory, printer: Printer) -> None:
    """Write the files of `report --exports`. Errors: RunDirectoryError, OSError."""
    with replacing(run.path) as new:
        write_exports(run, into=new.drafts)
    if new.kept:
        printer.warn(new.kept.text)


def trend_of_paths(paths: Sequence[Path], printer: Printer, html: Path | None) -> list[Path]:
    """Show the trend of the run directories among the paths, if any, and return the other paths."""
    if runs := [path for path in paths if (path / RUN_JSON).is_file()]:
        _show_trend(_open(runs), printer, html)
    return [path for path in _without_page(paths) if path not in runs]


def _open(paths: Sequence[Path]) -> list[RunDirectory]:
    return list({run.path: run for run in map(RunDirectory.open, _without_page(paths))}.values())  # `latest` repeats


def _without_page(paths: Sequence[Path]) -> Sequence[Path]:
    """`runs/*` also matches the page that the previous call wrote."""
    return [path for path in paths if not (path.name == TREND_HTML and path.is_file())] or paths


def _show_trend(runs: Sequence[RunDirectory], printer: Printer, html: Path | None) -> None:
    trend = trend_of([read_contents(run) for run in runs])
    for line in trend_lines(trend):
        printer.result(line)
    page = html or Path(os.path.commonpath([run.path.parent for run in runs])) / TREND_HTML
    _write(page, trend_page(trend))
    printer.result(f"page    {page}")


def compare_runs(
    first: Path,
    second: Path,
    printer: Printer,
    *,
    html: Path | None,
    as_json: bool,
    markdown: Path | None = None,
    limits: Sequence[str] = (),
) -> int:
    """Two runs side by side; the exit code, which only `limits` can make another than 0.

    Errors: GateError, RunDirectoryError.
    """
    changes = [read_change(text) for text in limits]
    a, b = (read_contents(RunDirectory.open(path)) for path in (first, second))
    found = compare(a, b)
    outcomes, code = judge_runs(changes, a, b)
    steps = list(next_steps(changes, outcomes, a, b)) if code == EXIT_UNKNOWN else []
    if as_json:
        gate: dict[str, object] = {"fail_if": [one.to_json() for one in outcomes]} if outcomes else {}
        gate |= {"next": steps} if steps else {}
        printer.write(json.dumps(found.to_json() | gate, indent=2) + "\n")
    else:
        for line in comparison_lines(found):
            printer.result(line)
        for one in outcomes:
            for line in gate_lines(one, with_passed=found.timing is not Timing.SEPARATE):
                printer.result(line)
        for line in (line for step in steps for line in wrapped_lines("next", step)):
            printer.result(line)
    if markdown is not None:
        _write(markdown, comparison_markdown(found, outcomes), "--markdown")
    if html is not None:
        _write(html, comparison_page(found, a, b))
        if not as_json:
            printer.result(f"page    {html}")
    return code


def _write(path: Path, text: str, option: str = "--html") -> None:
    try:
        if option == "--markdown":  # it may have to be appended to
            write_markdown(path, text)
        elif kept := write_output(path, lambda draft: write_atomically(draft, text))[1]:
            Printer().warn(kept.text)
    except OSError as error:
        raise RunDirectoryError(f"cannot write {path}: {error.strerror}; choose another with {option}") from error
