"""What users did with more than single keys: transactions, queues, sets, counters, locks.

As in the history of keys (operations.py) an event is written twice: ``invoke`` before it is sent, ``complete`` when its
outcome is known. One whose process was killed in between is ``info``. Each process has one msgpack stream of arrays,
``events/<process>.msgpack``, which begins with its first event:

    ["swarmproof-events", 1, process, monotonic_ns, time_ns]
    [0, id, client, model, what, key, value, node, final, call_ns]
    [1, id, status, return_ns, value, node, attempts, error]
"""

from collections.abc import Iterable, Iterator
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
FORMAT_VERSION: Final = 1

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

    def __init__(self, path: Path, process: str) -> None:
        super().__init__(path, MAGIC, FORMAT_VERSION, process)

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
        record = [INVOKE, self._next_id, client, model, what, key, value, node, final, monotonic_ns()]
        self._buffer += self._packer.pack(record)
        self._next_id += 1
        self.flush()
        return self._next_id - 1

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


def names_in(events: Iterable[RecordedEvent]) -> dict[str, list[str]]:
    """By model, what its events are about: every queue, set, ... or key of a transaction."""
    names: dict[str, set[str]] = {}
    for event in events:
        about = names.setdefault(event.model, set())
        if event.key is not None:
            about.add(event.key)
        elif event.what == TRANSACTION:
            about.update(step[1] for step in event.value)
    return {model: sorted(about) for model, about in names.items()}


def _read_file(run: RunDirectory, path: Path, offset_ns: int) -> Iterator[tuple[Any, ...]]:
    """One loop without calls of its own, because it runs millions of times."""
    in_flight: dict[int, list[Any]] = {}
    with salvaging(run, path, HistoryError), read_stream(path, MAGIC, FORMAT_VERSION) as (process, records):
        for record in records:
            if record[0] == INVOKE:
                _, identity, _, model, _, _, _, _, _, call = record
                if identity in in_flight or type(model) is not str or type(call) is not int or not 0 <= call < 1 << 63:
                    raise ValueError("invalid invocation record")
                in_flight[identity] = record
                continue
            _, _, client, model, what, key, value, node, final, call = in_flight.pop(record[1])
            _, _, status, end, answer, by, attempts, error = record
            if status not in STATUSES or type(end) is not int or not call <= end < 1 << 63:
                raise ValueError("invalid completion record")
            if offset_ns:
                call, end = call - offset_ns, end - offset_ns
            if told := status == OK and answer is not None:
                value = answer
            elif status == INFO:
                end = None
            node, final, error = node if by is None else by, bool(final), str(error)
            yield process, client, model, what, key, value, call, end, status, told, node, final, attempts, error
    for _, _, client, model, what, key, value, node, final, call in in_flight.values():
        yield RecordedEvent(process, client, model, what, key, value, call - offset_ns, node=node, final=bool(final))
