"""The conclusion of a run, whichever way it was started: from its directory to one result and all of its outputs.

    outages.csv -> records.json -> checks -> verdict.json -> Result -> reports, console, exit code

Every output is rendered from `Contents.result`, so none can show success while another shows a failure.
"""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.core.machine_errors import cannot_write, remedy_in
from swarmproof.judge import Verdict
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.judging import draft_lost_writes, judge_run, judge_under_locust, write_verdict
from swarmproof.judge.outages.costs import write_outages
from swarmproof.records.histories.operations import HistoryError
from swarmproof.records.integrity.damage import open_salvaged
from swarmproof.records.integrity.file_list import RECORDS_JSON, write_file_list
from swarmproof.records.junit_file import requested_junit_file
from swarmproof.records.measurements.latency.loader import LatencyLoader
from swarmproof.records.run.load_info import LoadInfo, LocustExit
from swarmproof.records.run.run_info import RunInfo, Spread, update_load_info, update_run_info
from swarmproof.records.run_directory import (
    COUNTEREXAMPLE_JSON,
    JUNIT_XML,
    LOST_WRITES_CSV,
    OUTAGES_CSV,
    REPORT_HTML,
    RUN_JSON,
    VERDICT_JSON,
    RunDirectory,
    RunDirectoryError,
    write_atomically,
)
from swarmproof.records.storage.replacing import EARLIER, replacing, set_aside
from swarmproof.records.storage.salvage import SalvagedRun
from swarmproof.report.causes.search import causes_of
from swarmproof.report.contents import Contents
from swarmproof.report.junit import render_junit, write_junit
from swarmproof.report.pages.html import write_html
from swarmproof.report.reading import read_figures
from swarmproof.report.result import Result
from swarmproof.report.text.console import print_report
from swarmproof.report.text.printer import Printer
from swarmproof.report.text.progress_bar import progress_bar
lazy from swarmproof.report.markdown import run_markdown, write_markdown


@dataclass(frozen=True)
class Conclusion:
    """The result of a run, and the records that it was derived from."""

    result: Result
    contents: Contents

    @property
    def exit_code(self) -> int:
        return EXIT_HARNESS if self.result.exit_code is None else self.result.exit_code

    @property
    def code_for_locust(self) -> int:
        return EXIT_HARNESS if self.result.code_for_locust is None else self.result.code_for_locust


def conclude(
    run: RunDirectory,
    printer: Printer,
    *,
    problems: Sequence[str] = (),
    markdown: Path | None = None,
    loader: LatencyLoader | None = None,
) -> Conclusion:
    """Check a run whose final reads are done, write its reports and print the result.

    `problems` are harness errors that run.json may lack. A record that cannot be read or a file that cannot be written
    is one more harness error, and is not raised. `markdown` is the file of `--markdown`.
    """
    problems, loader = list(problems), loader or LatencyLoader()
    with _noting_errors(problems, f"{EARLIER}/ into {run.path}"):
        # Left by a `check` during the load, or by an earlier run in the same `--run-dir`.
        if kept := set_aside(run.path, (VERDICT_JSON, COUNTEREXAMPLE_JSON, LOST_WRITES_CSV, JUNIT_XML, REPORT_HTML)):
            printer.warn(kept.text)
    with progress_bar([run.path], printer):
        with _noting_errors(problems, f"{OUTAGES_CSV} into {run.path}"):
            salvaged = SalvagedRun(run.path)  # the check reports any damage
            spreads = write_outages(salvaged, loader=loader)
            recovery = {column: Spread.from_json(spread) for column, spread in spreads.items()}
            update_run_info(run, RunInfo(recovery=recovery))
        with _noting_errors(problems, f"{RECORDS_JSON} into {run.path}"):
            write_file_list(run)
        conclusion = judge_and_publish(run, printer, problems, markdown, loader=loader)
    limits = conclusion.contents.stored.check(thresholds.NAME).to_json()
    with contextlib.suppress(OSError, RunDirectoryError):  # these only repeat verdict.json
        update_run_info(run, RunInfo(exit=conclusion.exit_code, threshold_results=limits))
    return conclusion


