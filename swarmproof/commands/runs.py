"""`swarmproof report RUN...` and `swarmproof compare RUN_A RUN_B`: from run directories to lines, pages and JSON."""

import json
import os
from collections.abc import Sequence
from pathlib import Path

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_VALID
from swarmproof.records.exports import write_exports
from swarmproof.records.run_directory import RUN_JSON, RunDirectory, RunDirectoryError, write_atomically
from swarmproof.records.storage.replacing import replacing, write_output
from swarmproof.report import print_report
from swarmproof.report.causes.overload import examine_overload
from swarmproof.report.comparison.change import read_change
from swarmproof.report.comparison.outputs.console import comparison_lines, trend_lines
from swarmproof.report.comparison.outputs.markdown import comparison_markdown, trend_markdown
from swarmproof.report.comparison.outputs.pages import comparison_page, trend_page
from swarmproof.report.comparison.result.of_pair import result_of_pair
from swarmproof.report.comparison.result.of_trend import TrendResult, result_of_trend
from swarmproof.report.contents import read_contents
from swarmproof.report.markdown import run_markdown, write_markdown
from swarmproof.report.outcome import draft_missing_losses, draft_reports
from swarmproof.report.text.printer import Printer

#: The page of several runs, in the folder that holds them all.
TREND_HTML = "trend.html"


def report_runs(
    paths: Sequence[Path], printer: Printer, *, html: Path | None, as_json: bool, markdown: Path | None = None
) -> int:
    """One run: its report again. Several: a table and a page of their trend. Errors: RunDirectoryError.

    Returns the exit code, which only an error of ours makes another than 0.
    """
    runs = _open(paths)
    all_contents = [read_contents(run) for run in runs]
    is_report = len(runs) == 1 and html is None and not as_json
    trend = None if is_report else result_of_trend(all_contents, with_changes=as_json)
    if markdown is not None:
        for contents in all_contents:
            examine_overload(contents)
        summaries = [trend_markdown(trend)] if trend and runs[1:] else []
        _write(markdown, "\n".join([*summaries, *map(run_markdown, all_contents)]), "--markdown")
    if trend is None:
        (contents,) = all_contents
        try:
            with replacing(runs[0].path) as new:
                draft_missing_losses(contents, new)
                draft_reports(contents, new)
        except OSError as error:
            raise RunDirectoryError(
                f"cannot write the report into {runs[0].path}: {error.strerror}; copy the run to a writable directory"
            ) from error
        finally:
            print_report(runs[0], printer.out, contents)
        if new.kept:
            printer.warn(new.kept.text)
    elif as_json:
        printer.write(json.dumps(trend.to_json(), indent=2) + "\n")
    else:
        _show_trend(trend, runs, printer, html)
    return EXIT_HARNESS if any(contents.has_own_error for contents in all_contents) else EXIT_VALID


def renew_exports(run: RunDirectory, printer: Printer) -> None:
    """Write the files of `report --exports`. Errors: RunDirectoryError, OSError."""
    with replacing(run.path) as new:
        write_exports(run, into=new.drafts)
    if new.kept:
        printer.warn(new.kept.text)


def trend_of_paths(paths: Sequence[Path], printer: Printer, html: Path | None, markdown: Path | None) -> list[Path]:
    """Show the trend of the run directories among the paths, if any, and return the other paths."""
    if runs := [path for path in paths if (path / RUN_JSON).is_file()]:
        opened = _open(runs)
        trend = result_of_trend([read_contents(run) for run in opened])
        if markdown is not None:
            _write(markdown, trend_markdown(trend), "--markdown")
        _show_trend(trend, opened, printer, html)
    return [path for path in _without_page(paths) if path not in runs]


def _open(paths: Sequence[Path]) -> list[RunDirectory]:
    return list({run.path: run for run in map(RunDirectory.open, _without_page(paths))}.values())  # `latest` repeats


def _without_page(paths: Sequence[Path]) -> Sequence[Path]:
    """`runs/*` also matches the page that the previous call wrote."""
    return [path for path in paths if not (path.name == TREND_HTML and path.is_file())] or paths


def _show_trend(trend: TrendResult, runs: Sequence[RunDirectory], printer: Printer, html: Path | None) -> None:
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
    result = result_of_pair(a, b, changes)
    if as_json:
        printer.write(json.dumps(result.to_json(), indent=2) + "\n")
    else:
        for line in comparison_lines(result):
            printer.result(line)
    if markdown is not None:
        _write(markdown, comparison_markdown(result), "--markdown")
    if html is not None:
        _write(html, comparison_page(result, a, b))
        if not as_json:
            printer.result(f"page    {html}")
    return result.exit_code


def _write(path: Path, text: str, option: str = "--html") -> None:
    try:
        if option == "--markdown":  # it may have to be appended to
            write_markdown(path, text)
        elif kept := write_output(path, lambda draft: write_atomically(draft, text))[1]:
            Printer().warn(kept.text)
    except OSError as error:
        raise RunDirectoryError(f"cannot write {path}: {error.strerror}; choose another with {option}") from error
