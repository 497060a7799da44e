"""Response and service times: recorded in histograms by the second, merged without loss.

Response time = return - intended; service time = return - call. Every operation that ended counts in both,
failed and unknown ones too (a timeout that a user waited for is a latency). One whose user was stopped meanwhile is
only counted, as cancelled: a reply that was on its way says nothing by when the run ended. But if it had waited longer
than replies take, it went unanswered: its outcome is unknown, and it counts with the time that it had waited.

`LatencyRecorder` (latency_recorder.py) is the hot path of a load generator. Its `take` gives a *delta*, plain data
that can be sent or written; `LatencyStore` adds deltas up and answers questions. Seconds are of the machine's monotonic
clock.
"""

import copy
import json
import weakref
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import asdict, dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Any, NamedTuple

import msgpack

from swarmproof.core.redaction import redact
from swarmproof.core.units import NS_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.records.clock import Reading, read_clock, shift_ns
from swarmproof.records.measurements.bursts import Burst, Ending, from_bytes, to_bytes
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.histogram import NO_TIMES, Histogram, HistogramSum, checked, merge
from swarmproof.records.measurements.latency_pages import Row, Total, histogram_of, outcomes_of
from swarmproof.records.measurements.latency_recorder import (
    CANCELLED,
    FAILED,
    INVALID_DELTA,
    NO_RESPONSE,
    OK,
    OUTCOMES,
    RESPONSE,
    SERVICE,
    UNKNOWN,
    Delta,
    LatencyLog,
    LatencyRecorder,
    Second,
    joined,
    listeners_in,
    recorded_in,
    warm_up,
)
from swarmproof.records.measurements.metric_store import MetricStore
from swarmproof.records.measurements.quick_failures import QuickFailures
from swarmproof.records.measurements.refused_calls import UNNAMED, RefusedCalls
from swarmproof.records.measurements.request_names import (
    FLEET_FACTOR,
    OTHER_MESSAGES,
    OTHER_NAMES,
    RequestNames,
    is_folded,
)
from swarmproof.records.measurements.roles import Role
from swarmproof.records.merging.merged_file import MergedLatency
from swarmproof.records.plain_text import write_csv
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run.span import Span
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.records.service.sender_pages import SenderPages, Source, SourceSums
from swarmproof.records.service.senders import NO_SENDER, Entries, by_sender
from swarmproof.records.service.task_times import TaskRow, TaskTimes, task_rows
from swarmproof.records.steps import advance
from swarmproof.records.storage.salvage import files_in, salvaging

__all__ = [
    "CANCELLED",
    "FAILED",
    "NO_RESPONSE",
    "OK",
    "OUTCOMES",
    "RESPONSE",
    "SERVICE",
    "UNKNOWN",
    "Delta",
    "LatencyLog",
    "LatencyRecorder",
    "LatencyStore",
    "Second",
    "Summary",
    "clock_of_run",
    "read_deltas",
    "warm_up",
]

#: Part of "all", but no row: the requests that were due, and still waited for a connection when their users stopped.
_UNSENT = ""
#: A request that had waited for less when its user was stopped was on its way.
UNANSWERED_AFTER_US = 100_000

#: And so was one that had not waited longer than this share of the replies took.
_ORDINARY_PERCENT = 99

#: Users are counted once a second, and a worker's seconds are rounded: a smaller gap does not show that they had ended.
_USERS_GONE_AFTER_S = 2

_READING = "reading latencies"

#: The entries of a delta that a store and its measured period keep in the same objects.
_SHARED_WITH_MEASURED = ("evidence", "listeners", "of_listeners", "tasks")


@dataclass(frozen=True, slots=True)
class Summary:
    """What happened to one operation in a stretch of time; latencies in microseconds, rate per second."""

    operation: str
    count: int
    failed: int
    unknown: int
    cancelled: int
    rate: float
    min_us: float
    mean_us: float
    p50_us: float
    p90_us: float
    p95_us: float
    p99_us: float
    p999_us: float
    p9999_us: float
    max_us: float
    #: There were requests, and none had a response time.
    is_untimed: bool = False


@dataclass(frozen=True, slots=True)
class Abandoned:
    """Unanswered requests of one name whose users were stopped together: at the end of the load, or by a ramp-down."""

    name: str
    count: int
    #: The longest wait.
    waited_s: float
    #: The part of that wait which lies within the load.
    begin_s: float
    end_s: float
    is_final: bool


class Pushed(NamedTuple):
    messages: int
    #: How many of them have the wait since the previous one as their time.
    intervals: int


