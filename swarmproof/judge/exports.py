"""A run as one file of JSON lines, and the verdict on that file, which is the verdict on the run.

The first line holds what the operations do not show: the claim, how far the final reads got, and the results of the
checks that need the run's other records, with any later marks. Operations on keys follow, then those of each further
workload.
"""

import json
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import IO, Any, Final

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.claims import KEYS, LINEARIZABLE, claim_in, stated_in
from swarmproof.judge.finding import Finding
from swarmproof.judge.foreign import own
from swarmproof.judge.judging import assess_run, verdict_of
from swarmproof.judge.observations.rulings import Ruling
from swarmproof.judge.parts.divided_history import read_in_parts
from swarmproof.judge.public_check import as_checks
from swarmproof.judge.rechecking.marked import with_marks
from swarmproof.judge.rechecking.unexcused import without_excuses
from swarmproof.judge.run_events import as_line, gathered, with_models
from swarmproof.judge.verdict import INVARIANT, NOT_APPLICABLE, SEVERITY, Amendments, Check, Verdict, plural
from swarmproof.records.histories.events import read_event_fields
from swarmproof.records.histories.history import user_operations
from swarmproof.records.histories.jsonl import HEADER, read_jsonl, write_gap, write_jsonl
from swarmproof.records.histories.ledgers import LEDGER
from swarmproof.records.histories.operations import HistoryError, Operation, read_operations
from swarmproof.records.marks import later_marks
from swarmproof.records.measurements.latency.loader import LatencyLoader
from swarmproof.records.run import old_texts
from swarmproof.records.run.faults import FaultPeriod
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.formats import EXPORT_FORMAT
from swarmproof.records.storage.saved_files import opened_as_utf8

#: Far above the numbers that processes give their clients.
_RENUMBERED_FROM: Final = 1 << 40


def write_export(run: RunDirectory, file: IO[str]) -> int:
    """Gives the number of operations written. Errors: HistoryError, RunDirectoryError, OSError."""
    loader = LatencyLoader()
    case = Case.of_run(run, loader=loader)
    header = RunInfo(
        claims=case.stated,
        claims_stated=case.stated is not None,
        workloads=case.workloads,
        operations=case.operations,
        start_ns=case.start_ns,
        final_reads=case.info.final_reads,
        tolerate=case.info.tolerate or None,  # type: ignore[arg-type]  # None leaves the key out
        labels=case.info.labels or None,  # type: ignore[arg-type]
        limits=case.scope_limits(),
        harness_problems=case.harness_problems(),
        damaged_files=case.damage or None,  # type: ignore[arg-type]
    ).to_json()
    header |= case.info.only_final_reads().to_json()  # with its damage, for a reader that ignores `checks`
    header |= _results_of_run(run, case, loader)
    if case.info.tolerates_lost_workers and (lost := case.info.load.lost_workers):
        header |= RunInfo(load=LoadInfo(lost_workers=lost)).to_json()
    if LEDGER in case.workloads:
        header["fault_periods"] = case.fault_periods
    if keys := case.older_data.get(KEYS):
        header["keys_with_older_data"] = keys
    if objects := {workload: names for workload, names in case.older_data.items() if workload != KEYS}:
        header["objects_with_older_data"] = objects
    run = case.run or run  # the same records, as far as they are whole
    operations = user_operations(run)
    is_earlier = case.info.is_before_stated_claims
    if is_earlier and len(case.outline):
        # The export of a run of an earlier release keeps every line that it had; readers skip the probes.
        header["probe_keys"] = sorted({one.key for one in read_operations(run)} - set(case.outline.keys))
        operations = read_operations(run)
    _write_line({HEADER: header} | EXPORT_FORMAT.stamp({}), file)
    if case.unsalvaged_workers:
        write_gap(case.unsalvaged_workers, file)
    count = write_jsonl(_as_judged(case, operations, attempts=not is_earlier or case.claim != LINEARIZABLE), file)
    for model, event in with_models(read_event_fields(run), case.clock_errors_ns):
        _write_line(as_line(event, model), file)
        count += 1
    return count


def _results_of_run(run: RunDirectory, case: Case, loader: LatencyLoader) -> dict[str, Any]:
    """Return the header's entries for the checks that need more than a history, and for any later marks."""
    entries: dict[str, Any] = {}
    if marks := later_marks(run):
        both = with_marks(run, case, marks, loader)
        checks = both.judged(lambda one: Verdict(as_checks(assess_run(one)))).assessments
        entries["later_marks"] = {"names": [mark.target for mark in marks], "fault_periods": both.marked.fault_periods}
    else:
        checks = assess_run(case)
    return {"checks": [header_entry(check) for check in checks if check.verdict != NOT_APPLICABLE]} | entries


