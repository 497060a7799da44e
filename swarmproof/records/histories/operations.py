"""The history: one record of every key-value operation that was sent, whatever became of it.

An operation is written twice: ``invoke`` before its first byte is sent, ``complete`` when its outcome is known.
The first is in the file before ``invoke`` returns, so an operation whose process was killed is still in the
history, with the status ``info`` (outcome unknown). On disk each process has one msgpack stream of arrays:

    ["swarmproof-operations", 1, process, monotonic_ns, time_ns]
    [0, id, client, op, key, value, expect, flags, node, call_ns]
    [1, id, status, return_ns, out, ok, version, node, attempts, error]

`flags` also says how long before `call_ns` the operation was due, in bits that earlier releases ignore.

The export format is JSON lines (shared with other tools): see jsonl.py.
"""

import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from swarmproof.core.units import NS_PER_US
from swarmproof.core.yielding import interruptible
from swarmproof.records.clocks import read_clocks
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.salvage import files_in, salvaging
from swarmproof.records.storage.streams import HistoryError as HistoryError  # noqa: PLC0414
from swarmproof.records.storage.streams import RecordLog, read_stream

MAGIC = "swarmproof-operations"
FORMAT_VERSION = 1
INVOKE = 0
COMPLETE = 1

FLAG_STALE = 1
FLAG_FINAL = 2
#: The bits from `LATENESS_SHIFT` up are the microseconds from when the operation was due to its call.
FLAG_DUE = 4
LATENESS_SHIFT = 8

OK = "ok"
FAIL = "fail"
INFO = "info"
STATUSES = (OK, FAIL, INFO)
OPS = ("put", "get", "cas", "append", "delete")
#: The error of a cas that wrote nothing, as it should: `fail` in the history, and no failure.
CONDITION_FAILED = "its condition did not hold"

_VALUE_TYPES = (str, type(None), bytes)
_ABRIDGED_CHARS = 200

#: Room for this many operations of one process in the reader's global ids.
_IDS_PER_PROCESS = 1 << 40


#: Processes that are no users': the supervisor, and whoever reads everything at the end.
OURS: Final = frozenset({"supervisor", "final-reads"})


@dataclass(slots=True)
class Operation:
    """One operation of one client on one key, as an element of a history for `check_history`.

        Operation(1, 0, "put", "k", value="v", call_ns=10, return_ns=20, status="ok")
        Operation(2, 1, "get", "k", out="v", call_ns=30, return_ns=40, status="ok")

    ``id`` is unique in the history. ``op`` is put, get, cas, append or delete. ``call_ns`` and ``return_ns`` are
    nanoseconds on one clock for all clients. ``status`` is "ok" (answered; needs ``return_ns``), "fail" (certainly not
    applied) or "info" (unknown, the default).

    ``out`` is the value that a get read, None for an absent key. A cas writes ``value`` if the key holds ``expect``;
    ``ok`` says whether it did, and if not, ``out`` is the value that it saw.

    The other fields are optional: the key's ``version`` and the ``node`` that answered, the number of ``attempts``, the
    ``error`` of a failure and the ``process`` that recorded it. ``final`` marks a read after the load, and ``stale``
    one that is exempt from the checks.
    """

    id: int
    #: The number of the client that sent the operation.
    client: int
    op: str
    #: The key that it read or wrote.
    key: str
    value: str | bytes | None = None
    expect: str | bytes | None = None
    out: str | bytes | None = None
    ok: bool | None = None
    call_ns: int = 0
    return_ns: int | None = None
    status: str = INFO
    version: int | None = None
    node: int | None = None
    attempts: int = 1
    final: bool = False
    stale: bool = False
    error: str = ""
    process: str = ""
    #: Set for a cas mismatch whose reply did not include the value that it saw.
    untold: bool = False


class OperationLog(RecordLog):
    """Writer of one process's history file. Not shared between processes."""

    def __init__(self, path: Path, process: str) -> None:
        super().__init__(path, MAGIC, FORMAT_VERSION, process)

    def invoke(
        self,
        client: int,
        op: str,
        key: str,
        value: str | bytes | None = None,
        expect: str | bytes | None = None,
        *,
        node: int | None = None,
        stale: bool = False,
        final: bool = False,
        call_ns: int | None = None,
        due_ns: int | None = None,
    ) -> int:
        """Record that an operation is about to be sent; it is in the file when this returns. Gives its id."""
        identity = self._next_id
        self._next_id = identity + 1
        flags = (FLAG_STALE if stale else 0) | (FLAG_FINAL if final else 0)
        if call_ns is None:
            call_ns = time.monotonic_ns()
        if due_ns is not None:
            flags |= FLAG_DUE | max(call_ns - due_ns, 0) // NS_PER_US << LATENESS_SHIFT
        self._buffer += self._packer.pack([INVOKE, identity, client, op, key, value, expect, flags, node, call_ns])
        self.flush()
        return identity

    def complete(
        self,
        identity: int,
        status: str,
        *,
        return_ns: int | None = None,
        out: str | bytes | None = None,
        ok: bool | None = None,
        version: int | None = None,
        node: int | None = None,
        attempts: int = 1,
        error: str = "",
    ) -> None:
        """Record the outcome: ``ok``, ``fail`` (surely not applied) or ``info`` (unknown)."""
        if return_ns is None:
            return_ns = time.monotonic_ns()
        self._add_completion(
            self._packer.pack([COMPLETE, identity, status, return_ns, out, ok, version, node, attempts, error])
        )


