"""What was done to the system under test, and what was seen to come of it: ``faults.jsonl``."""

import json
from collections.abc import Collection, Iterable
from contextlib import suppress
from dataclasses import asdict, dataclass, field, fields
from typing import Any, Final, NamedTuple

from swarmproof.core.redaction import redact_data
from swarmproof.records.run import old_texts
from swarmproof.records.run.deploys import Deploy
from swarmproof.records.run.fault_traits import (
    FaultKind,
    FaultTraits,
    FaultWording,
    kind_named,
    read_declared,
)
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import FAULTS_JSONL, RunDirectory, RunDirectoryError
from swarmproof.records.storage.appending import append_text
from swarmproof.records.storage.json_record import JsonRecord
from swarmproof.records.storage.salvage import parsed_lines

# The figures of a `link` fault with the toxic `status` or `replace`.
HTTP_STATUS: Final = "http_status"
HTTP_ANSWERED: Final = "http_answered"
HTTP_REPLACED: Final = "http_replaced"
HTTP_UNSAFE: Final = "http_unsafe"
HTTP_PASSED: Final = "http_passed"
HTTP_UNPARSED_BYTES: Final = "http_unparsed_bytes"
# The figure of a disk fault: how many files its nodes were writing outside their data folders.
FILES_ELSEWHERE: Final = "files_elsewhere"
# The figures of a power cut: how long it waited for a write, and 1 if it discarded no data, for one of two reasons.
WAITED_S: Final = "waited_s"
ALL_SYNCED: Final = "all_synced"
NOTHING_WRITTEN: Final = "nothing_written"
# The figures of a lasting `command` fault: between these seconds after its request, none of its processes ran.
QUIET_FROM_S: Final = "quiet_from_s"
QUIET_UNTIL_S: Final = "quiet_until_s"
#: The target of a spike.
SPIKE_TARGET: Final = "load"
#: The figure of an injected spike: the share of its load that the generator delivered.
DELIVERED: Final = "delivered"
#: Another: by how much it was to multiply the load.
SPIKE_FACTOR: Final = "factor"
#: The fields that a line has only if they are set.
_OPTIONAL: Final = (
    "deploy",
    "is_scheduled_load",
    "declared_traits",
    "declared_wording",
    "heal_began_ns",
    "is_mark",
    "originals",
    "is_withdrawn",
)


class FaultTimes(JsonRecord):
    """The `figures` of a fault that reports show. None means not measured."""

    cut_s: float | None = None
    exit_s: float | None = None
    away_s: float | None = None
    new_leader_s: float | None = None
    first_ack_s: float | None = None
    recovery_s: float | None = None
    recovery_at_least_s: float | None = None
    outage_s: float | None = None
    outage_at_least_s: float | None = None


class Leadership(JsonRecord):
    """A fault's `before` or `after`. The leader is a name or a number."""

    leader: str | int | None = None
    term: int | None = None


