"""Marks: the faults that somebody else caused, and that the user has told the run about.

A mark is a `FaultRecord`. One that is made during the load goes straight into faults.jsonl, so it needs no supervisor.
Taking it back adds a line there. A release that does not know `is_withdrawn` still reads that line as the mark.
One that is added to a finished run goes into marks.jsonl, which is no record of the run, and which the user may edit:

    {"name": "failover", "at_s": 15.0, "for_s": 0.0}
"""

import contextlib
import json
import time
from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from swarmproof.core.redaction import redact
from swarmproof.core.units import NS_PER_S, to_ns
from swarmproof.records.run.fault_traits import LATER_MARK, MARK
from swarmproof.records.run.faults import FaultRecord, append_fault, read_with_withdrawn
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.progress import read_totals
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import VERDICT_JSON, RunDirectory, RunDirectoryError, write_atomically
from swarmproof.records.storage.json_record import JsonRecord
from swarmproof.records.storage.locking import locked

MARKS_JSONL: Final = "marks.jsonl"
#: A name stands in sentences and in the labels of charts.
MAX_NAME_CHARS: Final = 100
#: Each costs the judge a pass over the requests around it.
MAX_MARKS: Final = 1000
#: Beyond the numbers of planned faults, live faults and scheduled spikes.
_FIRST_ID: Final = 2_000_001
#: A load generator writes a line of progress every second; one that is silent for longer than this is gone.
_GONE_AFTER_S: Final = 10.0


class MarkError(RunDirectoryError):
    """A mark that cannot be made; the text is one sentence."""


class LaterMark(JsonRecord):
    """A line of marks.jsonl. `at_s` counts from the start of the load."""

    name: str = ""
    at_s: float = -1.0
    for_s: float = 0.0


def is_loading(run: RunDirectory) -> bool:
    """Whether its load is running, on a machine whose monotonic clock is ours."""
    with contextlib.suppress(OSError, RunDirectoryError, TypeError):
        load = read_run_info(run).load
        if load.start_ns is not None and load.end_ns is None:
            times_ns = [load.start_ns, *(line.get("at_ns", 0) for line in read_totals(run)[-1:])]
            return bool(0 <= time.monotonic_ns() - max(times_ns) < to_ns(_GONE_AFTER_S))
    return False


def mark_now(run: RunDirectory, name: str, for_s: float = 0.0) -> FaultRecord:
    """Record a mark in a run whose load is running. Errors: RunDirectoryError, OSError."""
    now_ns, name = time.monotonic_ns(), _checked_name(name)
    with locked(run.path):  # for the number
        start_ns, count = _start_of_running_load(run), len(marks_ever_made(run))
        _check_count(count)
        return _store(run, _record(_FIRST_ID + count, name, start_ns, now_ns, now_ns + to_ns(for_s)))


def take_back(run: RunDirectory, number: int) -> FaultRecord:
    """Withdraw the mark with this id, while the load is running. Errors: RunDirectoryError, OSError."""
    with locked(run.path):
        _start_of_running_load(run)
        if (mark := next((mark for mark in marks_ever_made(run) if mark.id == number), None)) is None:
            raise MarkError("this test has no such mark")
        return mark if mark.is_withdrawn else _store(run, replace(mark, is_withdrawn=True))


def _start_of_running_load(run: RunDirectory) -> int:
    load = read_run_info(run).load
    if load.start_ns is None or load.end_ns is not None:
        raise MarkError(f"no load is running in {run.path}")
    return load.start_ns


def _store(run: RunDirectory, mark: FaultRecord) -> FaultRecord:
    append_fault(run, mark)  # it never raises
    if (mark.id, mark.is_withdrawn) not in ((one.id, one.is_withdrawn) for one in marks_ever_made(run)):
        raise MarkError(f"cannot write the mark into {run.path}")
    return mark


def marks_ever_made(run: RunDirectory) -> list[FaultRecord]:
    """Return the marks that were made during the load, including those that were taken back. Errors: OSError."""
    return [fault for fault in read_with_withdrawn(run) if fault.is_mark]


def live_marks(run: RunDirectory) -> list[FaultRecord]:
    """Return the marks that were made during the load, and still stand. Errors: OSError."""
    return [mark for mark in marks_ever_made(run) if not mark.is_withdrawn]


