"""Reads a run directory for the reports, with a note for everything that is missing or broken."""

import contextlib
import csv
import os
import time
from collections import Counter
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final

from swarmproof.core.listing import name_some
from swarmproof.core.portable import system
from swarmproof.core.redaction import redact_data
from swarmproof.judge.outages.deadline import recovery_deadline
from swarmproof.judge.verdict import Amendments, Verdict
from swarmproof.records.derived.planned_work import PlannedWork
from swarmproof.records.examples.stored import read_examples
from swarmproof.records.histories.operations import HistoryError
from swarmproof.records.hops import read_hops
from swarmproof.records.integrity.damage import needs_cross_check, open_salvaged
from swarmproof.records.marks import MARKS_JSONL
from swarmproof.records.measurements.breakers import Breakers, read_breakers
from swarmproof.records.measurements.latency import FAILED, LatencyStore
from swarmproof.records.measurements.latency.loader import LatencyLoader
from swarmproof.records.measurements.violations import Violation, read_violations
from swarmproof.records.run.faults import read_faults_and_spikes
from swarmproof.records.run.leadership import read_leaders
from swarmproof.records.run.observations import Observation, read_observations
from swarmproof.records.run.phases import TERMINATED, WARM_UP, phases_between
from swarmproof.records.run.progress import read_totals
from swarmproof.records.run.resources import RESOURCES_JSONL, ResourceReader, ServiceUsage
from swarmproof.records.run.run_info import RunInfo, Spread
from swarmproof.records.run.service_kinds import EXIT
from swarmproof.records.run_directory import (
    CONTROL_SOCKET,
    COUNTEREXAMPLE_JSON,
    OUTAGES_CSV,
    PROGRESS_JSONL,
    RUN_JSON,
    VERDICT_JSON,
    RunDirectory,
    RunDirectoryError,
)
from swarmproof.records.storage.formats import check_run_formats
from swarmproof.records.storage.salvage import SalvagedRun
from swarmproof.report.causes.search import causes_of
from swarmproof.report.contents import BROKEN, Contents, redacted
from swarmproof.report.json_values import mapping
from swarmproof.report.numbers import count
lazy from swarmproof.judge.case import Case
lazy from swarmproof.judge.judging import verdict_of
lazy from swarmproof.judge.outages.costs import summary_of
lazy from swarmproof.judge.rechecking.amended import recheck

if TYPE_CHECKING:
    from swarmproof.judge.rechecking.amended import Recheck

#: A load generator writes a line of progress every second; one that is silent for longer than this is gone.
_GONE_AFTER_S: Final = 10.0


def read_contents(
    run: RunDirectory,
    verdict: Verdict | None = None,
    *,
    loader: LatencyLoader | None = None,
    amended: Recheck | None = None,
) -> Contents:
    """Read all that a result shows: `read_figures`, and then `causes_of`."""
    contents = read_figures(run, verdict, loader=loader, amended=amended)
    causes_of(contents)
    return contents


