"""What `swarmproof check`, `report` and `export` do with a stored run or a history file."""

import json
import sys
from collections.abc import Sequence
from pathlib import Path

from swarmproof.core.details import wants_details
from swarmproof.core.exit_codes import EXIT_HARNESS, worst
from swarmproof.core.machine_errors import cannot_write
from swarmproof.core.portable.text import write_utf8
from swarmproof.judge import Verdict
from swarmproof.judge.claims import why_uncheckable
from swarmproof.judge.exports import write_export
from swarmproof.judge.files import judge_file
from swarmproof.judge.judging import UNLISTED, draft_lost_writes, draft_verdict, judge_run, replaced_claims
from swarmproof.judge.rechecking.amended import recheck
from swarmproof.records.histories.operations import HistoryError
from swarmproof.records.measurements.latency.loader import LatencyLoader
from swarmproof.records.run_directory import (
    JUNIT_XML,
    REPORT_HTML,
    VERDICT_JSON,
    RunDirectory,
    RunDirectoryError,
)
from swarmproof.records.storage.formats import check_run_formats
from swarmproof.records.storage.replacing import Kept, Replacement, replacing, write_output
from swarmproof.report.contents import BROKEN, Contents
from swarmproof.report.json_values import mapping
from swarmproof.report.reading import read_contents
from swarmproof.report.result import result_of
from swarmproof.report.stored_verdict import StoredVerdict
from swarmproof.report.text.console import answer_lines, print_lines
from swarmproof.report.text.lines import (
    because_lines,
    check_lines,
    explanation_lines,
    failed_lines,
    labelled,
    load_lines,
    race_lines,
    result_lines,
)
from swarmproof.report.text.printer import Printer
from swarmproof.report.topics.load_account import account_lines
lazy from swarmproof.report import write_html, write_junit

EXPORT_NAME = "history.jsonl"


def draft_reports(contents: Contents, new: Replacement) -> None:
    """Write report.html and junit.xml. Errors: OSError."""
    contents.result_folders.append(new.drafts)
    write_junit(new.drafts, contents)
    write_html(new.drafts, contents)


def draft_missing_losses(contents: Contents, new: Replacement) -> None:
    """Write lost-writes.csv if a run with losses lacks it, as those up to 0.7.0 do. Errors: OSError."""
    if contents.has_loss_file or not contents.stored.may_name_lost_writes:
        return
    try:
        verdict = judge_run(RunDirectory(contents.run.path), LatencyLoader())
        if StoredVerdict.from_json(verdict.to_json()).lost_writes == contents.stored.lost_writes:
            if unlisted := draft_lost_writes(verdict, new):
                contents.add_own_error(unlisted)
            return
        why = "the records now give another count than the stored verdict; `swarmproof check` renews both"
    except (HistoryError, RunDirectoryError) as error:
        why = str(error)
    contents.notes.append(note := f"{UNLISTED}: {why}")
    contents.warnings.append(note)


def _replace_verdict(
    run: RunDirectory, verdict: Verdict, loader: LatencyLoader, *, with_reports: bool
) -> tuple[Kept | None, str]:
    """Write verdict.json. With `with_reports`, a changed result also rebuilds the run's reports. Errors: OSError.

    Returns the earlier files, and why the lost writes could not be listed.
    """
    with replacing(run.path) as new:
        unlisted = draft_verdict(run, verdict, new)
        has_changed = new.drafts.file(VERDICT_JSON).exists() and _stored_outcome(new.drafts) != _stored_outcome(run)
        if with_reports and has_changed and any(run.file(name).exists() for name in (JUNIT_XML, REPORT_HTML)):
            draft_reports(read_contents(run, verdict, loader=loader), new)
    return new.kept, unlisted


def _stored_outcome(run: RunDirectory) -> object:
    try:
        stored = StoredVerdict.from_json(mapping(run.read_json(VERDICT_JSON)))
    except BROKEN:
        return None
    return result_of(stored), [(check.name, check.verdict) for check in stored.checks]