class LatencyStore:
    """Histograms of a whole run, per operation and second, merged from any number of processes.

    `start_ns` and `end_ns`: when the load began and was told to end, as far as that is known (yet).
    """

    def __init__(self, clock: Reading | None = None, start_ns: int | None = None, end_ns: int | None = None) -> None:
        """All times will be of the monotonic clock that `clock` is a reading of; by default this machine's."""
        self._clock = clock or read_clock()
        self.start_ns, self.end_ns = start_ns, end_ns
        self._samples_ns: tuple[int, int] | None = None  # when the first was due, when the last ended
        self._newest_s: int | None = None
        self._blur_ns = 0  # how far seconds of other clocks lie beside ours
        self._pages = SenderPages()
        #: By sender and operation.
        self._sources: dict[str, dict[str, SourceSums]] = defaultdict(lambda: defaultdict(SourceSums))
        #: The class to which `of_class` has restricted this store; "" for a whole run.
        self.user_class = ""
        self._quick_failures = QuickFailures()
        self._measured: LatencyStore | None = None
        self._name_limit: RequestNames | None = None
        # The sum over all seconds, kept up to date: a live view asks for it every second.
        self._totals: dict[str, Total] = defaultdict(Total)
        # Of requests that went unanswered: not in `_totals`, for those are what they are compared with.
        self._unanswered: dict[str, Total] = {}
        self._unsent = Total()
        # By operation and the second in which their users were stopped: how many, and the longest wait in microseconds.
        self._waits: dict[str, dict[int, tuple[int, int]]] = {}
        # Successes without a response time. `_pages` and `_totals` count them too.
        self._untimed_pages = SenderPages()
        self._untimed_totals: Counter[str] = Counter()
        #: By operation, the requests without a response that the script called successes.
        self.without_response: Counter[str] = Counter()
        #: By the name of each process, how many requests its file holds. Only `load` fills it.
        self.by_process: Counter[str] = Counter()
        #: False for the records of releases up to 0.2.0.
        self.has_bursts = True
        #: What the processes know of themselves.
        self.evidence = Evidence()
        #: The series that are not requests. No other method counts them.
        self.metrics = MetricStore()
        #: No other method counts these either.
        self.refused = RefusedCalls()
        #: The measured period shares them, so they include the warm-up.
        self.tasks = TaskTimes()
        #: For the sources of `task_runs`: those of which some runs were not timed, and the runs that sent nothing.
        self.sampled_tasks: set[Source] = set()
        self.empty_task_runs: Counter[Source] = Counter()
        #: For the same sources, by second: the runs that came to their end, also those that failed or sent nothing.
        self.ended_task_runs: defaultdict[Source, Counter[int]] = defaultdict(Counter)
        self._viewed: LatencyStore | None = None
        self._with_warm_up: weakref.ref[LatencyStore] | None = None

    @cached_property
    def task_runs(self) -> "LatencyStore":
        """The runs of tasks in the form of requests, for limits. The operations are `TaskRow.operation`."""
        return LatencyStore(self._clock)

    @cached_property
    def listeners(self) -> "LatencyStore":
        """The requests of `test_start` and `test_stop`. They are not load, so only `with_listeners` counts them."""
        return LatencyStore(self._clock)

    @classmethod
    def load(
        cls,
        run: RunDirectory,
        on_damage: Callable[[Path], None] | None = None,
        pause: Callable[[], None] | None = None,
    ) -> "LatencyStore":
        """Add up all processes' files of a run; a file cut off in its last record is read up to there.

        The seconds are of the clock that the run itself was timed by, wherever and whenever it is read. A file that
        holds something else is told to `on_damage` and read no further. Errors: RunDirectoryError without it.
        `pause` is called after each delta. The parts that the master has merged are not added up again.
        """
        load = _load_of_run(run)
        store = cls(_clock_of(load), load.start_ns, load.end_ns)
        if warm_ns := load.warm_up_end_ns:
            store.end_warm_up(warm_ns)
        paths = files_in(run, run.latency_dir, "*.msgpack")
        merged = MergedLatency(run, store._clock, paths)
        merged_files = len(merged.coverage)

        def add(delta: Delta, files_done: float) -> None:
            store.add(delta)
            advance(_READING, files_done / (merged_files + len(paths)))
            if pause is not None:
                pause()

        for delta, share in merged.deltas():
            add(delta, share * merged_files)
        for done, path in enumerate(paths, merged_files):
            covered = merged.coverage[path.stem]
            store.by_process[path.stem] += covered.requests
            with salvaging(run, path, RunDirectoryError):
                try:
                    for begin, end in (*covered.gaps, (covered.end, None)):
                        for delta, share in deltas_with_share(path, begin, end):
                            add(delta, done + share)
                            store.by_process[path.stem] += recorded_in(delta)
                except INVALID_DELTA as error:
                    if on_damage is None:
                        raise RunDirectoryError(f"{path} is damaged: it contains invalid latency data") from error
                    on_damage(path)
        advance(_READING, 1.0)
        return store

    def add(self, delta: Delta) -> None:
        """Add a recorder's delta. Errors: ValueError when it is not one."""
        exact_ns = shift_ns(delta["clock"], self._clock)
        shift_s = round(exact_ns / NS_PER_S)
        self._blur_ns = max(self._blur_ns, abs(exact_ns - shift_s * NS_PER_S), delta.get("blur_ns", 0))
        if span := delta.get("span"):
            first_ns, last_ns = span
            self._samples_ns = joined(self._samples_ns, (first_ns + exact_ns, last_ns + exact_ns))
        self.evidence.add(delta.get("evidence", {}), exact_ns / NS_PER_S)
        self.metrics.add(delta.get("metrics", {}), shift_s)
        self.tasks.add(delta.get("tasks", ()), shift_s)
        for task in task_rows(delta.get("tasks", ()), shift_s):
            self._add_task(task)
            if self._measured is not None and not delta.get("warm_up"):
                self._measured._add_task(task)
        if of_listeners := listeners_in(delta):
            self.listeners.add(of_listeners)
        if self._name_limit is None and "names" in delta:  # runs of earlier releases keep all their names
            limit, protected = delta["names"]
            self._name_limit = RequestNames(FLEET_FACTOR * int(limit), protected)
        sums = delta.get("sums", ())
        for sender, summed in zip(delta.get("sum_senders", [NO_SENDER] * len(sums)), sums, strict=True):
            name, at_s, is_usual, outcomes, response, service, stored = summed
            row = outcomes, checked(response), checked(service), stored
            self._add_row(self._row_of(name), at_s, row, is_usual, str(sender))
        self.has_bursts &= "bursts" in delta or not delta["operations"]
        parts = by_sender(delta).items()
        for sender, entries in parts:
            self._add_requests(entries, sender, exact_ns, has_span=bool(span))
        for sender, entries in parts:  # afterwards, because waits are compared with the times of all senders
            self._add_occasional(entries, sender, shift_s)
        if self._measured is not None and not delta.get("warm_up"):
            self._measured._name_limit = self._name_limit  # the same rows in both
            self.measured().add({key: value for key, value in delta.items() if key not in _SHARED_WITH_MEASURED})

    def _add_requests(self, entries: Entries, sender: str, exact_ns: int, *, has_span: bool) -> None:
        for name, seconds in entries.get("operations", {}).items():
            operation = self._row_of(name)
            bursts = entries.get("bursts", {}).get(name, {})
            for second, ((ok, failed, unknown, cancelled), response, service) in seconds.items():
                at_s = int(second) + round(exact_ns / NS_PER_S)
                packed = bursts.get(second, ())
                stored = to_bytes(packed, int(second) + exact_ns / NS_PER_S)
                row = (ok, failed, unknown, cancelled), checked(response), checked(service), stored
                without_response = sum(burst[1] for burst in packed if burst[0] == Ending.NO_RESPONSE)
                self.without_response[operation] += without_response
                self._sources[sender][operation].without_response += without_response
                self._add_row(operation, at_s, row, not without_response, sender)
                if not has_span:  # written before there were spans
                    self._samples_ns = joined(self._samples_ns, (at_s * NS_PER_S, (at_s + 1) * NS_PER_S))

    def _add_occasional(self, entries: Entries, sender: str, shift_s: int) -> None:
        for name, seconds in entries.get("untimed", {}).items():
            operation = self._row_of(name)
            for second, count in seconds.items():
                self._add_untimed(operation, int(second) + shift_s, count, sender)
        for name, seconds in entries.get("refused", {}).items():
            for second, count in seconds.items():
                self.refused.add(self._row_of(name), int(second) + shift_s, int(count), sender)
        for operation, seconds in entries.get("waits", {}).items():
            for second, (response, service) in seconds.items():
                waits = Histogram.unpack(response), Histogram.unpack(service)
                self._add_waits(self._row_of(operation), int(second) + shift_s, *waits, sender)

    def _add_task(self, task: TaskRow) -> None:
        runs, ends = self.task_runs, task.ends
        row = (ends.completed, ends.failed, 0, ends.cut_off), task.durations, task.durations
        runs._add_row(task.operation, task.second, row, False, task.sender)
        if ends.cut_off:
            waits = Histogram.unpack(task.waits)
            runs._add_waits(task.operation, task.second, waits, waits, task.sender)
        self.empty_task_runs[task.sender, task.operation] += ends.sent_nothing
        self.ended_task_runs[task.sender, task.operation][task.second] += sum(ends) - ends.cut_off
        if task.is_sampled:
            self.sampled_tasks.add((task.sender, task.operation))

    def _add_untimed(self, operation: str, at_s: int, count: int, sender: str = NO_SENDER) -> None:
        self._untimed_totals[operation] += count
        self._sources[sender][operation].untimed += count
        self._untimed_pages.add(operation, at_s, ((count, 0, 0, 0), NO_TIMES, NO_TIMES), sender)

    def _add_row(self, operation: str, at_s: int, row: Row, shows_usual_times: bool, sender: str = NO_SENDER) -> None:
        self._newest_s = max(self._newest_s or at_s, at_s)
        self._totals[operation].add(row)
        self._sources[sender][operation].total.add(row)
        self._pages.add(operation, at_s, row, sender)
        if shows_usual_times:
            self._quick_failures.add(operation, row)

    @property
    def viewed(self) -> "LatencyStore":
        """The store of which this one is a view; otherwise itself."""
        return self._viewed or self

    @property
    def whole_run(self) -> "LatencyStore":
        """As `viewed`, and with the warm-up."""
        store = self.viewed
        return (store._with_warm_up and store._with_warm_up()) or store

    @property
    def has_senders(self) -> bool:
        """False for the requests of releases up to 0.5.0."""
        run = self.whole_run
        return not run._totals or bool({*run._sources, *run.task_runs._sources} - {NO_SENDER})

    def sources(self, sender: str | None = None) -> list[Source]:
        """Return each sender, or this one, with each operation that it has."""
        senders = self._sources if sender is None else self._sources.keys() & {sender}
        return [(one, operation) for one in senders for operation in self._sources[one]]

    def user_classes(self) -> list[str]:
        """Return the classes that had users."""
        accounts = self.evidence.load.classes.items()
        return sorted(name for name, account in accounts if name and (account.started or account.requests))

    def of_class(self, name: str) -> "LatencyStore | None":
        """Return a view of the requests that one user class has sent so far; None if the records cannot tell.

        Releases up to 0.5.0 only counted them by name, which is enough if no other sender used the same names.
        """
        sources, accounts = self.sources(name), self.evidence.load.classes
        if not self.has_senders:
            sent = accounts[name].requests if name in accounts else {}
            others = (account for other, account in accounts.items() if other != name)
            is_shared = any(not sent.keys().isdisjoint(account.requests) for account in others)
            is_blurred = self.refused.count() or self.evidence.load.unattributed or any(map(is_folded, self._totals))
            if not accounts or is_shared or is_blurred:
                return None
            sources = [source for source in self.sources() if source[1] in sent]
        view = self.restricted_to(sources)
        view.user_class, view.refused = name, self.refused.of_senders([name])
        return view

    def restricted_to(self, sources: Collection[Source], of: "LatencyStore | None" = None) -> "LatencyStore":
        """Return a view for reading: this run, with only these sources of its rows or of those in `of`."""
        rows, view = of or self, copy.copy(self)
        unsent = ((sender, _UNSENT) for sender, _ in sources)
        view._pages, view._untimed_pages = rows._pages.only({*sources, *unsent}), rows._untimed_pages.only(sources)
        view._sources, view._totals, view._unanswered, view._waits = defaultdict(dict), defaultdict(Total), {}, {}
        view._untimed_totals, view.without_response, view._unsent = Counter(), Counter(), Total()
        view._viewed, view._measured, view.refused = self.viewed, None, RefusedCalls()
        view.listeners, view.metrics = LatencyStore(self._clock), MetricStore()
        for sender, operation in sources:
            sums = view._sources[sender][operation] = rows._sources[sender][operation]
            view._totals[operation].add(sums.total.as_row())
            view._untimed_totals[operation] += sums.untimed
            view.without_response[operation] += sums.without_response
            for at_s, row in sums.unanswered:
                view._count_unanswered(operation, at_s, row)
        return view

    def end_warm_up(self, at_ns: int) -> None:
        """Start `measured`, which gets every further delta that is not marked as warm-up."""
        self._measured = LatencyStore(self._clock, at_ns)
        self._measured.listeners, self._measured.tasks = self.listeners, self.tasks
        self._measured._with_warm_up = weakref.ref(self)

    def measured(self) -> "LatencyStore":
        """The measured period, which leaves out the warm-up: for figures and thresholds, never for correctness."""
        if self._measured is None:
            return self
        self._measured.end_ns, self._measured.evidence = self.end_ns, self.evidence
        return self._measured

    def with_listeners(self, operation: str | None) -> "LatencyStore":
        """Return a store in which this operation includes the listeners' requests. It may lack all other operations."""
        if operation is None or operation not in self.listeners._totals:
            return self
        both = LatencyStore(self._clock, self.start_ns, self.end_ns)
        both._samples_ns, both._blur_ns = self._samples_ns, self._blur_ns
        both.evidence, both.metrics = self.evidence, self.metrics
        for store in (self, self.listeners):
            for at_s, rows in store._pages.by_second([operation], None, None):
                for row in rows:
                    both._add_row(operation, at_s, row, shows_usual_times=False)
            for at_s, rows in store._untimed_pages.by_second([operation], None, None):
                both._add_untimed(operation, at_s, sum(row[0][OK] for row in rows))
            for name in (operation, UNNAMED) if operation in store._totals else (operation,):
                for at_s, count in store.refused.by_second(name).items():
                    both.refused.add(name, at_s, count)
        return both

    def _row_of(self, operation: str) -> str:
        """Each process limits its names, but a fleet's processes may all have different ones."""
        if operation in self._totals:
            return operation
        evidence = self.evidence
        row = operation = redact(operation)  # earlier releases recorded tokens in names
        request_type, gap, name = row.partition(" ")
        if self._name_limit is not None and gap:
            others = OTHER_MESSAGES if operation in evidence.intervals else OTHER_NAMES
            row = self._name_limit.operation(request_type, name, others)
        for names in (evidence.heard, evidence.custom, evidence.one_way, evidence.intervals, evidence.after_on_start):
            if operation in names:
                names.add(row)
        if row != operation:
            evidence.add_sends(row, evidence.sends.pop(operation, {}))
            if operation in evidence.unasked:
                evidence.unasked[row].update(evidence.unasked.pop(operation))
        if operation in evidence.roles:
            evidence.note_role(row, evidence.roles[operation])
        return row

    def _add_waits(self, operation: str, at_s: int, response: Histogram, service: Histogram, sender: str) -> None:
        """Cancelled requests that had waited for long went unanswered: unknown, with that time."""
        ordinary_us = self._totals[operation].histogram(RESPONSE).percentile_us(_ORDINARY_PERCENT)
        response = response.above(max(ordinary_us, UNANSWERED_AFTER_US))
        count = response.total
        if not count:
            return
        row = (0, 0, count, -count), checked(response.pack()), checked(service.highest(count).pack())
        self._pages.add(operation, at_s, row, sender)
        if self.evidence.role_of(operation) is Role.CONNECT:
            self._pages.add(_UNSENT, at_s, _as_unsent(row), sender)
        self._sources[sender][operation].unanswered.append((at_s, row))
        self._count_unanswered(operation, at_s, row)

    def _count_unanswered(self, operation: str, at_s: int, row: Row) -> None:
        self._unanswered.setdefault(operation, Total()).add(row)
        if self.evidence.role_of(operation) is Role.CONNECT:
            self._unsent.add(_as_unsent(row))
        waits = self._waits.setdefault(operation, {})
        earlier, longest_us = waits.get(at_s, (0, 0))
        waits[at_s] = earlier + row[0][UNKNOWN], max(longest_us, row[1][3])

    def abandoned(self, end_s: float, operations: Iterable[str] | None = None) -> Iterator[Abandoned]:
        """The unanswered requests by the second in which their users were stopped. The load ended at `end_s`."""
        for name in sorted(self._waits) if operations is None else operations:
            for at_s, (count, longest_us) in interruptible(self._waits.get(name, {}).items()):
                waited_s = longest_us / 1e6
                begin_s = min(self.stopped_s(at_s, end_s) - waited_s, end_s)
                yield Abandoned(name, count, waited_s, begin_s, min(at_s + 1, end_s), is_final=at_s + 1 >= end_s)

    def abandoned_in(self, operation: str, second: int) -> int:
        """Count the requests that had waited for long when their users were stopped in this second."""
        return self._waits.get(operation, {}).get(second, (0, 0))[0]

    def bursts(self, operation: str) -> Iterator[Burst]:
        """Yield the bursts of all processes, second by second."""
        seconds = self._pages.by_second([operation], None, None)
        return from_bytes(b"".join([stored for _, rows in seconds for row in rows for stored in row[3:]]))

    def stopped_s(self, second: int, end_s: float) -> float:
        """Return by when the users that were stopped in this second had stopped.

        With workers or --stop-timeout, that is after `end_s`, the end of the load.
        """
        return min(second + 1, max(end_s, (self._samples_ns or (0, 0))[1] / NS_PER_S))

    def unanswered(self) -> dict[str, tuple[int, int]]:
        """Operations that had requests waiting for long when their users were stopped: how many, and the longest wait
        in microseconds."""
        waits = {name: found.histogram(RESPONSE) for name, found in self._unanswered.items()}
        return {name: (histogram.total, histogram.max_us) for name, histogram in sorted(waits.items())}

    def operations(self) -> list[str]:
        return sorted(self._totals)

    def request_rows(self) -> list[str]:
        """Return the operations that the figures of all requests include."""
        return sorted(name for name in self._names(None) if name != _UNSENT)

    def rows_in(self, role: Role) -> list[str]:
        """Return the operations that have this role."""
        return [name for name in self._totals if self.evidence.role_of(name) is role]

    def count_in(self, role: Role, outcome: int, start_s: int | None = None) -> int:
        """Count one outcome, such as `FAILED`, in the operations that have this role."""
        return sum(self.outcomes(name, start_s)[outcome] for name in self.rows_in(role))

    def has_failures_before(self, end_s: int | None) -> bool:
        """Whether a request or a connection attempt had failed or timed out by then."""
        rows = (self.outcomes(name, None, end_s) for name in interruptible(self._totals))
        return any(outcomes[FAILED] or outcomes[UNKNOWN] for outcomes in rows)

    def final_refusals(self) -> Counter[int]:
        """Count, by second, the failed connection attempts after which the server accepted no other.

        While the load runs, a server that has accepted one before may only be restarting, and is left out.
        """
        found: Counter[int] = Counter()
        for name in self.rows_in(Role.CONNECT):
            ok, failed, *_ = self.outcomes(name)
            if failed and (self.end_ns is not None or not ok):
                for at_s, _, outcomes in reversed(list(self.counts_by_second(name))):
                    if outcomes[OK]:
                        break
                    found[at_s] += outcomes[FAILED]
        return found

    def failed_pushes(self) -> Counter[int]:
        """Count, by second, the failures in the rows of pushes that the figures of all requests leave out."""
        found: Counter[int] = Counter()
        for name in set(self.rows_in(Role.PUSH)).difference(self._names(None)):
            if self.outcomes(name)[FAILED]:
                found.update({at_s: outcomes[FAILED] for at_s, _, outcomes in self.counts_by_second(name)})
        return found

    def seconds(self, operation: str | None = None) -> list[int]:
        """The monotonic seconds in which something ended, of one operation or of all."""
        names = [operation] if operation is not None else self.operations()
        return self._pages.seconds(names)

    def newest_second(self) -> int | None:
        """The last one in which something ended."""
        return self._newest_s

    def span(self) -> Span:
        """From when to when the load ran; where nobody has told (yet), from its first sample, to its last one.

        A load whose users all ended by themselves ends with them, although Locust idles until its run time is over.
        """
        end_ns, until_s = self.end_ns, self.evidence.users_until_s
        if end_ns and until_s and self._samples_ns and (until_s + _USERS_GONE_AFTER_S) * NS_PER_S < end_ns:
            end_ns = min(end_ns, max(until_s * NS_PER_S, self._samples_ns[1]))
        return Span.of((self.start_ns, end_ns), self._samples_ns, self._blur_ns)

    def histogram(
        self,
        operation: str | None = None,
        kind: str = RESPONSE,
        start_s: int | None = None,
        end_s: int | None = None,
    ) -> Histogram:
        """All values of one operation (or of all) in seconds ``start_s <= second < end_s``."""
        if start_s is None and end_s is None:
            return merge([total.histogram(kind) for total in self._totals_of(operation)])
        seconds = self._pages.by_second(self._names(operation), start_s, end_s)
        return histogram_of((row for _, rows in seconds for row in rows), kind)

    def waited(self, operation: str | None = None, start_s: int | None = None, end_s: int | None = None) -> Histogram:
        """Return the response times without quick failures, such as refused connections. Timeouts count."""
        times = HistogramSum()
        for name in self._names(operation):
            hides_failures = self.without_response[name]
            for _, rows in self._pages.by_second([name], start_s, end_s):
                for row in rows:
                    has_failures = hides_failures or row[0][FAILED] or row[0][UNKNOWN]
                    times.add(self._quick_failures.removed_from(name, row) if has_failures else row[1])
        return times.histogram()

    def outcomes(
        self, operation: str | None = None, start_s: int | None = None, end_s: int | None = None
    ) -> tuple[int, int, int, int]:
        """How many ended (ok, failed, unknown, cancelled)."""
        if start_s is None and end_s is None:
            return outcomes_of(total.outcomes for total in self._totals_of(operation))
        seconds = self._pages.by_second(self._names(operation), start_s, end_s)
        return outcomes_of(row[0] for _, rows in seconds for row in rows)

    def timed(self, operation: str | None = None, start_s: int | None = None, end_s: int | None = None) -> Histogram:
        """Return the response times without the zeros that earlier releases stored for untimed events."""
        times = self.histogram(operation, RESPONSE, start_s, end_s)
        return times if times.min_us else replace(times.above(0), sum_us=times.sum_us)

    def sends(self, operation: str | None, start_s: int, end_s: int) -> int:
        """Count the successes that expected no reply. Their time is that of a write to the socket."""
        count, recorded = 0, self.evidence.sends
        for name in self.evidence.one_way.intersection(self._names(operation)):
            ok, seconds = self.outcomes(name, start_s, end_s)[OK], recorded.get(name)
            count += min(ok, sum(seconds.get(at_s, 0) for at_s in range(start_s, end_s))) if seconds else ok
        return count

    def reply_times(self, start_s: int, end_s: int) -> Histogram:
        """Return the times of all operations without `intervals` and `sends`, taken to be their name's quickest."""
        if not (self.evidence.one_way or self.evidence.intervals):
            return self.timed(None, start_s, end_s)
        names = (name for name in self._names(None) if name not in self.evidence.intervals)
        by_name = ((self.timed(name, start_s, end_s), self.sends(name, start_s, end_s)) for name in names)
        return merge([times.highest(times.total - sends) for times, sends in by_name])

    def intervals(self, start_s: int, end_s: int) -> int:
        """Count the pushes among all operations whose time is only the interval since the previous push."""
        names = self.evidence.intervals.intersection(self._names(None))
        return sum(self.outcomes(name, start_s, end_s)[OK] for name in names)

    def unasked(self, operation: str) -> int:
        """Count the pushes in a row of requests: what a script received although it had nothing unanswered."""
        if not (by_second := self.evidence.unasked.get(operation)):
            return 0
        first_s = min(self.seconds(operation), default=0)  # a warm-up may be left out
        return min(self.outcomes(operation)[OK], sum(n for at_s, n in by_second.items() if at_s >= first_s))

    def pushes(self, operation: str | None = None) -> Pushed:
        """Count the pushes among the successes of one operation, or of "all"."""
        count = intervals = 0
        for name in self._names(operation):
            is_push = self.evidence.role_of(name) is Role.PUSH
            found = self.outcomes(name)[OK] if is_push else self.unasked(name)
            count += found
            intervals += found if name in self.evidence.intervals or not is_push else 0
        return Pushed(count, intervals)

    def has_only_intervals(self, operation: str | None = None) -> bool:
        """Whether the times of all its successes are intervals between pushes, and so no response times."""
        return 0 < self.pushes(operation).intervals == self.outcomes(operation)[OK]

    def untimed(self, operation: str | None = None, start_s: int | None = None, end_s: int | None = None) -> int:
        """Count the successes without a response time, such as sent or pushed messages. They are not responses."""
        count = 0
        for name in self._names(operation):
            if recorded := self._untimed_totals[name]:
                if start_s is not None or end_s is not None:
                    seconds = self._untimed_pages.by_second([name], start_s, end_s)
                    recorded = sum(row[0][OK] for _, rows in seconds for row in rows)
                count += min(recorded, self.outcomes(name, start_s, end_s)[OK])
            elif self.outcomes(name)[OK] > self.timed(name).total:  # earlier releases did not count them
                count += max(0, self.outcomes(name, start_s, end_s)[OK] - self.timed(name, start_s, end_s).total)
        return count

    def responses(self, operation: str | None = None, start_s: int | None = None, end_s: int | None = None) -> int:
        """Count the successes that have a response time."""
        return self.outcomes(operation, start_s, end_s)[OK] - self.untimed(operation, start_s, end_s)

    def summary(
        self,
        operation: str | None = None,
        kind: str = RESPONSE,
        start_s: int | None = None,
        end_s: int | None = None,
    ) -> Summary:
        """Counts, rate and percentiles of one operation (None: of all together) in a stretch of time.

        The rate is over the given stretch, or over all the time that the load ran when none is given.
        """
        histogram = self.histogram(operation, kind, start_s, end_s)
        ok, failed, unknown, cancelled = self.outcomes(operation, start_s, end_s)
        span = self.span()
        begin = span.begin_s if start_s is None else start_s
        end = span.end_s if end_s is None else end_s
        count = ok + failed + unknown
        p50, p90, p95, p99, p999, p9999 = histogram.percentiles_us((50, 90, 95, 99, 99.9, 99.99))
        return Summary(
            operation=operation or "all",
            count=count,
            failed=failed,
            unknown=unknown,
            cancelled=cancelled,
            rate=count / (end - begin) if end > begin else 0.0,
            min_us=float(histogram.min_us) if histogram.total else 0.0,
            mean_us=histogram.sum_us / histogram.total if histogram.total else 0.0,
            p50_us=p50,
            p90_us=p90,
            p95_us=p95,
            p99_us=p99,
            p999_us=p999,
            p9999_us=p9999,
            max_us=float(histogram.max_us),
            is_untimed=count > 0 and not histogram.total,
        )

    def by_second(
        self, operation: str | None = None, kind: str = RESPONSE, start_s: int | None = None
    ) -> Iterator[tuple[int, Histogram, tuple[int, int, int, int]]]:
        """Each second in which something ended (from `start_s` on), in order: its histogram, and how many ended (ok,
        failed, unknown, cancelled). One pass over the run, where asking for each by itself would be one pass each."""
        for second, rows in self._pages.by_second(self._names(operation), start_s, None):
            yield second, histogram_of(rows, kind), outcomes_of(row[0] for row in rows)

    def counts_by_second(
        self, operation: str | None = None, start_s: int | None = None, end_s: int | None = None
    ) -> Iterator[tuple[int, int, tuple[int, int, int, int]]]:
        """As `by_second` and much quicker, with only the longest response time (us) in place of the histogram."""
        for second, rows in self._pages.by_second(self._names(operation), start_s, end_s):
            yield second, max([row[1][3] for row in rows]), outcomes_of([row[0] for row in rows])

    def write_csv(self, path: Path) -> None:
        """One row per operation and kind of time, latencies in microseconds."""
        with path.open("w", newline="", encoding="utf-8") as file:
            if rows := list(self._rows()):
                write_csv(file, [rows[0].keys(), *(row.values() for row in rows)])

    def write_json(self, path: Path) -> None:
        """The rows of `write_csv` as a list of objects."""
        path.write_text(json.dumps(list(self._rows()), indent=1) + "\n", encoding="utf-8")

    def _rows(self) -> Iterator[dict[str, Any]]:
        for operation in self.operations():
            for kind in (RESPONSE, SERVICE):
                values = asdict(self.summary(operation, kind))
                del values["is_untimed"]
                yield {"operation": values.pop("operation"), "time": kind, **values}

    def _names(self, operation: str | None) -> list[str]:
        """One operation, or those of "all": no connection attempts, and intervals only if users just listen."""
        if operation is not None:
            return [operation]
        role_of, intervals = self.evidence.role_of, self.evidence.intervals
        names = [name for name in self._totals if role_of(name) is not Role.CONNECT]
        timed = [name for name in names if name not in intervals]
        has_responses = any(
            role_of(name) is Role.REQUEST or (role_of(name) is Role.PUSH and self.outcomes(name)[OK]) for name in timed
        )
        return (timed if has_responses else names) + [_UNSENT] * any(self._unsent.outcomes)

    def _totals_of(self, operation: str | None) -> list[Total]:
        names = self._names(operation)
        tables = (self._totals, self._unanswered, {_UNSENT: self._unsent})
        return [totals[name] for totals in tables for name in names if name in totals]


