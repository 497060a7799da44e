"""What the circuit breakers of the users did: every transition with time and reason, and the calls they refused.

Each process appends to a file of its own, `breaker-<process>.jsonl` in the run directory:

    {"at_ns": 1, "clock": [1, 2], "address": "127.0.0.1:8079", "from": "closed", "to": "open",
     "reason": "connection refused", "refused": 0}

`refused` counts the calls that this process had refused by then; a line whose `from` and `to` are the same tells only
that. Refused calls are no requests: they are in no table and in no percentile. Limits use `LatencyStore.refused`.
"""

import json
from collections import Counter
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.records.clock import Reading, read_clock, shift_ns
from swarmproof.records.measurements.latency import LatencyStore, clock_of_run
from swarmproof.records.measurements.refused_calls import UNNAMED
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.appending import Appender
from swarmproof.records.storage.salvage import files_in, parsed_lines

#: The files of a run directory, one for each process.
BREAKER_FILES: Final = "breaker-*.jsonl"


@dataclass(slots=True)
class BreakerChange:
    """One transition. `at_ns` is of the run's clock; `refused` is what its process had refused by then."""

    at_ns: int
    address: str
    old: str
    new: str
    reason: str
    refused: int
    process: str


@dataclass(slots=True)
class Breakers:
    """All processes of a run together: transitions in the order of time, refused calls by address."""

    changes: list[BreakerChange] = field(default_factory=list)
    refused: Counter[str] = field(default_factory=Counter)
    #: The same calls by the monotonic second in which they were written, up to a second late.
    refused_by_second: Counter[int] = field(default_factory=Counter)

    def complete(self, store: LatencyStore) -> None:
        """Add the refused calls to the latencies of a release up to 0.4.0, which recorded them only here."""
        if store.refused.count() or store.listeners.refused.count():
            return
        measured = store.measured()
        for at_s, count in (+self.refused_by_second).items():
            store.refused.add(UNNAMED, at_s, count)
            if measured is not store and at_s > measured.span().begin_s:
                measured.refused.add(UNNAMED, at_s, count)

    def addresses(self) -> list[str]:
        return sorted({change.address for change in self.changes} | set(self.refused))

    def entered(self) -> Counter[tuple[str, str]]:
        """How often a breaker came into a state, by (address, state)."""
        return Counter((change.address, change.new) for change in self.changes)

    def standing(self) -> Counter[tuple[str, str]]:
        """In how many processes a breaker is in a state now, by (address, state); of one that never changed, none."""
        last = {(change.process, change.address): change.new for change in self.changes}
        return Counter((address, state) for (_, address), state in last.items())


class BreakerLog:
    """One process's file, made with the first line; without a directory nothing is written."""

    def __init__(self, run: RunDirectory | None = None, process: str = "") -> None:
        self._path: Path | None = run.file(f"breaker-{process}.jsonl") if run else None
        self._file: Appender | None = None
        # address -> state and count that are not on file yet
        self._unwritten: dict[str, tuple[str, int]] = {}

    def changed(self, address: str, old: str, new: str, reason: str, refused: int) -> None:
        """A transition: on file when this returns."""
        self._unwritten.pop(address, None)
        self._write(address, old, new, reason, refused)

    def refused(self, address: str, state: str, refused: int) -> None:
        """`refused` calls by now; on file with the next `flush`."""
        self._unwritten[address] = (state, refused)

    def flush(self) -> None:
        unwritten, self._unwritten = self._unwritten, {}
        for address, (state, refused) in unwritten.items():
            self._write(address, state, state, "", refused)

    def close(self) -> None:
        self.flush()
        if self._file:
            self._file.close()
        self._file = self._path = None

    def _write(self, address: str, old: str, new: str, reason: str, refused: int) -> None:
        if self._path is None:
            return
        if self._file is None:
            self._file = Appender(self._path)
        clock = read_clock()
        line = {"at_ns": clock[0], "clock": clock, "address": address, "from": old, "to": new}
        self._file.write(json.dumps(line | {"reason": reason, "refused": refused}).encode() + b"\n")


def read_breakers(run: RunDirectory) -> Breakers:
    """What there is of a run's breakers; a half-written last line is skipped. Errors: OSError."""
    found = Breakers()
    ours = clock_of_run(run)
    for path in files_in(run, run.path, BREAKER_FILES):
        process = path.stem.removeprefix("breaker-")
        refused: dict[str, int] = {}
        for change in parsed_lines(run, path, partial(_parse, process=process, ours=ours)):
            found.refused_by_second[change.at_ns // NS_PER_S] += change.refused - refused.get(change.address, 0)
            refused[change.address] = change.refused
            if change.old != change.new:
                found.changes.append(change)
        found.refused.update(refused)
    found.changes.sort(key=lambda change: change.at_ns)
    return found


def _parse(text: str, process: str, ours: Reading | None) -> BreakerChange | None:
    try:
        line = json.loads(text)
        at_ns, theirs = int(line["at_ns"]), line.get("clock")
        if ours and theirs:
            at_ns += shift_ns(theirs, ours)
        address, old, new, reason = (str(line[name]) for name in ("address", "from", "to", "reason"))
        return BreakerChange(at_ns, address, old, new, reason, int(line["refused"]), process)
    except ValueError, KeyError, TypeError, AttributeError, IndexError:
        return None
