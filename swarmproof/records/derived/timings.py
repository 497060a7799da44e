"""The users' requests to a store, with their exact times, under the names that they have in the table of percentiles.

Latencies are stored by the second, so only the histories can describe a shorter period. These readers differ from those
of the checks: they keep no values, but do keep the end of an operation whose outcome is unknown.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Final, NamedTuple

from swarmproof.core.units import NS_PER_US
from swarmproof.records.clocks import read_clocks
from swarmproof.records.histories import events, operations
from swarmproof.records.histories.operations import COMPLETE, CONDITION_FAILED, FLAG_DUE, FLAG_FINAL, FLAG_STALE, INVOKE
from swarmproof.records.measurements.latency_recorder import CANCELLED, FAILED, OK, UNKNOWN
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.salvage import files_in
from swarmproof.records.storage.streams import read_stream

_OUTCOMES: Final = {operations.OK: OK, operations.FAIL: FAILED, operations.INFO: UNKNOWN}


class Timing(NamedTuple):
    """One request, on the master's clock. One that never ended is CANCELLED, and its end equals its begin."""

    name: str
    #: Whether `begin_ns` is when it was due. Otherwise it is when it was sent.
    is_from_due: bool
    begin_ns: int
    end_ns: int
    outcome: int


def read_timings(run: RunDirectory) -> Iterator[Timing]:
    """Yield them in no particular order, without the supervisor's probes and the final reads. Errors: HistoryError."""
    clocks = read_clocks(run)
    for folder, read in ((run.operations_dir, _of_operations), (run.events_dir, _of_events)):
        for path in files_in(run, folder, "*.msgpack"):
            if path.stem not in operations.OURS:
                yield from read(path, clocks[path.stem].offset_ns if path.stem in clocks else 0)


def _of_operations(path: Path, offset_ns: int) -> Iterator[Timing]:
    in_flight: dict[int, tuple[str, bool, int] | None] = {}
    with read_stream(path, operations.MAGIC, operations.FORMAT_VERSION) as (_, records):
        for record in records:
            if record[0] == INVOKE:
                _, identity, _, op, _, _, _, flags, _, call_ns = record
                name = f"kv {op} stale" if flags & FLAG_STALE else f"kv {op}"
                begin_ns = call_ns - offset_ns - (flags >> operations.LATENESS_SHIFT) * NS_PER_US
                is_load = flags & FLAG_DUE or not flags & FLAG_FINAL  # a task may mark its own read as final
                in_flight[identity] = (name, bool(flags & FLAG_DUE), begin_ns) if is_load else None
            elif request := in_flight.pop(record[1]):
                _, _, status, return_ns, *_, error = record
                yield Timing(*request, return_ns - offset_ns, OK if error == CONDITION_FAILED else _OUTCOMES[status])
    yield from (Timing(*request, request[2], CANCELLED) for request in in_flight.values() if request)


def _of_events(path: Path, offset_ns: int) -> Iterator[Timing]:
    """An event that the store answered but did not carry out is stored like a failure, and so is FAILED here."""
    in_flight: dict[int, tuple[str, bool, int] | None] = {}
    subjects: dict[int, tuple[str, str, bool]] = {}
    with read_stream(path, events.MAGIC, events.FORMAT_VERSION) as (_, records):
        for record in records:
            form, number = record[:2]
            if form == events.SUBJECT:
                _, _, model, what, _, _, is_final = record
                subjects[number] = model, what, is_final
            elif form in (INVOKE, events.SHORT_INVOKE):
                model, what, is_final = (*record[3:5], record[8]) if form == INVOKE else subjects[record[3]]
                in_flight[number] = None if is_final else (f"{model} {what}", False, record[-1] - offset_ns)
            elif request := in_flight.pop(number):
                status, return_ns = record[2:4] if form == COMPLETE else (operations.OK, record[2])
                yield Timing(*request, return_ns - offset_ns, _OUTCOMES[status])
    yield from (Timing(*request, request[2], CANCELLED) for request in in_flight.values() if request)