def read_figures(
    run: RunDirectory,
    verdict: Verdict | None = None,
    *,
    loader: LatencyLoader | None = None,
    amended: Recheck | None = None,
) -> Contents:
    """Read a run; missing or damaged files become `notes`. Errors: RunDirectoryError for a newer format.

    `verdict` takes the place of the stored one, and so does that of `amended`. Without either, a run to which marks
    were added is checked again with them.
    """
    check_run_formats(run)
    run, info = open_salvaged(run)
    contents = Contents(run, damage=run.damage, result_folders=[run])
    contents.failure_examples = read_examples(run)
    contents.hops = read_hops(run)
    contents.facts = _read_object(contents, RUN_JSON, "the run's configuration is unknown (no run.json)")
    if verdict is None:
        missing = f"the run has not been judged yet; run `swarmproof check {system.quote(str(run.path))}`"
        contents.verdict = _read_object(contents, VERDICT_JSON, missing)
        contents.counterexample = _read_object(contents, COUNTEREXAMPLE_JSON, "") or None
    else:
        contents.use_verdict(verdict)

    contents.faults = _read(contents, "faults", lambda: read_faults_and_spikes(run), [])
    _end_exited_instances(contents)
    loader = loader or LatencyLoader()
    contents.latency = _read(contents, "latencies", lambda: loader.load(run), LatencyStore())
    earlier, failed = len(contents.notes), contents.latency.outcomes()[FAILED]
    _leave_out_warm_up(contents)
    if info.load.pauses_ns:
        store = contents.latency
        store.pauses = PlannedWork(info.load, store).working_span(store.span(), ()).pauses
    if not contents.latency.operations():
        contents.notes.append("no response times were recorded, so there are no percentiles")
    routine = contents.notes[earlier:] if failed == contents.latency.outcomes()[FAILED] else []
    contents.notes += contents.latency.metrics.notes(contents.latency.span(), contents.start_ns)
    nothing: tuple[Counter[tuple[str, str]], list[Violation]] = (Counter(), [])
    counts, contents.examples = _read(contents, "violations", lambda: read_violations(run), nothing)
    contents.violations = dict(counts)
    contents.progress = _read(contents, "progress", lambda: read_totals(run), [])
    contents.leaders = _read(contents, "leaders", lambda: read_leaders(run), [])
    contents.outages = _read(contents, "outages", lambda: redact_data(_read_outages(run)), [])
    contents.services = _read(contents, "resource samples", lambda: _read_services(contents), {})
    contents.breakers = _read(contents, "circuit breakers", lambda: read_breakers(run), Breakers())
    contents.breakers.complete(contents.with_warm_up or contents.latency)
    if contents.verdict and verdict is None and amended is None:
        _renew_verdict(contents, run, info, loader)
        if run.file(MARKS_JSONL).exists():
            amended = _read(contents, "later marks", lambda: _with_later_marks(contents, loader), None)
    if amended:
        _amend(contents, amended)
    _divide_by_marks(contents)
    contents.warnings = [note for note in contents.notes if note not in routine]
    contents.notes += [text for name, text in contents.damage.items() if name != RUN_JSON]  # that has its note
    contents.notes += map(contents.problem_note, contents.info.harness_problems)
    if damaged := contents.info.damaged:
        contents.notes.append(
            f"{RUN_JSON} is damaged: {count(len(damaged))} of its values were ignored, such as {damaged[0]}"
        )
    if ending := _why_unfinished(contents):
        contents.notes.insert(0, ending)
        contents.is_unfinished = True
    return contents


def _with_later_marks(contents: Contents, loader: LatencyLoader) -> Recheck | None:
    try:
        amended = recheck(contents.run, loader)
    except HistoryError as error:
        raise RunDirectoryError(str(error)) from error
    contents.problems += contents.stored.harness_problems  # some are in no other file
    return amended


def _amend(contents: Contents, amended: Recheck) -> None:
    contents.use_verdict(amended.verdict)
    contents.notes.insert(0, _describe(contents.stored.amendments))
    changes = amended.changes
    if costs := amended.costs:
        contents.faults = costs.faults
        _end_exited_instances(contents)
        contents.outages = [{key: "" if cell is None else str(cell) for key, cell in row.items()} for row in costs.rows]
        changes |= RunInfo(recovery={name: Spread.from_json(one) for name, one in summary_of(costs.rows).items()})
    contents.facts = (contents.info | changes).to_json()


def _describe(added: Amendments) -> str:
    parts = [f"--tolerate {system.quote(name)}" for name in added.tolerate]
    parts += [f"--threshold {system.quote(limit)}" for limit in added.thresholds]
    if names := [f'"{name}"' for name in added.marks]:
        parts.insert(0, f"the mark{'s' * (len(names) > 1)} {name_some(names)} (added later, in {MARKS_JSONL})")
    return f"checked with {' and '.join(parts)}; {VERDICT_JSON} still has the run's own verdict"


def _divide_by_marks(contents: Contents) -> None:
    """The recorded phases lack the marks that were added or moved after the load."""
    info, faults = contents.info, [one for one in contents.faults if one.took_effect and not one.is_scheduled_load]
    if not (info.phases and any(fault.is_mark for fault in faults)):
        return
    first, end_ns = info.phases[0], info.phases[-1].end_ns
    begin_ns, deadline = faults[0].requested_ns, recovery_deadline(info, faults)
    warm_ns = min(first.end_ns if first.name == WARM_UP else first.begin_ns, begin_ns)
    ends_ns = (warm_ns, begin_ns, *(round(min(at_ns, end_ns)) for at_ns in (deadline.healed_ns, deadline.at_ns)))
    contents.facts = (info | RunInfo(phases=phases_between(first.begin_ns, ends_ns, end_ns))).to_json()


