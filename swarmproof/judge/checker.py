"""The interface of a workload's checker, for runs and history files alike.

Built-in checkers define the `assess` methods, and plugins the `check` methods. By default each `check` method derives
its result from its `assess` method, so that a plugin can extend a built-in checker. The judge calls a `check` method
only if a subclass has defined it.
"""

import json
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from inspect import getattr_static
from typing import Any, ClassVar, Final

from swarmproof.core.registry import PluginError, load_class
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.claims import LINEARIZABLE, NO_LOST_WRITES, SEQUENTIAL, claim_for, verdict_on_claims
from swarmproof.judge.data.loss_counts import end_ns
from swarmproof.judge.finding import Finding
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.foreign.formats import OWN, Format
from swarmproof.judge.imported_checks import assessment_of
from swarmproof.judge.kinds import NOTHING_EXAMINED
from swarmproof.judge.lost_workers import with_lost_workers
from swarmproof.judge.public_check import as_checks
from swarmproof.judge.questions import DATA
from swarmproof.judge.run_events import RunEvents
from swarmproof.judge.transactions.columns import without_gc
from swarmproof.judge.transactions.levels import LEVELS, SERIALIZABLE
from swarmproof.judge.verdict import INVALID, NOT_APPLICABLE, UNKNOWN, VALID, Check, Examined, Verdict, plural
from swarmproof.judge.weighing import doubt_pass
from swarmproof.records.histories.history import is_write
from swarmproof.records.histories.operations import OK, HistoryError
from swarmproof.records.run.fault_traits import FaultTraits, kind_named
from swarmproof.records.run.faults import FaultPeriod, InjectedStatus
from swarmproof.records.workloads import SPECS, installed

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
    """The circumstances of a run or history file, which a checker gets together with the operations."""

    #: The claim to check: one of the keys of `WorkloadSpec.claims`.
    claims: str = LINEARIZABLE
    #: The start of the load, from which times in messages count; by default the first call.
    start_ns: int | None = None
    #: The numbers of the nodes that had not caught up before the final reads. What they lack is not lost.
    outdated: Collection[int] = ()
    #: What a register, a counter or all accounts together held at first.
    initial: Any = None
    #: Whether the times of calls and returns are real.
    timed: bool = True
    #: When each fault was active.
    faults: Sequence[FaultPeriod] = ()
    #: Workers whose last operations are missing from the history.
    lost_workers: Sequence[str] = ()
    #: From each fault to its recovery deadline. None for a history file, whose faults are unknown.
    fault_windows: Sequence[tuple[float, float]] | None = None
    #: The HTTP statuses that faults have injected.
    injected: Sequence[InjectedStatus] = ()
    #: Whether another tool recorded the history. The question is then about that history alone, not about the store.
    is_foreign: bool = False
    #: A clause for each folder that the services share, but that the run has separated.
    split_folders: Sequence[str] = ()
    #: Whether the user made the claim, which is otherwise the workload's default.
    is_stated: bool = True
    #: What to say of the `outdated` nodes, if they are not simply replicas that lag.
    why_outdated: str = ""
    #: Since when users had connections that lacked the requests of their `on_start`, if they did.
    without_setup_ns: int | None = None
    #: For each of `faults` that ended nodes, when its only victim was started again; None if that is not known.
    down_until_ns: Mapping[FaultPeriod, int | None] = field(default_factory=dict)
    #: The recorded traits of each of `faults`. Read them with `traits_of`.
    fault_traits: Mapping[FaultPeriod, FaultTraits] = field(default_factory=dict)

    def traits_of(self, fault: FaultPeriod) -> FaultTraits:
        """Return the traits of one of `faults`; without a record, those of its kind's name."""
        return self.fault_traits.get(fault) or kind_named(fault.kind).traits

    @property
    def is_run(self) -> bool:
        """Whether the operations are those of a run, which should end with final reads, and not of a history file."""
        return self.fault_windows is not None

    @property
    def requires_overlap(self) -> bool:
        """Whether the user has asked about the store's isolation, which only overlapping transactions show."""
        return self.is_stated and self.claims != NO_LOST_WRITES and not self.is_foreign

    @property
    def level(self) -> str:
        """The claimed isolation level; "serializable" if the claim is not one."""
        return self.claims if self.claims in LEVELS else SERIALIZABLE

    @property
    def allows_stale_reads(self) -> bool:
        """Whether the claim permits a read to miss a write that was acknowledged before it."""
        return self.claims in (SEQUENTIAL, NO_LOST_WRITES)