def judge_export(path: Path, header: dict[str, Any], claims: str | None) -> Verdict:
    """`claims` replaces the claim in the header. Errors: HistoryError."""
    try:
        recorded = [recorded_check(one) for one in header.get("checks", ())]
        periods = [FaultPeriod(*one) for one in header.get("fault_periods", ())]
        marks = dict(header.get("later_marks", ()))
        marked_periods = [FaultPeriod(*one) for one in marks.get("fault_periods", ())]
        amendments = Amendments(marks=list(map(str, marks["names"]))) if marks else None
        older = dict(header.get("objects_with_older_data", ())) | {KEYS: header.get("keys_with_older_data", ())}
        older = {workload: list(map(str, names)) for workload, names in older.items()}
    except (KeyError, TypeError, ValueError, OverflowError) as error:
        raise HistoryError(f"{path}:1: the checks of the run cannot be read: {error!r}") from error
    operations = read_jsonl(path)
    history = read_in_parts(operations, sessions=claim_in(claims or stated_in(header)) != LINEARIZABLE)
    events = None
    if operations.has_other_models:
        try:
            with opened_as_utf8(path) as file:
                events = gathered(own.events_with_models(file))
        except (HistoryError, OSError, TypeError, LookupError, OverflowError) as error:
            raise HistoryError(f"{path}: {error}") from error

    def case_with(faults: list[FaultPeriod]) -> Case:
        case = Case(history, facts=header, events=events, unsalvaged=operations.unsalvaged_workers, claim=claims)
        case.fault_periods, case.older_data = faults, older
        return case

    case = case_with(periods)
    if (written := case.info.operations) is not None and case.operations < written:
        raise HistoryError(
            f"{path}: it has only {case.operations} of the run's {plural(written, 'operation')}; "
            "export it again, or remove the first line to check this part"
        )
    verdict = verdict_of(case, recorded)
    if amendments and LEDGER in case.workloads:  # the other workloads are judged without the times of faults
        verdict = without_excuses(verdict_of(case_with(marked_periods), recorded), verdict)
    verdict.amendments = amendments
    verdict.taken_for = f"JSON lines of swarmproof, {' and '.join(case.workloads)}" if events else ""
    return verdict


def header_entry(check: Assessment) -> dict[str, Any]:
    """Leave out the evidence, whose size has no bound."""
    entry = {name: getattr(check, name) for name in ("name", "verdict", "reason", "brief", "not_checked", "family")}
    entry["findings"] = [finding.to_json() for finding in check.all_findings()]
    return entry | ({"observations": [ruling.to_json() for ruling in check.rulings]} if check.rulings else {})


def recorded_check(entry: dict[str, Any]) -> Check:
    """Errors: KeyError, TypeError or ValueError for what `header_entry` did not write."""
    name, verdict, reason, brief = (str(entry[key]) for key in ("name", "verdict", "reason", "brief"))
    if verdict not in SEVERITY:
        raise ValueError(f"there is no verdict {verdict}")
    return Check(
        name,
        verdict,
        reason,
        brief=brief,
        not_checked=tuple(map(str, entry["not_checked"])),
        rulings=tuple(map(Ruling.from_json, entry.get("observations", ()))),
        family=str(entry.get("family", INVARIANT if old_texts.is_invariant(name) else "")),
        findings=tuple(map(Finding.from_json, entry.get("findings", ()))),
    )


def _write_line(line: dict[str, Any], file: IO[str]) -> None:
    file.write(json.dumps(line, ensure_ascii=False, separators=(",", ":")) + "\n")


def _as_judged(case: Case, operations: Iterable[Operation], *, attempts: bool) -> Iterator[Operation]:
    """The operations of a run, each with the interval in which it surely took place, each client with a number of its
    own: workers count theirs from 0.

    `attempts`: also how often each was sent, which only matters where sessions do.
    The format has no times before 0. What would begin or end before is put there: no two change their order by it.
    """
    owner: dict[int, str] = {}
    given: dict[tuple[str, int], int] = {}
    for operation in operations:
        who = operation.process, operation.client
        if who not in given:
            given[who] = operation.client
            if owner.setdefault(operation.client, operation.process) != operation.process:
                given[who] = _RENUMBERED_FROM + len(given)
        operation.client = given[who]
        operation.attempts = operation.attempts if attempts else 1
        wrong_ns = case.clock_errors_ns.get(operation.process, 0)
        operation.call_ns = max(0, operation.call_ns - wrong_ns)
        if operation.return_ns is not None:
            operation.return_ns = max(0, operation.return_ns + wrong_ns)
        yield operation
