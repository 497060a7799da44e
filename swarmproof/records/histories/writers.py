"""Which user class, at which host, each client of the history belongs to. The final reads go through that class.

Each process appends to ``writers/<process>.jsonl``: its format version, then one line for each client, without any
login.

    {"format": 1}
    [client, "Orders", "http", [["127.0.0.1", 8000]], "", false]
"""

import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import batched, chain
from typing import Any, Final, NamedTuple

from swarmproof.core.network.addresses import Host
from swarmproof.records.histories.history import history_of, is_write, steps_of
from swarmproof.records.histories.operations import OK, OURS, HistoryError, read_operations
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.appending import append_text
from swarmproof.records.storage.formats import FORMAT_KEY, WRITERS_FORMAT
from swarmproof.records.storage.salvage import files_in, note_damage, salvaging
from swarmproof.records.workloads import KEYS, is_declared

FOLDER: Final = "writers"
#: The name in run.json of a run's only store, unless it is the plan's cluster.
STORE: Final = "store"

#: The process, the client, the model, the operation and key of each step, and whether it succeeded.
type _Call = tuple[str, int, str, tuple[tuple[str, str | None], ...], bool]


class Writer(NamedTuple):
    """`built_in`: the class uses one of swarmproof's clients, which decides where the data is kept."""

    user_class: str
    host: Host
    built_in: bool

    def __hash__(self) -> int:  # a host holds a list
        return hash(self.user_class)

    def to_json(self) -> list[Any]:
        return [self.user_class, self.host.scheme, self.host.addresses, self.host.path, self.built_in]

    @classmethod
    def from_json(cls, fields: Sequence[Any]) -> Writer:
        user_class, scheme, addresses, path, built_in = fields
        nodes = [(str(host), int(port)) for host, port in addresses]
        return cls(str(user_class), Host(str(scheme), nodes, str(path)), bool(built_in))


@dataclass
class Written:
    """What is to be read through one class at one host. `writer` None: the run does not say which."""

    writer: Writer | None
    #: By model: the keys, sets, queues, ...
    names: dict[str, list[str]] = field(default_factory=dict)
    #: Whether any operation succeeded. If none did, nothing can be lost and no node is waited for.
    reached: bool = True
    #: Whether the supervisor has already waited for the nodes and their replication.
    settled: bool = False
    #: Whether the class only read, and none of it was written by the other classes.
    isolated: bool = False

    @property
    def count(self) -> int:
        """How many keys, sets, queues, ... there are."""
        return sum(map(len, self.names.values()))

    @property
    def has_only_built_in_keys(self) -> bool:
        """These can be read at every node of their cluster, whichever nodes the users knew."""
        return self.writer is not None and self.writer.built_in and set(self.names) == {KEYS}

    def overlap(self, other: Written) -> set[str]:
        """The workloads in which both used the same name, or both used none."""
        both = self.names.keys() & other.names.keys()
        return {one for one in both if set(self.names[one] or [""]) & set(other.names[one] or [""])}

    def to_json(self) -> dict[str, Any]:
        return {**vars(self), "writer": self.writer and self.writer.to_json()}

    @classmethod
    def from_json(cls, fields: dict[str, Any]) -> Written:
        return cls(**{**fields, "writer": fields["writer"] and Writer.from_json(fields["writer"])})


def record_writer(run: RunDirectory, process: str, client: int, writer: Writer) -> None:
    """Call it before the client's first operation."""
    path = run.path / FOLDER / f"{process}.jsonl"
    lines = [*([] if path.exists() else [WRITERS_FORMAT.stamp({})]), [client, *writer.to_json()]]
    append_text(path, "".join(json.dumps(line) + "\n" for line in lines))


def written_in(run: RunDirectory) -> list[Written]:
    """Everything that users touched, assigned to one class at each host where it was written. Errors: HistoryError."""
    writers = _read_writers(run)
    touched: dict[tuple[str, str | None], dict[Writer | None, bool]] = {}
    answered = set()
    for process, client, model, steps, is_answered in _without_repeats(_calls_in(run)):
        writer = writers.get((process, client))
        for what, name in steps:
            by = touched.setdefault((model, name), {})
            by[writer] = by.get(writer) or is_write(model, what)
        if is_answered:
            answered.add(writer)
    reached = {writer and writer.host.url for writer in answered}
    involved = {writer for by in touched.values() if any(by.values()) for writer in by}
    found: dict[Writer | None, Written] = {}
    for (model, name), by in sorted(touched.items(), key=lambda item: (item[0][0], item[0][1] or "")):
        ordered = sorted(by, key=repr)
        chosen = [writer for writer in ordered if by[writer]] or ordered[:1]
        for writer in {one and one.host.url: one for one in reversed(chosen)}.values():
            if writer not in found:
                isolated = bool(involved) and writer not in involved
                found[writer] = Written(writer, reached=(writer and writer.host.url) in reached, isolated=isolated)
            found[writer].names.setdefault(model, []).extend([] if name is None else [name])
    return [found[writer] for writer in sorted(found, key=repr)]


def _calls_in(run: RunDirectory) -> Iterator[_Call]:
    """Yield the users' calls to stores. Making an event of each key-value operation would take longer."""
    for one in read_operations(run):
        if one.process not in OURS:
            yield one.process, one.client, KEYS, ((one.op, one.key),), one.status == OK and one.ok is not False
    for event in history_of(run, with_keys=False):
        if event.process not in OURS and not is_declared(event.model):
            steps = tuple((what, name) for what, name, _ in steps_of(event))
            yield event.process, event.client, event.model, steps, event.status == OK


def _without_repeats(calls: Iterator[_Call]) -> Iterator[_Call]:
    """Drop most repeats, in bounded memory."""
    return chain.from_iterable(map(dict.fromkeys, batched(calls, 10_000, strict=False)))


def store_names(stores: Sequence[Written]) -> list[str]:
    """A distinct name in run.json for each: that of its class, if there are several."""
    names = [one.writer.user_class if one.writer and len(stores) > 1 else STORE for one in stores]
    return [name if names.count(name) == 1 else f"{name}-{number}" for number, name in enumerate(names, 1)]


def _read_writers(run: RunDirectory) -> dict[tuple[str, int], Writer]:
    writers = {}
    for path in files_in(run, run.path / FOLDER, "*.jsonl"):
        with salvaging(run, path, HistoryError):
            try:
                *lines, rest = path.read_bytes().split(b"\n")
                if rest:
                    note_damage(run, path, f"is cut short in line {len(lines) + 1}")
                for entry in map(json.loads, lines):
                    if isinstance(entry, dict) and FORMAT_KEY in entry:
                        WRITERS_FORMAT.check(entry, path, HistoryError)
                        continue
                    client, *fields = entry
                    writers[path.stem, int(client)] = Writer.from_json(fields)
            except (OSError, ValueError, TypeError) as error:
                raise HistoryError(f"{path}: cannot be read: {error}") from error
    return writers
