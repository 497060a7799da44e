"""The interface of a workload's checker, for runs and history files alike."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, ClassVar, Final

from swarmproof.judge.claims import LINEARIZABLE, NO_LOST_WRITES, SEQUENTIAL, claim_for, conclude
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.foreign.formats import OWN, Format
from swarmproof.judge.gaps import unproven
from swarmproof.judge.loss_counts import end_ns
from swarmproof.judge.run_events import RunEvents
from swarmproof.judge.transactions.columns import without_gc
from swarmproof.judge.transactions.levels import LEVELS, SERIALIZABLE
from swarmproof.judge.verdict import INVALID, NOT_APPLICABLE, UNKNOWN, VALID, Check, Examined, Verdict, plural
from swarmproof.records.faults import FaultPeriod
from swarmproof.records.history import is_write
from swarmproof.records.operations import OK, HistoryError
from swarmproof.records.workloads import SPECS, installed
from swarmproof.registry import PluginError, load_class

#: `--initial` of keys that were absent at first, in histories whose recorder writes nothing for "absent".
NIL: Final = ("nil", "null")


@dataclass(frozen=True, slots=True)
class Recording:
    """A history file that is being read. `first` is the beginning of `events`."""

    first: list[Event]
    events: Iterator[Event]
    format: Format
    initial: str | None
    claims: str | None
    #: Filled while reading: workers whose operations are missing, and what cannot be checked.
    lost: list[str] = field(default_factory=list)
    omissions: list[str] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class Asked:
    """What the checks need to know beside the operations."""

    claims: str = LINEARIZABLE
    #: Times count from here; by default from the first call.
    start_ns: int | None = None
    #: Nodes that had not caught up before the final reads.
    outdated: Collection[int] = ()
    #: What a register, a counter or all accounts together held at first.
    initial: Any = None
    #: Whether the times of calls and returns are real.
    timed: bool = True
    faults: Sequence[FaultPeriod] = ()
    #: Workers whose last operations are missing from the history.
    lost_workers: Sequence[str] = ()

    @property
    def level(self) -> str:
        return self.claims if self.claims in LEVELS else SERIALIZABLE

    @property
    def allows_stale_reads(self) -> bool:
        return self.claims in (SEQUENTIAL, NO_LOST_WRITES)


class Checker:
    """Subclasses implement `check`. The rest is optional."""

    #: By kind of counterexample: its likely cause, and the finding under which a system's advice has the remedy.
    advice: ClassVar[Mapping[str, tuple[str, str]]] = {}
    #: Operations that identify a history file as one of this workload.
    signs: ClassVar[tuple[str, ...]] = ()
    #: Whether `check` accounts for `Asked.lost_workers`. Otherwise they turn every violation into UNKNOWN.
    handles_gaps: ClassVar[bool] = False

    def __init__(self, name: str) -> None:
        self.name = name

    def check(self, events: Sequence[Event], asked: Asked) -> list[Check]:
        """The checks that the workload's claims name. `events` are in no particular order.

        Errors: HistoryError, TypeError or ValueError for operations that the workload does not have.
        """
        raise NotImplementedError

    def resembles(self, events: Sequence[Event]) -> bool:
        """Whether a history file that begins with these events, and has no `signs`, is one of this workload."""
        return False

    def initial(self, text: str) -> Any:
        """The value of `--initial`. Errors: HistoryError."""
        raise HistoryError(f"--initial does not apply to {self.name}: it starts empty")

    def normalize(self, events: Iterator[Event]) -> Iterable[Event]:
        """Translate the notation that other tools use in history files. Errors: HistoryError."""
        return events

    def check_run(self, events: RunEvents, asked: Asked) -> list[Check]:
        return self.check_events(events.others[self.name], asked)

    def judge(self, history: Recording) -> Verdict:
        """The verdict on a history file."""
        initial = None if history.initial is None or history.initial in NIL else self.initial(history.initial)
        asked = Asked(claim_for(self.name, history.claims), initial=initial, timed=history.format.timed)
        asked = replace(asked, lost_workers=history.lost)
        checks, count = self.check_file(history.events, asked, history.omissions, is_own_format=history.format is OWN)
        lost = () if self.handles_gaps else history.lost
        verdict = conclude({self.name: [unproven(check, lost) for check in checks]}, history.claims)
        verdict.operations = count
        return verdict

    def check_file(
        self, events: Iterator[Event], asked: Asked, omissions: list[str], *, is_own_format: bool
    ) -> tuple[list[Check], int]:
        """The checks and the number of operations. What cannot be checked is added to `omissions`."""
        listed = list(self.normalize(events))
        if nil_reads := sum(event.what == "read" and event.status == OK and not event.told for event in listed):
            omissions.append(f"{plural(nil_reads, 'read')} of nil (record an empty result as [], {{}} or 0)")
        return self.check_events(listed, asked), len(listed)

    @without_gc()
    def check_events(self, events: Sequence[Event], asked: Asked) -> list[Check]:
        """`check`, with what each check examined. Without an acknowledged write nothing is valid."""
        if asked.start_ns is None:
            asked = replace(asked, start_ns=min((event.call_ns for event in events), default=0))
        checks = list(self.check(events, asked))
        if not all(
            isinstance(one, Check) and one.verdict in (VALID, INVALID, UNKNOWN, NOT_APPLICABLE) for one in checks
        ):
            raise TypeError(f"{type(self).__name__}.check must return checks that are valid, invalid or unknown")
        done = [event for event in events if event.status == OK]
        period = (min(one.call_ns for one in done), max(map(end_ns, done))) if done else None
        examined = examined_of(
            sum(not one.final for one in done), "operations", {one.node for one in done}, period, asked
        )
        read = {one.node for one in done if one.final}
        has_writes = any(is_write(self.name, one.what, one.value) for one in done)
        return [completed(check, examined, read, has_writes=has_writes) for check in checks]


def checker_of(workload: str) -> Checker:
    """Errors: PluginError."""
    if workload not in SPECS:
        raise PluginError(f"the workload {workload} is not installed")
    checker: Checker = load_class(SPECS[workload].checker, Checker)(workload)
    return checker


def usable_checkers() -> Iterator[Checker]:
    """Those that can be loaded, by rank."""
    for workload in installed():
        with suppress(PluginError):
            yield checker_of(workload)


def examined_of(
    count: int, what: str, nodes: Iterable[int | None], period_ns: tuple[int, int] | None, asked: Asked
) -> Examined:
    period_s = [round((at_ns - (asked.start_ns or 0)) / 1e9, 3) for at_ns in period_ns] if period_ns else []
    return Examined(count, what, node_labels(nodes), *period_s)


def node_labels(nodes: Iterable[int | None]) -> tuple[str, ...]:
    return tuple(f"n{node}" for node in sorted(filter(None, nodes)))


def completed(check: Check, examined: Examined, read: Iterable[int | None], *, has_writes: bool) -> Check:
    """With what it examined. `read`: the nodes that answered final reads."""
    if check.examined is not None:
        nodes = node_labels(read) or examined.nodes
        examined = replace(examined, operations=check.examined.operations, what=check.examined.what, nodes=nodes)
    if check.verdict == VALID and not has_writes:
        check = replace(check, verdict=UNKNOWN, reason="no write was acknowledged, so the reads prove nothing")
    return replace(check, examined=examined)
