"""`swarmproof report RUN...` and `swarmproof compare RUN_A RUN_B`: from run directories to lines, pages and JSON."""

import json
import os
from collections.abc import Iterator, Sequence
from pathlib import Path

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_VALID
from swarmproof.records.exports import write_exports
from swarmproof.records.run_directory import RUN_JSON, RunDirectory, RunDirectoryError, write_atomically
from swarmproof.records.storage.replacing import replacing, write_output
from swarmproof.report import print_report
from swarmproof.report.comparison.change import read_change
from swarmproof.report.comparison.outputs.console import comparison_lines, trend_lines
from swarmproof.report.comparison.outputs.markdown import comparison_markdown, trend_markdown
from swarmproof.report.comparison.outputs.pages import comparison_page, trend_page
from swarmproof.report.comparison.result.of_pair import result_of_pair
from swarmproof.report.comparison.result.of_trend import TrendResult, result_of_trend
from swarmproof.report.contents import Contents
from swarmproof.report.markdown import run_markdown, write_markdown
from swarmproof.report.outcome import draft_missing_losses, draft_reports
from swarmproof.report.reading import read_contents, read_figures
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
    if len(runs) == 1 and html is None and not as_json:
        has_own_error = _report_run(runs[0], printer, markdown)
    else:
        has_own_error = _report_trend(runs, printer, html, markdown, as_json=as_json)
    return EXIT_HARNESS if has_own_error else EXIT_VALID


def _report_run(run: RunDirectory, printer: Printer, markdown: Path | None) -> bool:
    """Return whether there was an error of ours."""
    contents = read_contents(run)
    if markdown is not None:
        _write(markdown, run_markdown(contents), "--markdown")
    try:
        with replacing(run.path) as new:
            draft_missing_losses(contents, new)
            draft_reports(contents, new)
    except OSError as error:
        raise RunDirectoryError(
            f"cannot write the report into {run.path}: {error.strerror}; copy the run to a writable directory"
        ) from error
    finally:
        print_report(run, printer.out, contents)
    if new.kept:
        printer.warn(new.kept.text)
    return contents.has_own_error


def _report_trend(
    runs: Sequence[RunDirectory], printer: Printer, html: Path | None, markdown: Path | None, *, as_json: bool
) -> bool:
    """Return whether there was an error of ours."""
    summaries: list[str] = []
    errors: list[bool] = []

    def one_at_a_time() -> Iterator[Contents]:
        for contents in map(read_figures if markdown is None else read_contents, runs):
            yield contents
            if markdown is not None:
                summaries.append(run_markdown(contents))
            errors.append(contents.has_own_error)

    trend = result_of_trend(one_at_a_time(), with_changes=as_json)
    if markdown is not None:
        _write(markdown, "\n".join([trend_markdown(trend), *summaries] if runs[1:] else summaries), "--markdown")
    if as_json:
        printer.write(json.dumps(trend.to_json(), indent=2) + "\n")
    else:
        _show_trend(trend, runs, printer, html)
    return any(errors)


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
        trend = result_of_trend(map(read_figures, opened))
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
    a, b = (read_figures(RunDirectory.open(path)) for path in (first, second))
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