def judge_and_publish(
    run: RunDirectory,
    printer: Printer,
    problems: Sequence[str],
    markdown: Path | None = None,
    *,
    loader: LatencyLoader | None = None,
) -> Conclusion:
    """The part of `conclude` that follows the measurement of the outages."""
    problems, verdict = list(dict.fromkeys(problems)), None
    loader = loader or LatencyLoader()
    try:
        verdict = _judge(run, loader, problems)
    except (HistoryError, RunDirectoryError) as error:
        problems.append(f"cannot check this run: {error}")
    else:
        with _noting_errors(problems, f"{LOST_WRITES_CSV} into {run.path}"):
            _store_lost_writes(run, verdict, problems)
    unstored = _store(run, verdict, problems)
    problems += unstored
    contents = read_figures(run, verdict if unstored else None, loader=loader)
    problems += [problem for problem in contents.problems if problem not in problems]
    contents.problems = problems
    if verdict is None:
        contents.verdict = {}
    causes_of(contents)
    if contents.has_own_error:
        _store(run, verdict, problems)
    if failed := _write_reports(contents) or _write_summary(contents, markdown):
        problems += failed
        _store(run, verdict, problems)  # the files that can be written must show this harness error too
        _write_reports(contents)
        problems += [problem for problem in _write_summary(contents, markdown) if problem not in problems]
    for problem in sorted(problems, key=lambda problem: not remedy_in(problem)):
        if printer.quiet or problem not in (contents.info.unexpected_deaths or ()):  # printed when it happened
            printer.error(problem)
    printer.say("")
    print_report(run, printer.out, contents=contents)
    return Conclusion(contents.result, contents)


def _judge(run: RunDirectory, loader: LatencyLoader, problems: list[str]) -> Verdict:
    """Under plain `locust`, also store the verdict's part in the exit code of that process."""
    _, info = open_salvaged(run)
    if info.load.locust_exit is None or not info.has_default_limit:
        return judge_run(run, loader)
    verdict, code = judge_under_locust(run, loader)
    with _noting_errors(problems, f"{RUN_JSON} into {run.path}"):
        update_load_info(run, LoadInfo(locust_exit=info.load.locust_exit | LocustExit(verdict_code=code)))
    return verdict


def _store(run: RunDirectory, verdict: Verdict | None, problems: Sequence[str]) -> list[str]:
    """Write verdict.json, with `problems` among its harness errors. Returns why that failed, if it did."""
    failed: list[str] = []
    if verdict is not None:
        verdict.harness_problems = list(dict.fromkeys([*verdict.harness_problems, *problems]))
        with _noting_errors(failed, f"{VERDICT_JSON} into {run.path}"):
            write_verdict(run, verdict)
    return failed


def _store_lost_writes(run: RunDirectory, verdict: Verdict, problems: list[str]) -> None:
    if verdict.lost_write_lists:
        with replacing(run.path) as new:
            if unlisted := draft_lost_writes(verdict, new):
                problems.append(unlisted)


def _write_reports(contents: Contents) -> list[str]:
    """Returns a sentence for each file that could not be written. The small ones go first, for a nearly full disk."""
    run, failed = contents.run, list[str]()
    with _noting_errors(failed, f"{JUNIT_XML} into {run.path}"):
        write_junit(run, contents)
    if junit := requested_junit_file(run):
        with _noting_errors(failed, str(junit), "; choose another with --junit-xml"):
            write_atomically(junit, render_junit(contents))
    with _noting_errors(failed, f"{REPORT_HTML} into {run.path}"):
        write_html(run, contents)
    return failed


def _write_summary(contents: Contents, markdown: Path | None) -> list[str]:
    """Write the file of `--markdown`. Call it last: what is appended to a step summary cannot be corrected."""
    failed = list[str]()
    if markdown is not None:
        with _noting_errors(failed, str(markdown), "; choose another with --markdown"):
            write_markdown(markdown, run_markdown(contents))
    return failed


@contextlib.contextmanager
def _noting_errors(problems: list[str], file: str, advice: str = "") -> Iterator[None]:
    """Add to `problems` why the block could not read the records or write `file`."""
    try:
        yield
    except (HistoryError, RunDirectoryError) as error:
        problems.append(str(error))
    except OSError as error:
        problems.append(cannot_write(file, error) + advice)