class Checker:
    """Decides whether a workload's recorded operations are correct. Subclasses define `check`; the rest is optional.

    If `check` raises an exception, the verdict is UNKNOWN.
    """

    #: Maps a kind of counterexample to its likely cause, and to the key of its remedy in `Target.advice`.
    advice: ClassVar[Mapping[str, tuple[str, str]]] = {}
    #: Operations that identify a history file as one of this workload.
    signs: ClassVar[tuple[str, ...]] = ()
    #: Whether `check` accounts for `Asked.lost_workers`. Otherwise they turn every violation into UNKNOWN.
    handles_gaps: ClassVar[bool] = False

    def __init__(self, name: str) -> None:
        #: The workload's name.
        self.name = name

    def check(self, events: Sequence[Event], asked: Asked) -> list[Check]:
        """Return a Check for each name in `WorkloadSpec.claims`. `events` are its operations, in no particular order.

        Errors: HistoryError, TypeError or ValueError for operations that the workload does not have.
        """
        return as_checks(self.assess(events, asked))

    def resembles(self, events: Sequence[Event]) -> bool:
        """Whether a history file that begins with these events, and has no `signs`, is one of this workload."""
        return False

    def initial(self, text: str) -> Any:
        """Convert the text of `swarmproof check --initial` for `Asked.initial`. Errors: HistoryError."""
        raise HistoryError(f"--initial does not apply to {self.name}: it starts empty")

    def normalize(self, events: Iterator[Event]) -> Iterable[Event]:
        """Translate the notation that other tools use in history files. Errors: HistoryError."""
        return events

    def check_run(self, events: RunEvents, asked: Asked) -> list[Check]:
        """Return the checks for a run. Override it only to read the packed form of `WorkloadSpec.pack`."""
        return as_checks(self.assess_run(events, asked))

    def judge(self, history: Recording) -> Verdict:
        """Return the verdict on a history file, for `swarmproof check`."""
        initial = None if history.initial is None or history.initial in NIL else self.initial(history.initial)
        asked = Asked(claim_for(self.name, history.claims), initial=initial, timed=history.format.timed)
        is_own = history.format is OWN
        asked = replace(asked, lost_workers=history.lost, is_foreign=not is_own, is_stated=bool(history.claims))
        if _defines(self, "check_file"):
            returned, count = self.check_file(history.events, asked, history.omissions, is_own_format=is_own)
            checks = list(map(assessment_of, returned))
        else:
            checks, count = self.assess_file(history.events, asked, history.omissions, is_own_format=is_own)
        lost = () if self.handles_gaps else history.lost
        verdict = verdict_on_claims({self.name: [with_lost_workers(check, lost) for check in checks]}, history.claims)
        verdict.operations = count
        return verdict

    def check_file(
        self, events: Iterator[Event], asked: Asked, omissions: list[str], *, is_own_format: bool
    ) -> tuple[list[Check], int]:
        """Return a history file's checks and its number of operations. Add what is unchecked to `omissions`."""
        assessments, count = self.assess_file(events, asked, omissions, is_own_format=is_own_format)
        return as_checks(assessments), count

    def check_events(self, events: Sequence[Event], asked: Asked) -> list[Check]:
        """Call `check`, and add what each check examined. Without an acknowledged write, valid becomes unknown."""
        return as_checks(self.assess_events(events, asked))

    def assess(self, events: Sequence[Event], asked: Asked) -> list[Assessment]:
        """The internal form of `check`."""
        raise NotImplementedError

    def assess_run(self, events: RunEvents, asked: Asked) -> list[Assessment]:
        """The internal form of `check_run`."""
        return results_of_events(self, events.others[self.name], asked)

    def assess_file(
        self, events: Iterator[Event], asked: Asked, omissions: list[str], *, is_own_format: bool
    ) -> tuple[list[Assessment], int]:
        """The internal form of `check_file`."""
        listed = list(self.normalize(events))
        if nil_reads := sum(event.what == "read" and event.status == OK and not event.told for event in listed):
            omissions.append(f"{plural(nil_reads, 'read')} of nil (record an empty result as [], {{}} or 0)")
        return results_of_events(self, listed, asked), len(listed)

    @without_gc()
    def assess_events(self, events: Sequence[Event], asked: Asked) -> list[Assessment]:
        """The internal form of `check_events`."""
        if asked.start_ns is None:
            asked = replace(asked, start_ns=min((event.call_ns for event in events), default=0))
        checks = results_of(self, events, asked)
        of_data = installed()[self.name].claims.get(NO_LOST_WRITES, ()) if self.name in installed() else ()
        checks = [_about_data(check) if check.name in of_data else check for check in checks]
        done = [event for event in events if event.status == OK]
        period = (min(one.call_ns for one in done), max(map(end_ns, done))) if done else None
        examined = examined_of(
            sum(not one.final for one in done), "operations", {one.node for one in done}, period, asked
        )
        read = {one.node for one in done if one.final}
        has_writes = any(is_write(self.name, one.what, one.value) for one in done)
        return [with_examined(check, examined, read, has_writes=has_writes) for check in checks]

    def _well_formed(self, returned: object) -> list[Check]:
        """A malformed check would otherwise fail later, in the verdict's file or the report. Errors: TypeError."""
        checks: list[Any] = list(returned) if isinstance(returned, Iterable) else [None]
        what = f"{type(self).__name__}.check must return"
        for one in checks:
            if not (isinstance(one, Check) and one.verdict in (VALID, INVALID, UNKNOWN, NOT_APPLICABLE)):
                raise TypeError(f"{what} a list of checks that are valid, invalid or unknown")
            if not (isinstance(one.name, str) and isinstance(one.reason, str) and isinstance(one.evidence, dict)):
                raise TypeError(f"{what} checks whose name and reason are texts, and whose evidence is a dict")
            if one.counterexample is not None and not (
                isinstance(one.counterexample, dict) and isinstance(one.counterexample.get("sentence"), str)
            ):
                raise TypeError(f'{what} counterexamples that are dicts with a "sentence"')
            if SPECS.plugin(self.name):
                json.dumps([one.to_json(), Verdict([one]).decision.to_json()])
        return checks


