"""A run as the reports see it. reading.py fills it from a run directory."""

import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from swarmproof.core.labels import labels_text
from swarmproof.core.redaction import redact_data
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.verdict import Verdict
from swarmproof.records.breakdown.table import Breakdown, breakdown_of
from swarmproof.records.derived.reach import FaultReach
from swarmproof.records.examples.stored import Example
from swarmproof.records.hops import HopRecord
from swarmproof.records.measurements.breakers import Breakers
from swarmproof.records.measurements.evidence import UNREPORTED
from swarmproof.records.measurements.histogram import supports
from swarmproof.records.measurements.latency import FAILED, LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.violations import Violation
from swarmproof.records.prometheus import QueryAnswer, read_answers
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.leadership import Leader
from swarmproof.records.run.resources import ServiceUsage
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run_directory import (
    COUNTEREXAMPLE_JSON,
    LOST_WRITES_CSV,
    RUN_JSON,
    VERDICT_JSON,
    RunDirectory,
    RunDirectoryError,
)
from swarmproof.report.changes.table import ChangeTable, change_table
from swarmproof.report.elections.measuring import Election, measure_elections
from swarmproof.report.failures import Failure, failures_of
from swarmproof.report.hops.waiting import WaitingPlace
from swarmproof.report.numbers import count, duration
from swarmproof.report.overload.wording import ShownOverload
from swarmproof.report.result import Result, result_of
from swarmproof.report.stored_verdict import Counterexample, StoredVerdict

#: What a file that was never written by us may raise when it is taken apart.
BROKEN: Final = (
    *(OSError, ValueError, TypeError, KeyError, AttributeError, IndexError, OverflowError, RecursionError),
    RunDirectoryError,
)

_EVIDENCE: Final = ("invalid_keys", "unknown_keys", "losses")


class Causes(NamedTuple):
    """What may explain a run's response times."""

    #: The overload at the highest load, if the response times show one.
    overload: ShownOverload
    #: Where requests waited, if that can explain a failure.
    waiting: WaitingPlace | None


