"""Finds out whether the records of a run are complete.

A finished run is compared with its list of files. A run of an earlier release has none, so its files are compared with
one another.
"""

import contextlib
from typing import Final

from swarmproof.records.clocks import CLOCKS_JSON
from swarmproof.records.integrity.file_list import RECORDS_JSON, compare_with_file_list, record_files
from swarmproof.records.measurements.latency import RESPONSE, LatencyStore
from swarmproof.records.run.phases import TERMINATED
from swarmproof.records.run.progress import read_totals
from swarmproof.records.run.run_info import RunInfo, read_run_info
from swarmproof.records.run_directory import (
    LATENCY_HLOG,
    PROGRESS_JSONL,
    REQUESTS_JSON,
    RUN_JSON,
    RunDirectory,
    RunDirectoryError,
)
from swarmproof.records.storage.appending import describe_stopped, stopped_in
from swarmproof.records.storage.salvage import SalvagedRun, note_damage, salvaging
from swarmproof.records.storage.streams import note_cut_record

#: Only a load leaves these. A directory without them and without run.json is a bare history.
_SIGNS_OF_A_RUN: Final = (RECORDS_JSON, PROGRESS_JSONL, LATENCY_HLOG)
#: The names of processes with users begin like this.
_WITH_USERS: Final = ("worker-", "standalone-")


def open_salvaged(source: RunDirectory) -> tuple[SalvagedRun, RunInfo]:
    """Return the run with the damage that is known without decoding its records, and what is left of run.json.

    Errors: RunDirectoryError for a newer format.
    """
    run, info = SalvagedRun(source.path), RunInfo()
    for name, error in stopped_in(run.path).items():
        run.damage[name] = describe_stopped(name, error)
    with salvaging(run, run.file(RUN_JSON), RunDirectoryError):
        info = read_run_info(run)
    if not info and any(run.file(name).exists() for name in _SIGNS_OF_A_RUN):
        note_damage(run, run.file(RUN_JSON), "is empty" if run.file(RUN_JSON).exists() else "is missing")
    run.is_listed = compare_with_file_list(run)
    if not run.is_listed:
        if info.lists_records and not is_unfinished(info):
            note_damage(run, run.file(RECORDS_JSON), "is missing: it was deleted, or the run did not finish")
        for path in record_files(run).values():
            if path.suffix == ".msgpack":
                note_cut_record(run, path)
    return run, info


def is_unfinished(info: RunInfo) -> bool:
    """Return whether the run was terminated, or a load began and its generator or supervisor recorded no end."""
    if info.ending.cause == TERMINATED:
        return True
    load = info.load
    has_begun = bool(load.role) and load.start_ns is not None
    return (has_begun and load.end_ns is None) or (bool(info.plan) and has_begun and info.end_ns is None)


def note_short_histories(run: SalvagedRun, info: RunInfo, latency: LatencyStore) -> None:
    """Note the histories that were shorter than their writers said when the list of files was made."""
    if not run.is_listed or info.load.unsalvaged_workers:  # the rest may be on its way, or is known to be lost
        return
    present = record_files(run)
    for process, counts in latency.evidence.counts.processes.items():
        for folder, written in counts.history_bytes.items():
            name = f"{folder}/{process}.msgpack"
            with salvaging(run, run.file(name)):
                if (size := present[name].stat().st_size if name in present else 0) < written:
                    note_damage(run, run.file(name), f"is cut short: it has {size} of {written} bytes")


def needs_cross_check(run: SalvagedRun, info: RunInfo) -> bool:
    """Return whether `cross_check` applies: to a real run that has no list, and no known reason for a gap."""
    return not run.is_listed and bool(info.load.role) and not is_unfinished(info) and not info.load.lost_workers


def cross_check(run: SalvagedRun, info: RunInfo, latency: LatencyStore) -> None:
    """Note the files that other records show to be missing or incomplete."""
    present = record_files(run)
    clocks = {process: one for process, one in (info.load.clocks or {}).items() if process.startswith(_WITH_USERS)}
    processes = {path.stem for path in present.values() if path.stem.startswith(_WITH_USERS)}
    expected = [f"operations/{process}.msgpack" for process in sorted(processes | clocks.keys())]
    expected += [CLOCKS_JSON] if any(not one.shared for one in clocks.values()) else []
    for name in expected:
        if name not in present:
            note_damage(run, run.file(name), "is missing")
    recorded, counted = sum(sum(latency.outcomes(name)) for name in latency.operations()), _requests_counted(run)
    if recorded < counted:
        note_damage(run, run.latency_dir, f"holds only {recorded} of the {counted} requests that the run counted")


def _requests_counted(run: SalvagedRun) -> int:
    """Return the larger of the totals in progress.jsonl and requests.json. Both were derived from the latencies."""
    totals = [0]
    with contextlib.suppress(OSError, RunDirectoryError, LookupError, TypeError, ValueError, OverflowError):
        totals += [int(line["count"]) + int(line["cancelled"]) for line in read_totals(run)[-1:]]
        rows = [row for row in run.read_json(REQUESTS_JSON) if row["time"] == RESPONSE]
        totals.append(sum(int(row["count"]) + int(row["cancelled"]) for row in rows))
    return max(totals)