def results_of(checker: Checker, events: Sequence[Event], asked: Asked) -> list[Assessment]:
    """Call a plugin's `check`, or else `assess`."""
    if _defines(checker, "check"):
        return list(map(assessment_of, checker._well_formed(checker.check(events, asked))))
    return checker.assess(events, asked)


def results_of_events(checker: Checker, events: Sequence[Event], asked: Asked) -> list[Assessment]:
    """Call a plugin's `check_events`, or else `assess_events`."""
    if _defines(checker, "check_events"):
        return list(map(assessment_of, checker.check_events(events, asked)))
    return checker.assess_events(events, asked)


def results_of_run(checker: Checker, events: RunEvents, asked: Asked) -> list[Assessment]:
    """Call a plugin's `check_run`, or else `assess_run`."""
    if _defines(checker, "check_run"):
        return list(map(assessment_of, checker.check_run(events, asked)))
    return checker.assess_run(events, asked)


def _defines(checker: Checker, method: str) -> bool:
    return getattr_static(checker, method) is not getattr_static(Checker, method)


def _about_data(check: Assessment) -> Assessment:
    """A check that establishes "no lost writes" answers the question about the data, unless it states another."""
    if check.stated_question or check.headline.question != check.question:
        return check
    return replace(check.with_headline(replace(check.headline, question=DATA)), stated_question=DATA)


def checker_of(workload: str) -> Checker:
    """A new checker for this workload. Errors: PluginError."""
    if workload not in SPECS:
        raise PluginError(f"the workload {workload} is not installed")
    with SPECS.blaming(workload):
        checker: Checker = load_class(SPECS[workload].checker, Checker)(workload)
    return checker


def usable_checkers() -> Iterator[Checker]:
    """The checkers that can be loaded, by the rank of their workloads."""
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


def with_examined(check: Assessment, examined: Examined, read: Iterable[int | None], *, has_writes: bool) -> Assessment:
    """Return the check with what it examined. `read`: the nodes that answered final reads."""
    if check.examined is not None:
        nodes = node_labels(read) or examined.nodes
        examined = replace(examined, operations=check.examined.operations, what=check.examined.what, nodes=nodes)
    check = replace(check, examined=examined)
    doubt = Finding.of(NOTHING_EXAMINED, UNKNOWN, "no write was acknowledged, so the reads prove nothing")
    return check if has_writes else doubt_pass(check, doubt)