def read_operations(source: RunDirectory | Path) -> Iterator[Operation]:
    """Every operation of a run, in no particular order; the unanswered ones last in their process.

    Times of a whole run (not of a bare folder) are on its master's clock, whosever they were (`records.clocks`).
    A file cut off in the middle of its last record (its writer was killed) is read up to there. Errors:
    HistoryError with file and offset for anything else.
    """
    folder = source.operations_dir if isinstance(source, RunDirectory) else Path(source)
    clocks = read_clocks(source) if isinstance(source, RunDirectory) else {}
    for number, path in enumerate(files_in(source, folder, "*.msgpack")):
        offset_ns = clocks[path.stem].offset_ns if path.stem in clocks else 0
        for operation in _read_file(source, path, number * _IDS_PER_PROCESS):
            if offset_ns:
                operation.call_ns -= offset_ns
                operation.return_ns = None if operation.return_ns is None else operation.return_ns - offset_ns
            yield operation


def has_user_operations(run: RunDirectory) -> bool:
    """Whether a load process has recorded an operation so far. It reads only the start of each file."""
    for path in interruptible(files_in(run, run.operations_dir, "*.msgpack")):
        with suppress(HistoryError, OSError), read_stream(path, MAGIC, FORMAT_VERSION) as stream:
            if path.stem != "supervisor" and next(iter(stream[1]), None):
                return True
    return False


def user_operations(source: RunDirectory | Path) -> Iterator[Operation]:
    """What the users did, and the final reads of their keys: `read_operations` without the supervisor's probes."""
    folder = source.operations_dir if isinstance(source, RunDirectory) else Path(source)
    probes = (one for path in files_in(source, folder, "supervisor.msgpack") for one in _read_file(source, path, 0))
    probed = {one.key for one in probes if one.op != "get"}
    return (one for one in read_operations(source) if one.key not in probed or one.process not in OURS)


def invoked_keys(path: Path) -> Iterator[tuple[str, int]]:
    """Yield the key of each operation in one file, with the number of bytes read so far. Errors: HistoryError."""
    with read_stream(path, MAGIC, FORMAT_VERSION) as (_, records):
        yield from ((str(record[4]), records.tell()) for record in records if record[0] == INVOKE)


def _read_file(source: RunDirectory | Path, path: Path, first_id: int) -> Iterator[Operation]:
    open_operations: dict[int, Operation] = {}
    with salvaging(source, path, HistoryError), read_stream(path, MAGIC, FORMAT_VERSION) as (process, records):
        for record in records:
            if record[0] == INVOKE:
                _, identity, client, op, key, value, expect, flags, node, call_ns = record
                if (
                    (identity | client | call_ns | flags) >> 63  # all from 0 to 2^63 - 1
                    or (node is not None and node >> 63)
                    or type(key) is not str
                    or op not in OPS
                    or type(value) not in _VALUE_TYPES
                    or type(expect) not in _VALUE_TYPES
                    or identity in open_operations
                ):
                    raise ValueError(f"invalid invocation record: {_abridged(record)}")
                open_operations[identity] = Operation(
                    id=first_id + identity,
                    client=client,
                    op=op,
                    key=key,
                    value=value,
                    expect=expect,
                    call_ns=call_ns,
                    node=node,
                    stale=bool(flags & FLAG_STALE),
                    final=bool(flags & FLAG_FINAL),
                    process=process,
                )
            elif record[0] == COMPLETE:
                _, identity, status, return_ns, out, ok, version, node, attempts, error = record
                operation = open_operations.pop(identity)
                if (
                    return_ns >> 63
                    or (return_ns < operation.call_ns and status != INFO)
                    or status not in STATUSES
                    or type(out) not in _VALUE_TYPES
                    or (ok is not None and type(ok) is not bool)
                    or (version is not None and version >> 63)
                    or (node is not None and node >> 63)
                ):
                    raise ValueError(f"invalid completion record: {_abridged(record)}")
                operation.status = status
                operation.return_ns = return_ns if status != INFO else None
                operation.out, operation.ok, operation.version = out, ok, version
                operation.node = node if node is not None else operation.node
                operation.attempts, operation.error = attempts, error
                yield operation
            else:
                raise ValueError("unknown kind of record")
    yield from open_operations.values()


def _abridged(record: Any) -> str:
    """An invalid record, for an error message."""
    text = ascii(record)
    return text if len(text) <= _ABRIDGED_CHARS else text[:_ABRIDGED_CHARS] + "..."