def _renew_verdict(contents: Contents, run: SalvagedRun, info: RunInfo, loader: LatencyLoader) -> None:
    """Check the run again, without storing the result, if its records have damage that verdict.json does not know."""
    known = contents.stored.check("records").facts.damaged_files
    if contents.damage.items() <= known.items() and not needs_cross_check(run, info):
        return
    try:
        case = Case.of_run(run, loader=loader)
        contents.damage |= case.damage
        case.damage |= contents.damage
        if contents.damage.items() <= known.items():
            return
        verdict = verdict_of(case)
    except (HistoryError, *BROKEN) as error:
        if contents.damage:
            contents.verdict, contents.counterexample = {}, None
            contents.notes.append(f"the stored verdict no longer applies, and the run cannot be checked: {error}")
        return
    contents.use_verdict(verdict)


def _read[T](contents: Contents, what: str, read: Callable[[], T], nothing: T) -> T:
    """What `read` gives, or `nothing` and a note."""
    try:
        return read()
    except BROKEN as error:
        reason = error.strerror if isinstance(error, OSError) else error
        contents.notes.append(f"the {what} of this run cannot be read: {reason or type(error).__name__}")
        return nothing


def _end_exited_instances(contents: Contents) -> None:
    """The record of a deploy lacks the exits after its end."""
    if deploys := [fault.deploy for fault in contents.faults if fault.deploy]:
        found: list[Observation] = _read(contents, "observations", lambda: read_observations(contents.run), [])
        for one in found:
            for deploy in deploys:
                if one.kind == EXIT and one.from_ns is not None:
                    deploy.note_exit(one.subject, one.from_ns)


def _read_services(contents: Contents) -> dict[str, ServiceUsage]:
    reader = ResourceReader(contents.run, contents.start_ns or 0)
    services = reader.read(contents.latency.end_ns)
    if reader.damaged_lines:
        contents.notes.append(f"{RESOURCES_JSONL} is damaged: {count(reader.damaged_lines)} of its lines were skipped")
    return services


def _read_outages(run: RunDirectory) -> list[dict[str, str]]:
    try:
        with run.file(OUTAGES_CSV).open(encoding="utf-8", newline="") as file:
            rows = list(csv.DictReader(file))
    except FileNotFoundError:
        return []
    return [{str(key): value or "" for key, value in row.items() if isinstance(value, str | None)} for row in rows]


def _leave_out_warm_up(contents: Contents) -> None:
    whole, contents.latency = contents.latency, contents.latency.measured()
    if contents.latency is not whole:
        contents.with_warm_up = whole
        length_s = contents.elapsed_s(contents.latency.start_ns or 0)
        before, after = whole.summary(), contents.latency.summary()
        contents.notes.append(
            f"warm-up: figures and thresholds omit the first {length_s:.1f} s "
            f"({count(before.count - after.count)} requests, {count(before.failed - after.failed)} failed); "
            "the verdict covers them"
        )


def _why_unfinished(contents: Contents) -> str:
    """One sentence about a run that has not ended as runs do, "" for all others."""
    info, run = contents.info, contents.run
    if info.ending.cause == TERMINATED and not contents.verdict:
        return "the run did not finish: a signal terminated it, so these results are partial"
    is_supervised = info.start_ns is not None
    if (info.end_ns if is_supervised else info.load.end_ns) is not None or contents.verdict:
        return ""
    silent_s = None
    with contextlib.suppress(OSError):
        silent_s = time.time() - run.file(PROGRESS_JSONL).stat().st_mtime
    if silent_s is not None and silent_s < _GONE_AFTER_S:
        last = contents.progress[-1].get("elapsed_s") if contents.progress else None
        so_far = f"its first {last:.0f} s" if isinstance(last, int | float) else "the data so far"
        return f"the run is in progress; this shows {so_far}"
    if silent_s is None and os.path.lexists(run.file(CONTROL_SOCKET)):
        return "the run has just started: there is no load yet"
    if silent_s is None and not contents.latency.operations():
        return "no load was recorded: the run ended early, or this is not a run directory"
    return "the run did not finish: it crashed or was killed without recording a cause; the results are partial"


def _read_object(contents: Contents, name: str, missing: str) -> dict[str, Any]:
    try:
        value = redacted(name, contents.run.read_json(name))
    except OSError as error:
        contents.notes.append(f"{name} cannot be read: {error.strerror or error}")
        return {}
    except (RunDirectoryError, UnicodeDecodeError, RecursionError) as error:
        contents.notes.append(str(error))
        return {}
    if value is None and missing:
        contents.notes.append(missing)
    elif not isinstance(value, dict | None):
        contents.notes.append(f"{name} does not contain a JSON object")
    return mapping(value)