@dataclass(slots=True)
class FaultRecord:
    """One fault. ``*_ns`` are monotonic; ``elapsed_s`` counts from the start of the load.

    ``how`` is what the kind was told beside its target: toxics and options, as ``latency=60ms``.
    ``was_checked`` is false for a command of the user's that took effect as far as anybody knows: nobody looked.
    ``figures`` holds seconds by name: ``detection_s``, ``new_leader_s``, ``first_ack_s``, ``recovery_s`` ...
    ``not_recovered`` lists the request names that were not seen to work again, once the run is over.
    ``is_deadly`` is true for a kind that ends a node, which may lose recent writes; older runs do not record it.
    ``deploy`` is stored only for a restart with a new version or a migration, and for a controller's rollout.
    """

    id: int
    kind: str
    target: str
    chosen: str = ""
    why: str = ""
    requested_ns: int = 0
    elapsed_s: float = 0.0
    observed: str = ""
    took_effect: bool = False
    effect_ns: int | None = None
    healed_ns: int | None = None
    before: dict[str, Any] = field(default_factory=dict)
    after: dict[str, Any] = field(default_factory=dict)
    figures: dict[str, float | None] = field(default_factory=dict)
    error: str = ""
    how: str = ""
    was_checked: bool = True
    not_recovered: list[str] = field(default_factory=list)
    is_deadly: bool = False
    deploy: Deploy | None = None
    #: Read these as `members` and `toxics`, because older runs lack them.
    chosen_names: list[str] = field(default_factory=list)
    toxic_names: list[str] = field(default_factory=list)
    #: The load ended before the fault had run its course.
    ended_early: bool = False
    #: The parts of `observed` but the election: the evidence of the effect, and what followed. Read them as `effect`.
    seen_first: str = ""
    seen_later: str = ""
    #: Its kind is meant to delay requests. Read it as `slows`, and `is_deadly` as `ends_nodes`.
    only_slows: bool = False
    #: It is a spike in the load's schedule, and was not injected.
    is_scheduled_load: bool = False
    #: `RunInfo.node_label` of the chosen nodes. It is not stored, but added by `read_faults`. Read it as `victims`.
    label: str = field(default="", compare=False)
    #: What the fault's class declares. Read these as `traits` and `wording`, which also answer for older records.
    declared_traits: FaultTraits | None = None
    declared_wording: FaultWording | None = None
    #: Until then it was in full effect. Its victims may answer from then on, before they are seen to be ready.
    heal_began_ns: int | None = None
    #: Somebody else caused it. Its `healed_ns` is recorded in advance; see `records.marks`.
    is_mark: bool = False
    #: For each data folder that the run did not create and that it may have damaged, the path of an earlier copy.
    originals: dict[str, str] = field(default_factory=dict)
    #: It is no fault of the run: a mark that was taken back, or a live fault that is known to have touched nothing.
    is_withdrawn: bool = False

    @property
    def traits(self) -> FaultTraits:
        return self.declared_traits or kind_named(self.kind).traits

    @property
    def wording(self) -> FaultWording:
        return self.declared_wording or kind_named(self.kind).wording

    @property
    def victims(self) -> str:
        """What it hit, in the plan's names, for use in a sentence."""
        return self.label or self.chosen or self.target

    @property
    def ends_nodes(self) -> bool:
        return self.is_deadly or self.traits.is_deadly

    @property
    def slows(self) -> bool:
        return self.only_slows or self.traits.only_slows

    @property
    def times(self) -> FaultTimes:
        return FaultTimes.from_json(self.figures)

    @property
    def isolated_first(self) -> bool:
        """Whether it cut its victims off before it ended them, as a kill with `cut_links` does."""
        return bool(self.figures.get("cut_s"))

    @property
    def injection_s(self) -> float:
        """The seconds from its request until its victims were gone, if they were isolated first or slow to exit."""
        return self.figures.get("exit_s") or self.figures.get("cut_s") or 0

    @property
    def effect(self) -> str:
        """What was observed, apart from a new leader. The final counts of packets replace the first ones."""
        has_final_counts = "packets_passed" in self.figures
        if not (self.seen_first or self.seen_later):
            return old_texts.fault_effect(self.observed, self.how, has_final_counts=has_final_counts)
        first = "" if has_final_counts and self.seen_later else self.seen_first
        return (first + self.seen_later).removeprefix("; ")

    @property
    def members(self) -> list[str]:
        """The names of the nodes that were chosen."""
        return self.chosen_names or old_texts.chosen_names(self.chosen)

    @property
    def toxics(self) -> list[str]:
        """The names of a link fault's toxics, without directions and values."""
        return self.toxic_names or (old_texts.toxic_names(self.how) if self.kind == "link" else [])

    @property
    def error_line(self) -> str:
        """`error` for use in a sentence. It may have further lines, with events or the end of a log."""
        return "; ".join(filter(None, map(str.strip, self.error.splitlines()))).replace(":; ", ": ")


class FaultPeriod(NamedTuple):
    """When a fault that took effect was active."""

    title: str
    requested_ns: int
    effect_ns: int
    healed_ns: int | None

    @classmethod
    def of(cls, fault: FaultRecord) -> FaultPeriod:
        title = f"{fault.kind} {fault.victims}"
        return cls(title, fault.requested_ns, fault.effect_ns or fault.requested_ns, fault.healed_ns)

    @property
    def kind(self) -> str:
        """The first of the title's two parts. Exports store the tuple, so it cannot gain fields."""
        return self.title.partition(" ")[0]

    @property
    def victims(self) -> str:
        return self.title.partition(" ")[2]

    def kind_in(self, faults: Iterable[FaultRecord]) -> FaultKind:
        """Return the traits and wording of its record. An export has no records, so its name decides there."""
        records = self.records_in(faults)
        return FaultKind(records[0].traits, records[0].wording) if records else kind_named(self.kind)

    def records_in(self, faults: Iterable[FaultRecord]) -> list[FaultRecord]:
        """Return the record that it was made from, which has the fault's traits, and any of the same period."""
        return [fault for fault in faults if FaultPeriod.of(fault) == self]


