"""What users did with more than single keys: transactions, queues, sets, counters, locks.

As in the history of keys (operations.py) an event is written twice: ``invoke`` before it is sent, ``complete`` when its
outcome is known. One whose process was killed in between is ``info``. Each process has one msgpack stream of arrays,
``events/<process>.msgpack``, which begins with its first event:

    ["swarmproof-events", 2, process, monotonic_ns, time_ns]
    [0, id, client, model, what, key, value, node, final, call_ns]
    [1, id, status, return_ns, value, node, attempts, error]

Version 2 adds short forms, because decoding the same strings again and again is much of the judge's time:

    [2, id, client, subject, value, call_ns]     an invocation
    [3, id, return_ns, error]                    a completion that is ok, and otherwise has the defaults
    [4, subject, model, what, key, node, final]  defines a subject, before its first use
"""

from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, field
from functools import partial
from itertools import chain
from pathlib import Path
from time import monotonic_ns
from typing import Any, Final, NamedTuple

from swarmproof.records.clocks import read_clocks
from swarmproof.records.histories.operations import COMPLETE, INFO, INVOKE, OK, STATUSES
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.salvage import files_in, salvaging
from swarmproof.records.storage.streams import HistoryError, RecordLog, read_stream

MAGIC: Final = "swarmproof-events"
FORMAT_VERSION: Final = 2
SHORT_INVOKE: Final = 2
SHORT_COMPLETE: Final = 3
SUBJECT: Final = 4
#: A workload may have any number of keys. Further subjects are written in full.
_MAX_SUBJECTS: Final = 1000

LIST_APPEND: Final = "list-append"
#: In every workload, the operation whose value is a list of steps [what, key, value].
TRANSACTION: Final = "txn"


class RecordedEvent(NamedTuple):
    """One event with its outcome. ``value`` is what was asked for, or what the answer put in its place.

    ``model`` says what it is about ("queue", "list-append"), ``key`` which one. ``told``: whether the answer held a
    value of its own. ``status``: ok, fail (surely not done), info (unknown, then without ``return_ns``).
    """

    process: str
    client: int
    model: str
    what: str
    key: str | None
    value: Any
    call_ns: int
    return_ns: int | None = None
    status: str = INFO
    told: bool = False
    node: int | None = None
    final: bool = False
    attempts: int = 1
    error: str = ""


#: Makes a RecordedEvent of a tuple with all its fields, in a third of the time.
_made: Final = partial(tuple.__new__, RecordedEvent)


class EventLog(RecordLog):
    """Writer of one process's file. Not shared between processes."""

    def __init__(self, path: Path | None, process: str) -> None:
        super().__init__(path, MAGIC, FORMAT_VERSION, process)
        self._subjects: dict[tuple[Any, ...], int] = {}

    def invoke(
        self,
        client: int,
        model: str,
        what: str,
        key: str | None = None,
        value: Any = None,
        *,
        node: int | None = None,
        final: bool = False,
    ) -> int:
        """Record what is about to be sent; it is in the file when this returns. Gives its id.

        Errors: TypeError, ValueError, OverflowError when `value` is no plain data; nothing is written then.
        """
        subject = model, what, key, node, final
        if type(key) is str and (number := self._subjects.get(subject) or self._define(subject)):
            record = [SHORT_INVOKE, self._next_id, client, number, value, monotonic_ns()]
        else:
            record = [INVOKE, self._next_id, client, model, what, key, value, node, final, monotonic_ns()]
        self._buffer += self._packer.pack(record)
        self._next_id += 1
        self.flush()
        return self._next_id - 1

    def _define(self, subject: tuple[Any, ...]) -> int | None:
        if (number := len(self._subjects) + 1) > _MAX_SUBJECTS:
            return None
        self._buffer += self._packer.pack([SUBJECT, number, *subject])
        self._subjects[subject] = number
        return number

    def succeed(self, identity: int, note: str = "", return_ns: int | None = None) -> None:
        """Record a success at the first attempt, without an answer or node. `note` is stored as its `error`."""
        self._add_completion(self._packer.pack((SHORT_COMPLETE, identity, return_ns or monotonic_ns(), note)))

    def complete(
        self,
        identity: int,
        status: str,
        *,
        value: Any = None,
        return_ns: int | None = None,
        node: int | None = None,
        attempts: int = 1,
        error: str = "",
    ) -> None:
        """Record the outcome, as `OperationLog.complete`; `value` is the answer. Errors: as `invoke`."""
        if value is None and node is None and status == OK and attempts == 1:
            self.succeed(identity, error, return_ns)
        else:
            record = [COMPLETE, identity, status, return_ns or monotonic_ns(), value, node, attempts, error]
            self._add_completion(self._packer.pack(record))


