"""A run directory as the reports see it: read once, with a note for everything that is missing or broken."""

import contextlib
import csv
import os
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final

from swarmproof.core.labels import labels_text
from swarmproof.core.listing import name_some
from swarmproof.core.portable import system
from swarmproof.core.redaction import redact_data
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages.deadline import recovery_deadline
from swarmproof.judge.verdict import Amendments, Verdict
from swarmproof.records.breakdown.table import Breakdown, breakdown_of
from swarmproof.records.derived.planned_work import PlannedWork
from swarmproof.records.derived.reach import FaultReach
from swarmproof.records.examples.stored import Example, read_examples
from swarmproof.records.histories.operations import HistoryError
from swarmproof.records.hops import HopRecord, read_hops
from swarmproof.records.integrity.damage import needs_cross_check, open_salvaged
from swarmproof.records.marks import MARKS_JSONL
from swarmproof.records.measurements.breakers import Breakers, read_breakers
from swarmproof.records.measurements.evidence import UNREPORTED
from swarmproof.records.measurements.histogram import supports
from swarmproof.records.measurements.latency import FAILED, LatencyStore
from swarmproof.records.measurements.latency.loader import LatencyLoader
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.violations import Violation, read_violations
from swarmproof.records.run.faults import FaultRecord, read_faults_and_spikes
from swarmproof.records.run.internal_errors import bug_text
from swarmproof.records.run.leadership import Leader, read_leaders
from swarmproof.records.run.observations import Observation, read_observations
from swarmproof.records.run.phases import TERMINATED, WARM_UP, phases_between
from swarmproof.records.run.progress import read_totals
from swarmproof.records.run.resources import RESOURCES_JSONL, ResourceReader, ServiceUsage
from swarmproof.records.run.run_info import RunInfo, Spread
from swarmproof.records.run.service_kinds import EXIT
from swarmproof.records.run_directory import (
    CONTROL_SOCKET,
    COUNTEREXAMPLE_JSON,
    LOST_WRITES_CSV,
    OUTAGES_CSV,
    PROGRESS_JSONL,
    RUN_JSON,
    VERDICT_JSON,
    RunDirectory,
    RunDirectoryError,
)
from swarmproof.records.storage.formats import check_run_formats
from swarmproof.records.storage.salvage import SalvagedRun
from swarmproof.report.changes.table import ChangeTable, change_table
from swarmproof.report.elections.measuring import Election, measure_elections
from swarmproof.report.failures import Failure, failures_of
from swarmproof.report.json_values import mapping
from swarmproof.report.numbers import count, duration
from swarmproof.report.overload.detection import overload_at_peak
from swarmproof.report.overload.wording import ShownOverload, describe_overload
from swarmproof.report.result import Result, result_of
from swarmproof.report.stored_verdict import Counterexample, StoredVerdict
lazy from swarmproof.judge.case import Case
lazy from swarmproof.judge.judging import verdict_of
lazy from swarmproof.judge.outages.costs import summary_of
lazy from swarmproof.judge.rechecking.amended import recheck

if TYPE_CHECKING:
    from swarmproof.judge.rechecking.amended import Recheck

#: What a file that was never written by us may raise when it is taken apart.
BROKEN: Final = (
    *(OSError, ValueError, TypeError, KeyError, AttributeError, IndexError, OverflowError, RecursionError),
    RunDirectoryError,
)

#: A load generator writes a line of progress every second; one that is silent for longer than this is gone.
_GONE_AFTER_S: Final = 10.0
_EVIDENCE: Final = ("invalid_keys", "unknown_keys", "losses")