class InjectedStatus(NamedTuple):
    """A status that clients got from a fault. `replaced` counts the replies that it took the place of."""

    status: int
    replaced: int
    from_ns: int
    to_ns: int | None

    @classmethod
    def all_of(cls, faults: list[FaultRecord]) -> list[InjectedStatus]:
        """Also of a fault without a recorded effect: it may have acted in its last moment."""
        return [
            cls(int(status), int(one.figures.get(HTTP_REPLACED) or 0), one.requested_ns, one.healed_ns)
            for one in faults
            if (status := one.figures.get(HTTP_STATUS))
            and (one.figures.get(HTTP_ANSWERED) or one.figures.get(HTTP_REPLACED))
        ]

    def overlaps(self, call_ns: int, end_ns: int) -> bool:
        return end_ns >= self.from_ns and (self.to_ns is None or call_ns <= self.to_ns)


def describe_originals(folder: str, copy: str) -> str:
    return f"{folder} may be damaged by a fault; its original files are kept in {copy}"


def are_all_spikes(faults: Collection[FaultRecord]) -> bool:
    """Whether there are faults, and each is a spike, injected or scheduled."""
    return bool(faults) and all(fault.traits.is_spike for fault in faults)


def faults_of_phases(faults: Iterable[FaultRecord]) -> list[FaultRecord]:
    """Return the faults that divide a run into phases. Scheduled spikes do so only if it has no other fault."""
    faults = list(faults)
    return [fault for fault in faults if not fault.is_scheduled_load] or faults


def append_fault(run: RunDirectory, record: FaultRecord) -> None:
    """Add the present state of a fault; the last line of an id holds."""
    values = {key: value for key, value in asdict(record).items() if key not in _OPTIONAL or value}
    del values["label"]
    append_text(run.file(FAULTS_JSONL), json.dumps(redact_data(values)) + "\n")


def read_faults(run: RunDirectory) -> list[FaultRecord]:
    """The faults of a run by time, each in its last recorded state; damaged lines are skipped."""
    return [record for record in read_faults_and_spikes(run) if not record.is_scheduled_load]


def read_faults_and_spikes(run: RunDirectory) -> list[FaultRecord]:
    """As `read_faults`, with the scheduled spikes that were stored when the run was judged."""
    return [record for record in read_with_withdrawn(run) if not record.is_withdrawn]


def read_with_withdrawn(run: RunDirectory) -> list[FaultRecord]:
    """As `read_faults_and_spikes`, with the records that are withdrawn."""
    latest = {record.id: record for record in parsed_lines(run, run.file(FAULTS_JSONL), _record_in)}
    _complete(run, [record for record in latest.values() if record.chosen])
    return sorted(latest.values(), key=lambda record: (record.requested_ns, record.id))


def _complete(run: RunDirectory, records: list[FaultRecord]) -> None:
    """Add the labels, and end with the load the marks that were to last longer."""
    if records:
        with suppress(OSError, RunDirectoryError):  # those who need run.json report its damage
            info = read_run_info(run)
            for record in records:
                record.label = info.node_label(*record.members)
                if record.is_mark and record.healed_ns and info.load.end_ns:
                    record.healed_ns = max(min(record.healed_ns, info.load.end_ns), record.requested_ns)


def _record_in(line: str) -> FaultRecord | None:
    """The fault of a line, None for one that holds something else: readers rely on the types."""
    try:
        values = redact_data(json.loads(line))
        record = FaultRecord(**{item.name: values[item.name] for item in fields(FaultRecord) if item.name in values})
        record.deploy = None if record.deploy is None else Deploy.from_json(record.deploy)
        by_name = kind_named(record.kind)
        record.declared_traits = read_declared(record.declared_traits, by_name.traits)
        record.declared_wording = read_declared(record.declared_wording, by_name.wording)
    except ValueError, TypeError, KeyError, RecursionError:
        return None
    texts = (record.kind, record.target, record.chosen, record.why, record.observed, record.error, record.how)
    times = (record.id, record.requested_ns, record.effect_ns, record.healed_ns)
    tables = (record.before, record.after, record.figures, record.originals)
    flags = (record.took_effect, record.was_checked, record.is_deadly, record.ended_early, record.only_slows)
    lists = (record.not_recovered, record.chosen_names, record.toxic_names)
    numbers = (record.elapsed_s, *(record.figures.values() if isinstance(record.figures, dict) else ()))
    fit = (
        all(isinstance(text, str) for text in (*texts, record.seen_first, record.seen_later, record.label))
        and all(isinstance(time, int) for time in times if time is not None)
        and all(isinstance(names, list) and all(isinstance(name, str) for name in names) for names in lists)
        and all(
            isinstance(flag, bool) for flag in (*flags, record.is_scheduled_load, record.is_mark, record.is_withdrawn)
        )
        and all(isinstance(table, dict) for table in tables)
        and all(isinstance(number, int | float) for number in numbers if number is not None)
    )
    return record if fit and record.id is not None and record.requested_ns is not None else None