@dataclass(slots=True, eq=False)
class Contents:
    """What there is of a run. ``notes`` are sentences about what there is not."""

    run: RunDirectory
    facts: dict[str, Any] = field(default_factory=dict)
    verdict: dict[str, Any] = field(default_factory=dict)
    counterexample: dict[str, Any] | None = None
    faults: list[FaultRecord] = field(default_factory=list)
    latency: LatencyStore = field(default_factory=LatencyStore)
    violations: dict[tuple[str, str], int] = field(default_factory=dict)
    examples: list[Violation] = field(default_factory=list)
    progress: list[dict[str, Any]] = field(default_factory=list)
    leaders: list[Leader] = field(default_factory=list)
    outages: list[dict[str, str]] = field(default_factory=list)
    breakers: Breakers = field(default_factory=Breakers)
    notes: list[str] = field(default_factory=list)
    #: Harness errors that are in no file, such as a report that could not be written.
    problems: list[str] = field(default_factory=list)
    services: dict[str, ServiceUsage] = field(default_factory=dict)
    #: By the name of each damaged record file, what is wrong with it.
    damage: dict[str, str] = field(default_factory=dict)
    is_unfinished: bool = field(default=False, init=False)
    #: Those of `notes` that deserve a line beside the answers: they are unusual, and no finding repeats them.
    warnings: list[str] = field(default_factory=list, init=False)
    #: All response times, if `latency` leaves out a warm-up.
    with_warm_up: LatencyStore | None = field(default=None, init=False)
    #: Whether an error of ours has cost the reports a part.
    has_own_error: bool = field(default=False, init=False)
    failure_examples: list[Example] = field(default_factory=list, init=False)
    #: None for a run that has recorded none.
    hops: HopRecord | None = field(default=None, init=False)
    #: Kept by `causes_of`, through which the outputs read it.
    causes: Causes | None = field(default=None, init=False)
    #: Where the run's results are: its directory, and that of any drafts that are about to join them.
    result_folders: list[RunDirectory] = field(default_factory=list)
    _result: tuple[str, Result] | None = field(default=None, init=False)
    _changes: ChangeTable | None = field(default=None, init=False)
    _breakdown: Breakdown | None = field(default=None, init=False)
    _elections: list[Election] | None = field(default=None, init=False)
    _queries: Mapping[str, QueryAnswer] | None = field(default=None, init=False)

    def use_verdict(self, verdict: Verdict) -> None:
        """Show this verdict in place of the stored one."""
        self.verdict = redacted(VERDICT_JSON, verdict.to_json())
        self.counterexample = redacted(COUNTEREXAMPLE_JSON, verdict.counterexample)

    def add_own_error(self, sentence: str) -> None:
        """The reports go on without the part that failed. The verdict stays, but the result is no pass."""
        if sentence not in self.problems:
            self.has_own_error = True
            self.problems.append(sentence)
            self.warnings.append(sentence)

    @property
    def stored(self) -> StoredVerdict:
        """verdict.json with typed fields; `verdict` is the same as a dictionary."""
        return StoredVerdict.from_json(self.verdict)

    @property
    def has_loss_file(self) -> bool:
        return any(os.path.isfile(folder.file(LOST_WRITES_CSV)) for folder in self.result_folders)

    @property
    def loss_file(self) -> str:
        """The name of the file with the lost writes; "" if there is none, or this verdict has no loss."""
        return LOST_WRITES_CSV if self.has_loss_file and self.stored.has_lost_writes else ""

    @property
    def example(self) -> Counterexample:
        """counterexample.json with typed fields. It is false if there is none."""
        return Counterexample.from_json(self.counterexample or {})

    @property
    def result(self) -> Result:
        """The one result that every output shows. It is kept until one of its inputs changes."""
        info = self.info
        inputs = self.stored, [*info.harness_problems, *self.problems], info.load.locust_exit
        key = repr(inputs)
        if self._result is None or self._result[0] != key:
            self._result = key, result_of(*inputs)
        return self._result[1]

    @property
    def changes(self) -> ChangeTable:
        """Each request and task by phase. It is kept, because it takes passes over all latencies."""
        if self._changes is None:
            slowdowns = self.stored.check("liveness").facts.recovery.slowdowns
            self._changes = change_table(self.latency, self.faults, slowdowns, self.reach)
        return self._changes

    @property
    def reach(self) -> FaultReach:
        """Which faults and servers a request name or a user class can have met."""
        return FaultReach(self.info, self.latency)

    @property
    def breakdown(self) -> Breakdown:
        """The requests by user class and by stage. It is kept, like `changes`."""
        if self._breakdown is None:
            self._breakdown = breakdown_of(self.with_warm_up or self.latency, self.info.load)
        return self._breakdown

    @property
    def elections(self) -> list[Election]:
        """The requests during the election after each kill of a leader. It is kept, because it reads the history."""
        if self._elections is None:
            latency = self.with_warm_up or self.latency
            self._elections = measure_elections(
                self.run, self.info, latency, self.faults, self.leaders, damaged=self.damage
            )
        return self._elections

    @property
    def queries(self) -> Mapping[str, QueryAnswer]:
        """What Prometheus answered, by the name of each query. It is kept, like `changes`."""
        if self._queries is None:
            self._queries = read_answers(self.run).by_name
        return self._queries

    @property
    def raised_calls(self) -> int:
        """The calls that failed with an exception, and that their client did not report as requests."""
        seconds, first_s = self.latency.evidence.raised_calls(*UNREPORTED), int(self.latency.span().begin_s)
        return sum(number for at_s, number in seconds.items() if at_s >= first_s)

    @property
    def clients_saw(self) -> str:
        """Requests, failures, p99 and the longest outage, in one line."""
        if not self.latency.operations():
            return "no requests were recorded"
        total = self.latency.summary()
        parts = [f"{count(total.failed)} of {count(total.count)} requests failed"]
        if attempts := self.latency.count_in(Role.CONNECT, FAILED):
            parts[0] += f" (besides {count(attempts)} failed connection attempt{'s' * (attempts > 1)})"
        if raised := self.raised_calls:
            parts.append(f"{count(raised)} more raised an error")
        if refused := self.latency.refused.count():
            parts.append(f"the circuit breaker refused {count(refused)} more")
        if total.unknown:
            parts.append(f"{count(total.unknown)} with unknown outcome")
        if supports(self.latency.histogram().total, 99):
            parts.append(f"p99 {duration(total.p99_us)}")
        return "; ".join(filter(None, [", ".join(parts), self.stored.check("liveness").brief]))

    @property
    def info(self) -> RunInfo:
        """run.json with typed fields; `facts` is the same as a dictionary."""
        return RunInfo.from_json(self.facts)

    @property
    def load(self) -> dict[str, Any]:
        return self.info.load.to_json()

    @property
    def failures(self) -> list[Failure]:
        """What failed, and why, the most frequent reason first."""
        return failures_of(self.load, self.failure_examples)

    @property
    def request_names(self) -> set[str]:
        """Including those of the warm-up, and failed ones beyond the limit on names."""
        failed = {f"{error.type} {error.operation}" for error in self.info.load.errors}
        return failed.union((self.with_warm_up or self.latency).operations())

    @property
    def title(self) -> str:
        """For people: a run without a plan is called after its directory. Its labels follow."""
        title = self._given_title or self.run.path.name
        return f"{title} ({labels_text(self.info.labels)})" if self.info.labels else title

    @property
    def scenario(self) -> str:
        """What all runs of a plan, or of a locustfile, have in common."""
        return self._given_title or self.info.load.locustfile or self.run.path.name

    @property
    def _given_title(self) -> str:
        info = self.info
        return info.title or info.name if info.stored_plan.title is None else info.stored_plan.title

    @property
    def start_ns(self) -> int | None:
        """The monotonic moment that all times of the report count from; None when nothing happened at all."""
        if (start_ns := self.info.zero_ns) is not None:
            return start_ns
        seconds = self.latency.seconds()
        if seconds:
            return seconds[0] * NS_PER_S
        return self.faults[0].requested_ns if self.faults else None

    def problem_note(self, problem: str) -> str:
        """The message about a process that died names who failed."""
        return problem if problem in (self.info.unexpected_deaths or ()) else f"harness error: {problem}"

    def elapsed_s(self, at_ns: int) -> float:
        return (at_ns - (self.start_ns or 0)) / NS_PER_S

    def fault_at_s(self, fault: FaultRecord) -> float:
        return self.elapsed_s(fault.effect_ns if fault.effect_ns is not None else fault.requested_ns)

    @property
    def checks(self) -> list[dict[str, Any]]:
        return [check.to_json() for check in self.stored.checks]


def start_time(contents: Contents) -> float | None:
    """Seconds since the epoch, None when the run does not say."""
    times = contents.info.start_time, contents.info.load.start_time
    return next((float(at_s) for at_s in times if at_s is not None), None)


def redacted(name: str, value: Any) -> Any:
    """Verdicts of earlier releases may quote secrets. What only looks like one in a counterexample is evidence."""
    if name == RUN_JSON or not isinstance(value, dict):
        return value
    return {
        key: redact_data({key: item}, known_only=name == COUNTEREXAMPLE_JSON or key in _EVIDENCE).popitem()[1]
        for key, item in value.items()
    }