@dataclass(slots=True, eq=False)
class Contents:
    """What there is of a run. ``notes`` are sentences about what there is not."""

    run: RunDirectory
    facts: dict[str, Any] = field(default_factory=dict)
    verdict: dict[str, Any] = field(default_factory=dict)
    counterexample: dict[str, Any] | None = None
    faults: list[FaultRecord] = field(default_factory=list)
    latency: LatencyStore = field(default_factory=LatencyStore)
    violations: dict[tuple[str, str], int] = field(default_factory=dict)
    examples: list[Violation] = field(default_factory=list)
    progress: list[dict[str, Any]] = field(default_factory=list)
    leaders: list[Leader] = field(default_factory=list)
    outages: list[dict[str, str]] = field(default_factory=list)
    breakers: Breakers = field(default_factory=Breakers)
    notes: list[str] = field(default_factory=list)
    #: Harness errors that are in no file, such as a report that could not be written.
    problems: list[str] = field(default_factory=list)
    services: dict[str, ServiceUsage] = field(default_factory=dict)
    #: By the name of each damaged record file, what is wrong with it.
    damage: dict[str, str] = field(default_factory=dict)
    is_unfinished: bool = field(default=False, init=False)
    #: Those of `notes` that deserve a line beside the answers: they are unusual, and no finding repeats them.
    warnings: list[str] = field(default_factory=list, init=False)
    #: All response times, if `latency` leaves out a warm-up.
    with_warm_up: LatencyStore | None = field(default=None, init=False)
    #: Whether an error of ours has cost the reports a part.
    has_own_error: bool = field(default=False, init=False)
    failure_examples: list[Example] = field(default_factory=list, init=False)
    #: None for a run that has recorded none.
    hops: HopRecord | None = field(default=None, init=False)
    #: Where the run's results are: its directory, and that of any drafts that are about to join them.
    result_folders: list[RunDirectory] = field(default_factory=list)
    _result: tuple[str, Result] | None = field(default=None, init=False)
    _changes: ChangeTable | None = field(default=None, init=False)
    _breakdown: Breakdown | None = field(default=None, init=False)
    _elections: list[Election] | None = field(default=None, init=False)
    _overload: ShownOverload | None = field(default=None, init=False)

    def use_verdict(self, verdict: Verdict) -> None:
        """Show this verdict in place of the stored one."""
        self.verdict = _redacted(VERDICT_JSON, verdict.to_json())
        self.counterexample = _redacted(COUNTEREXAMPLE_JSON, verdict.counterexample)

    def add_own_error(self, sentence: str) -> None:
        """The reports go on without the part that failed. The verdict stays, but the result is no pass."""
        if sentence not in self.problems:
            self.has_own_error = True
            self.problems.append(sentence)
            self.warnings.append(sentence)

    @property
    def stored(self) -> StoredVerdict:
        """verdict.json with typed fields; `verdict` is the same as a dictionary."""
        return StoredVerdict.from_json(self.verdict)

    @property
    def has_loss_file(self) -> bool:
        return any(os.path.isfile(folder.file(LOST_WRITES_CSV)) for folder in self.result_folders)

    @property
    def loss_file(self) -> str:
        """The name of the file with the lost writes; "" if there is none, or this verdict has no loss."""
        return LOST_WRITES_CSV if self.has_loss_file and self.stored.has_lost_writes else ""

    @property
    def example(self) -> Counterexample:
        """counterexample.json with typed fields. It is false if there is none."""
        return Counterexample.from_json(self.counterexample or {})

    @property
    def result(self) -> Result:
        """The one result that every output shows. It is kept until one of its inputs changes."""
        info = self.info
        inputs = self.stored, [*info.harness_problems, *self.problems], info.load.locust_exit
        key = repr(inputs)
        if self._result is None or self._result[0] != key:
            self._result = key, result_of(*inputs)
        return self._result[1]

    @property
    def changes(self) -> ChangeTable:
        """Each request and task by phase. It is kept, because it takes passes over all latencies."""
        if self._changes is None:
            slowdowns = self.stored.check("liveness").facts.recovery.slowdowns
            self._changes = change_table(self.latency, self.faults, slowdowns, self.reach)
        return self._changes

    @property
    def reach(self) -> FaultReach:
        """Which faults and servers a request name or a user class can have met."""
        return FaultReach(self.info, self.latency)

    @property
    def breakdown(self) -> Breakdown:
        """The requests by user class and by stage. It is kept, like `changes`."""
        if self._breakdown is None:
            self._breakdown = breakdown_of(self.with_warm_up or self.latency, self.info.load)
        return self._breakdown

    @property
    def elections(self) -> list[Election]:
        """The requests during the election after each kill of a leader. It is kept, because it reads the history."""
        if self._elections is None:
            latency = self.with_warm_up or self.latency
            self._elections = measure_elections(
                self.run, self.info, latency, self.faults, self.leaders, damaged=self.damage
            )
        return self._elections

    @property
    def overload(self) -> ShownOverload:
        """The overload at the highest load, if the response times show one. It is kept, like `changes`."""
        if self._overload is None:
            self._overload = ShownOverload()
            try:
                whole = self.with_warm_up or self.latency.whole_run
                if found := overload_at_peak(whole, self.info.load, self.faults):
                    self._overload = describe_overload(found, self.info, self.stored)
            except Exception as error:  # the verdict must still be shown
                self.add_own_error(bug_text(error, "the overload check"))
        return self._overload

    @property
    def raised_calls(self) -> int:
        """The calls that failed with an exception, and that their client did not report as requests."""
        seconds, first_s = self.latency.evidence.raised_calls(*UNREPORTED), int(self.latency.span().begin_s)
        return sum(number for at_s, number in seconds.items() if at_s >= first_s)

    @property
    def clients_saw(self) -> str:
        """Requests, failures, p99 and the longest outage, in one line."""
        if not self.latency.operations():
            return "no requests were recorded"
        total = self.latency.summary()
        parts = [f"{count(total.failed)} of {count(total.count)} requests failed"]
        if attempts := self.latency.count_in(Role.CONNECT, FAILED):
            parts[0] += f" (besides {count(attempts)} failed connection attempt{'s' * (attempts > 1)})"
        if raised := self.raised_calls:
            parts.append(f"{count(raised)} more raised an error")
        if refused := self.latency.refused.count():
            parts.append(f"the circuit breaker refused {count(refused)} more")
        if total.unknown:
            parts.append(f"{count(total.unknown)} with unknown outcome")
        if supports(self.latency.histogram().total, 99):
            parts.append(f"p99 {duration(total.p99_us)}")
        return "; ".join(filter(None, [", ".join(parts), self.stored.check("liveness").brief]))

    @property
    def info(self) -> RunInfo:
        """run.json with typed fields; `facts` is the same as a dictionary."""
        return RunInfo.from_json(self.facts)

    @property
    def load(self) -> dict[str, Any]:
        return self.info.load.to_json()

    @property
    def failures(self) -> list[Failure]:
        """What failed, and why, the most frequent reason first."""
        return failures_of(self.load, self.failure_examples)

    @property
    def request_names(self) -> set[str]:
        """Including those of the warm-up, and failed ones beyond the limit on names."""
        failed = {f"{error.type} {error.operation}" for error in self.info.load.errors}
        return failed.union((self.with_warm_up or self.latency).operations())

    @property
    def title(self) -> str:
        """For people: a run without a plan is called after its directory. Its labels follow."""
        title = self._given_title or self.run.path.name
        return f"{title} ({labels_text(self.info.labels)})" if self.info.labels else title

    @property
    def scenario(self) -> str:
        """What all runs of a plan, or of a locustfile, have in common."""
        return self._given_title or self.info.load.locustfile or self.run.path.name

    @property
    def _given_title(self) -> str:
        info = self.info
        return info.title or info.name if info.stored_plan.title is None else info.stored_plan.title

    @property
    def start_ns(self) -> int | None:
        """The monotonic moment that all times of the report count from; None when nothing happened at all."""
        if (start_ns := self.info.zero_ns) is not None:
            return start_ns
        seconds = self.latency.seconds()
        if seconds:
            return seconds[0] * NS_PER_S
        return self.faults[0].requested_ns if self.faults else None

    def problem_note(self, problem: str) -> str:
        """The message about a process that died names who failed."""
        return problem if problem in (self.info.unexpected_deaths or ()) else f"harness error: {problem}"

    def elapsed_s(self, at_ns: int) -> float:
        return (at_ns - (self.start_ns or 0)) / NS_PER_S

    def fault_at_s(self, fault: FaultRecord) -> float:
        return self.elapsed_s(fault.effect_ns if fault.effect_ns is not None else fault.requested_ns)

    @property
    def checks(self) -> list[dict[str, Any]]:
        return [check.to_json() for check in self.stored.checks]