def read_events(run: RunDirectory) -> Iterator[RecordedEvent]:
    """Every event of a run, on its master's clock, in no particular order. A run without any has no such folder.

    A file that was cut off in its last record is read up to there. Errors: HistoryError for anything else.
    """
    yield from map(_made, read_event_fields(run))


def read_event_fields(run: RunDirectory) -> Iterator[tuple[Any, ...]]:
    """As `read_events`, in plain tuples, which are faster to make and to unpack."""
    clocks, paths = read_clocks(run), files_in(run, run.events_dir, "*.msgpack")
    offsets_ns = [clocks[path.stem].offset_ns if path.stem in clocks else 0 for path in paths]
    return chain.from_iterable(map(partial(_read_file, run), paths, offsets_ns))


def invoked_workloads(path: Path) -> Iterator[tuple[str, int]]:
    """Yield the workload of each event in one file, with the number of bytes read so far. Errors: HistoryError."""
    of_subject: dict[int, str] = {}
    with read_stream(path, MAGIC, FORMAT_VERSION) as (_, records):
        for record in records:
            if record[0] == SUBJECT:
                of_subject[record[1]] = record[2]
            elif record[0] in (INVOKE, SHORT_INVOKE):
                yield str(record[3] if record[0] == INVOKE else of_subject[record[3]]), records.tell()


def _read_file(run: RunDirectory, path: Path, offset_ns: int) -> Iterator[tuple[Any, ...]]:
    return decode_events(_salvaged(run, path), offset_ns, DecodingState(), is_whole=True)


@contextmanager
def _salvaged(run: RunDirectory, path: Path) -> Iterator[tuple[str, Iterable[Any]]]:
    is_readable = False
    with salvaging(run, path, HistoryError), read_stream(path, MAGIC, FORMAT_VERSION) as stream:
        is_readable = True
        yield stream
    if not is_readable:
        yield path.stem, ()


@dataclass
class DecodingState:
    """What the earlier records of a file have left for its later ones."""

    #: By id: the client, subject, value and time of each invocation without a completion.
    in_flight: dict[int, tuple[Any, ...]] = field(default_factory=dict)
    subjects: dict[int, tuple[Any, ...]] = field(default_factory=dict)


def decode_events(
    stream: AbstractContextManager[tuple[str, Iterable[Any]]], offset_ns: int, earlier: DecodingState, *, is_whole: bool
) -> Iterator[tuple[Any, ...]]:
    """Yield the fields of the events that a process's records complete; if `is_whole`, then also those left open.

    `stream` gives the process and its records, and sees the errors: LookupError, TypeError, ValueError.
    One loop without calls of its own, because it runs millions of times.
    """
    in_flight, subjects = earlier.in_flight, earlier.subjects
    with stream as (process, records):
        for record in records:
            form = record[0]
            if form == SHORT_COMPLETE:
                _, identity, end, error = record
                client, (model, what, key, node, final), value, call = in_flight.pop(identity)
                status, told, attempts = OK, False, 1
            elif form == COMPLETE:
                client, (model, what, key, node, final), value, call = in_flight.pop(record[1])
                _, _, status, end, answer, by, attempts, error = record
                node = node if by is None else by
                if told := status == OK and answer is not None:
                    value = answer
            elif form == SUBJECT:
                _, number, model, what, key, node, final = record
                if number in subjects or type(model) is not str:
                    raise ValueError("invalid subject record")
                subjects[number] = model, what, key, node, bool(final)
                continue
            else:
                if form == SHORT_INVOKE:
                    _, identity, client, number, value, call = record
                    subject = subjects.get(number)
                else:
                    _, identity, client, model, what, key, value, node, final, call = record
                    subject = (model, what, key, node, bool(final)) if form == INVOKE and type(model) is str else None
                if subject is None or identity in in_flight or type(call) is not int or not 0 <= call < 1 << 63:
                    raise ValueError("invalid invocation record")
                in_flight[identity] = client, subject, value, call
                continue
            if status not in STATUSES or type(end) is not int or not call <= end < 1 << 63:
                raise ValueError("invalid completion record")
            if offset_ns:
                call, end = call - offset_ns, end - offset_ns
            if status == INFO:
                end = None
            yield process, client, model, what, key, value, call, end, status, told, node, final, attempts, str(error)
    if not is_whole:
        return
    for client, (model, what, key, node, final), value, call in in_flight.values():
        yield RecordedEvent(process, client, model, what, key, value, call - offset_ns, node=node, final=final)