def check_path(
    path: Path,
    printer: Printer,
    *,
    as_json: bool = False,
    model: str | None = None,
    initial: str | None = None,
    claims: str | None = None,
    store: bool = True,
    tolerate: Sequence[str] = (),
    thresholds: Sequence[tuple[str, str]] = (),
) -> int:
    """Check a run directory or a history file, print the result and return the exit code.

    `as_json` prints the text of verdict.json. `claims` replaces the plan's consistency model. With `store`, the result
    replaces the run's verdict.json, which is kept, unless it rests on later marks, `tolerate` or `thresholds`. A
    directory that cannot be written, such as an archive, is still checked. Errors: HistoryError, RunDirectoryError.
    """
    warnings: list[str] = []
    amended = kept = None
    unlisted = ""
    if path.is_dir():
        if given := [flag for flag, value in (("--model", model), ("--initial", initial)) if value is not None]:
            raise RunDirectoryError(
                f"{path} is a directory; only a history file can be checked with {' and '.join(given)}"
            )
        run, loader = RunDirectory.open(path), LatencyLoader()
        amended = recheck(run, loader, tolerate=tolerate, thresholds=thresholds, claims=claims)
        verdict = amended.verdict if amended else judge_run(run, loader, claims=claims)
        store = store and not amended
        if why := why_uncheckable(claims, [one.workload for one in verdict.claimed]):
            raise RunDirectoryError(f"{path}: {why}")
        # The reports stay, so that a weaker claim cannot hide a violation from a CI job that collects them.
        has_other_claim = bool(claims and replaced_claims(run, verdict))
        try:
            if store:
                kept, unlisted = _replace_verdict(run, verdict, loader, with_reports=not has_other_claim)
        except OSError as error:
            warnings = [cannot_write(f"{VERDICT_JSON} into {run.path}", error)]
        if store and has_other_claim and not warnings and not as_json:
            warnings = [
                f"{VERDICT_JSON} now has the result for {claims!r}, which the run did not claim, and the reports "
                "are unchanged; a check without --claims restores it, and --no-store only prints the result"
            ]
    elif path.exists() and (tolerate or thresholds):
        raise RunDirectoryError(f"{path} is a file; only a run directory can be checked with --tolerate or --threshold")
    elif path.exists():
        verdict = judge_file(path, model=model, initial=initial, claims=claims)
    else:
        raise RunDirectoryError(f"{path} does not exist; expected a run directory or a history file")
    exit_code = verdict.exit_code
    if as_json:  # scripts may read both output streams as JSON
        print(json.dumps(verdict.to_json() | ({"earlier_result": str(kept.folder)} if kept else {}), indent=1))
    else:
        contents = (
            read_contents(run, verdict, loader=loader, amended=amended) if path.is_dir() else _of_history(verdict)
        )
        _show(verdict, contents, printer, with_report=path.is_dir() and not (claims or amended))
        exit_code = worst(exit_code, EXIT_HARNESS) if contents.has_own_error else exit_code
        warnings += [kept.text] if kept else []
    for sentence in filter(None, [*warnings, unlisted]):
        printer.warn(sentence)
    return exit_code


def _of_history(verdict: Verdict) -> Contents:
    contents = Contents(RunDirectory(Path()))
    contents.use_verdict(verdict)
    return contents


def _show(verdict: Verdict, contents: Contents, printer: Printer, *, with_report: bool) -> None:
    if verdict.taken_for:
        printer.say(f"detected as {verdict.taken_for}")
    if wants_details():
        found = StoredVerdict.from_json(verdict.to_json())
        for _, text in check_lines(found, label=False):
            printer.say(text)
        for _, text in [*explanation_lines(found), *because_lines(contents.example), *race_lines(found)]:
            printer.evidence(text)
        for problem in verdict.harness_problems:
            printer.error(problem)
        account = [("", labelled(label, text)) for label, text in account_lines(contents)]
        measured = failed_lines(contents.failures) + account + load_lines(contents.load)
        notes = [("", labelled("note", note)) for note in contents.warnings]
        for _, text in [*measured, *notes, *result_lines(contents.result), ("", "")]:
            printer.result(text)
    print_lines(answer_lines(contents, with_report=with_report), printer.out)


def export(path: Path, output: Path | None) -> tuple[int, Path | None]:
    """Write the history of a run as JSON lines; how many operations and where (`-` is stdout, None).

    `check_path` gives the run's verdict for that file. Errors: HistoryError, RunDirectoryError.
    """
    run = RunDirectory.open(path)
    if output is not None and str(output) == "-":
        write_utf8()
        return write_export(run, sys.stdout), None
    target = output or run.file(EXPORT_NAME)

    def write(draft: Path) -> int:
        with draft.open("w", encoding="utf-8") as file:
            return write_export(run, file)

    check_run_formats(run)
    try:
        count, kept = write_output(target, write)
    except OSError as error:
        raise RunDirectoryError(f"cannot write {target}: {error.strerror}; choose another with --output") from error
    if kept:
        Printer().warn(kept.text)
    return count, target