def start_time(contents: Contents) -> float | None:
    """Seconds since the epoch, None when the run does not say."""
    times = contents.info.start_time, contents.info.load.start_time
    return next((float(at_s) for at_s in times if at_s is not None), None)


def read_contents(
    run: RunDirectory,
    verdict: Verdict | None = None,
    *,
    loader: LatencyLoader | None = None,
    amended: Recheck | None = None,
    shows_result: bool = True,
) -> Contents:
    """Read a run; missing or damaged files become `notes`. Errors: RunDirectoryError for a newer format.

    `verdict` takes the place of the stored one, and so does that of `amended`. Without either, a run to which marks
    were added is checked again with them. A caller that only compares figures saves time with `shows_result=False`.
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
    if shows_result:
        _ = contents.overload  # an error in it changes the result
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


def _redacted(name: str, value: Any) -> Any:
    """Verdicts of earlier releases may quote secrets. What only looks like one in a counterexample is evidence."""
    if name == RUN_JSON or not isinstance(value, dict):
        return value
    return {
        key: redact_data({key: item}, known_only=name == COUNTEREXAMPLE_JSON or key in _EVIDENCE).popitem()[1]
        for key, item in value.items()
    }


def _read_object(contents: Contents, name: str, missing: str) -> dict[str, Any]:
    try:
        value = _redacted(name, contents.run.read_json(name))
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