def as_of_now(faults: Iterable[FaultRecord]) -> list[FaultRecord]:
    """Return the faults of a running load. The end of a mark is recorded in advance, and is hidden until it comes."""
    now_ns = time.monotonic_ns()
    return [replace(one, healed_ns=None) if one.is_mark and (one.healed_ns or 0) > now_ns else one for one in faults]


def finished_load(run: RunDirectory) -> LoadInfo:
    """Return the load of a run to which marks can be added. Errors: RunDirectoryError, OSError."""
    load = read_run_info(run).load
    if load.start_ns is None:
        raise MarkError(f"{run.path} has no load to mark")
    if load.end_ns is None:
        raise MarkError(f"the load of {run.path} has not ended; to mark the present moment, leave out --at")
    if not run.file(VERDICT_JSON).exists():
        raise MarkError(f"{run.path} has no verdict yet; wait for it, or run `swarmproof check` on that directory")
    return load


def length_s(load: LoadInfo) -> float:
    return ((load.end_ns or 0) - (load.start_ns or 0)) / NS_PER_S


def add_later(run: RunDirectory, name: str, at_s: float, for_s: float = 0.0) -> LaterMark:
    """Add a mark to a finished run, unless it has the same one. Errors: RunDirectoryError, OSError."""
    mark, load = LaterMark(name=_checked_name(name), at_s=round(at_s, 3), for_s=for_s), finished_load(run)
    if not _is_within(mark, load):
        raise MarkError(f"{at_s:g} s is outside the load, which lasted {length_s(load):.1f} s")
    with locked(run.path):
        lines = [json.dumps(one.to_json(), ensure_ascii=False) + "\n" for one in (*_read_later(run, load), mark)]
        _check_count(len(lines) - 1)
        write_atomically(run.file(MARKS_JSONL), "".join(dict.fromkeys(lines)))
    return mark


def later_marks(run: RunDirectory) -> list[FaultRecord]:
    """Return the marks that were added to a finished run. Errors: RunDirectoryError, OSError."""
    if not run.file(MARKS_JSONL).exists():
        return []
    load, records = read_run_info(run).load, []
    start_ns = load.start_ns or 0
    for number, mark in enumerate(_read_later(run, load), _FIRST_ID + MAX_MARKS):
        begin_ns = start_ns + to_ns(mark.at_s)
        end_ns = start_ns + to_ns(min(mark.at_s + mark.for_s, length_s(load)))
        record = _record(number, _checked_name(mark.name), start_ns, begin_ns, end_ns)
        records.append(replace(record, declared_wording=LATER_MARK))
    return records


def _read_later(run: RunDirectory, load: LoadInfo) -> list[LaterMark]:
    path, marks = run.file(MARKS_JSONL), []
    lines = path.read_bytes().splitlines() if path.exists() else []
    for number, line in enumerate(lines, 1):
        if not line.strip():
            continue
        mark = LaterMark()
        with contextlib.suppress(ValueError, RecursionError):
            if isinstance(values := json.loads(line), dict):
                mark = LaterMark.from_json(values)
        if mark.damaged or not (mark.name and _is_within(mark, load)):
            raise MarkError(f"line {number} of {path} is not a mark within the load; correct or delete it")
        marks.append(mark)
    return marks


def _is_within(mark: LaterMark, load: LoadInfo) -> bool:
    return 0 <= mark.at_s <= length_s(load) and mark.for_s >= 0


def _record(number: int, name: str, start_ns: int, begin_ns: int, end_ns: int) -> FaultRecord:
    return FaultRecord(
        number,
        MARK,
        name,
        chosen=name,
        chosen_names=[name],
        requested_ns=begin_ns,
        elapsed_s=round((begin_ns - start_ns) / NS_PER_S, 3),
        took_effect=True,
        was_checked=False,
        effect_ns=begin_ns,
        healed_ns=end_ns,
        is_mark=True,
    )


def _checked_name(name: str) -> str:
    name = name.strip()
    if not (0 < len(name) <= MAX_NAME_CHARS and name.isprintable()):
        raise MarkError(f"a mark needs a name of 1 to {MAX_NAME_CHARS} printable characters, such as failover")
    return redact(name)


def _check_count(count: int) -> None:
    if count >= MAX_MARKS:
        raise MarkError(f"the run has {MAX_MARKS} marks already, which is the limit")