def _as_unsent(row: Row) -> Row:
    return (0, 0, row[0][UNKNOWN], 0), row[1], row[2]


def read_deltas(path: Path) -> Iterator[Delta]:
    """The deltas of one file; ends quietly at a record that was cut off."""
    return (delta for delta, _ in deltas_with_share(path))


def deltas_with_share(path: Path, begin: int = 0, end: int | None = None) -> Iterator[tuple[Delta, float]]:
    """Yield the deltas between two offsets, each with the share of the file that has been read."""
    with path.open("rb") as file:
        size_bytes = path.stat().st_size
        file.seek(begin)
        unpacker = msgpack.Unpacker(file, strict_map_key=False, max_buffer_size=1 << 26)
        try:
            for delta in unpacker:
                offset = begin + unpacker.tell()
                yield delta, offset / max(size_bytes, offset)  # it may still grow
                if offset == end:
                    return
        except (msgpack.UnpackException, ValueError):
            return


def clock_of_run(run: RunDirectory) -> Reading | None:
    """The clock that the run was timed by, as it was read at its start; None when the run does not say."""
    return _clock_of(_load_of_run(run))


def _load_of_run(run: RunDirectory) -> LoadInfo:
    """The part `load` of run.json; empty if the file cannot be read."""
    try:
        return read_run_info(run).load
    except (RunDirectoryError, OSError):
        return LoadInfo()


def _clock_of(load: LoadInfo) -> Reading | None:
    return list(load.clock) if load.clock else None
