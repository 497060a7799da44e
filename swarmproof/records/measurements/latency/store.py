"""Adds up the deltas of any number of processes, and gives views of the sum: by class, and without the warm-up."""

import copy
import weakref
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Sequence
from functools import cached_property
from pathlib import Path

from swarmproof.core.redaction import redact
from swarmproof.core.units import NS_PER_S
from swarmproof.records.clock import Reading, read_clock, shift_ns
from swarmproof.records.measurements.bursts import Ending, to_bytes
from swarmproof.records.measurements.histogram import Histogram, checked
from swarmproof.records.measurements.latency.figures import ALWAYS, LatencyFigures
from swarmproof.records.measurements.latency.files import clock_of, load_of_run, read_run
from swarmproof.records.measurements.latency_pages import Row
from swarmproof.records.measurements.latency_recorder import OK, Delta, joined, listeners_in
from swarmproof.records.measurements.metric_store import MetricStore
from swarmproof.records.measurements.refused_calls import UNNAMED, RefusedCalls
from swarmproof.records.measurements.request_names import (
    FLEET_FACTOR,
    OTHER_MESSAGES,
    OTHER_NAMES,
    RequestNames,
    is_folded,
)
from swarmproof.records.measurements.sender_pages import Source
from swarmproof.records.measurements.senders import NO_SENDER, Entries, by_sender
from swarmproof.records.measurements.task_times import TaskRow, TaskTimes, task_rows
from swarmproof.records.run.span import Span
from swarmproof.records.run_directory import RunDirectory

#: The entries of a delta that a store and its measured period keep in the same objects, or that `add` gives to both.
_SHARED_WITH_MEASURED = ("evidence", "listeners", "of_listeners", "tasks")


class LatencyStore(LatencyFigures):
    """Histograms of a whole run, per operation and second, merged from any number of processes.

    `start_ns` and `end_ns`: when the load began and was told to end, as far as that is known (yet).
    """

    def __init__(self, clock: Reading | None = None, start_ns: int | None = None, end_ns: int | None = None) -> None:
        """All times will be of the monotonic clock that `clock` is a reading of; by default this machine's."""
        super().__init__(start_ns, end_ns)
        self._clock = clock or read_clock()
        #: The class to which `of_class` has restricted this store; "" for a whole run.
        self.user_class = ""
        self._measured: LatencyStore | None = None
        self._name_limit: RequestNames | None = None
        #: By the name of each process, how many requests its file holds. Only `load` fills it.
        self.by_process: Counter[str] = Counter()
        #: False for the records of releases up to 0.2.0.
        self.has_bursts = True
        #: The series that are not requests. No other method counts them.
        self.metrics = MetricStore()
        #: No other method counts these either.
        self.refused = RefusedCalls()
        self.tasks = TaskTimes()
        #: For the sources of `task_runs`: those of which some runs were not timed, and the runs that sent nothing.
        self.sampled_tasks: set[Source] = set()
        self.empty_task_runs: Counter[Source] = Counter()
        #: Those of the latter that passed their arrival on.
        self.passed_on_runs: Counter[Source] = Counter()
        #: For the same sources, by second: the other runs that came to their end, even if they failed or sent nothing.
        self.ended_task_runs: defaultdict[Source, Counter[int]] = defaultdict(Counter)
        #: The store from which `excerpt` has made this one.
        self.excerpt_of: LatencyStore | None = None
        self._viewed: LatencyStore | None = None
        self._with_warm_up: weakref.ref[LatencyStore] | None = None

    @cached_property
    def task_runs(self) -> LatencyStore:
        """The runs of tasks in the form of requests, for limits. The operations are `TaskRow.operation`."""
        return LatencyStore(self._clock)

    @cached_property
    def listeners(self) -> LatencyStore:
        """The requests of `test_start` and `test_stop`. They are not load, so only `with_listeners` counts them."""
        return LatencyStore(self._clock)

    @cached_property
    def _no_listeners(self) -> LatencyStore:
        """All views share it, since an empty store is larger than the view of one name."""
        return LatencyStore(self._clock)

    @classmethod
    def load(
        cls,
        run: RunDirectory,
        on_damage: Callable[[Path], None] | None = None,
        pause: Callable[[], None] | None = None,
    ) -> LatencyStore:
        """Add up all processes' files of a run; a file cut off in its last record is read up to there.

        The seconds are of the clock that the run itself was timed by, wherever and whenever it is read. A file that
        holds something else is told to `on_damage` and read no further. Errors: RunDirectoryError without it.
        `pause` is called after each delta. The parts that the master has merged are not added up again.
        """
        load = load_of_run(run)
        store = cls(clock_of(load), load.start_ns, load.end_ns)
        if warm_ns := load.warm_up_end_ns:
            store.end_warm_up(warm_ns)
        store.by_process = read_run(run, store._clock, store.add, on_damage, pause)
        return store

    def add(self, delta: Delta) -> None:
        """Add a recorder's delta. Errors: ValueError when it is not one."""
        exact_ns = shift_ns(delta["clock"], self._clock)
        shift_s = round(exact_ns / NS_PER_S)
        self.blur_ns = max(self.blur_ns, abs(exact_ns - shift_s * NS_PER_S), delta.get("blur_ns", 0))
        if span := delta.get("span"):
            first_ns, last_ns = span
            self.samples_ns = joined(self.samples_ns, (first_ns + exact_ns, last_ns + exact_ns))
        self.evidence.add(delta.get("evidence", {}), exact_ns / NS_PER_S)
        self.metrics.add(delta.get("metrics", {}), shift_s)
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
                if without_response:
                    self.rows.add_without_response(operation, without_response, sender)
                self._add_row(operation, at_s, row, not without_response, sender)
                if not has_span:  # written before there were spans
                    self.samples_ns = joined(self.samples_ns, (at_s * NS_PER_S, (at_s + 1) * NS_PER_S))

    def _add_occasional(self, entries: Entries, sender: str, shift_s: int) -> None:
        for name, seconds in entries.get("untimed", {}).items():
            operation = self._row_of(name)
            for second, count in seconds.items():
                self.rows.add_untimed(operation, int(second) + shift_s, count, sender)
        for name, seconds in entries.get("refused", {}).items():
            for second, count in seconds.items():
                self.refused.add(self._row_of(name), int(second) + shift_s, int(count), sender)
        for operation, seconds in entries.get("waits", {}).items():
            for second, (response, service) in seconds.items():
                waits = Histogram.unpack(response), Histogram.unpack(service)
                self._add_waits(self._row_of(operation), int(second) + shift_s, *waits, sender)

    def _add_task(self, task: TaskRow) -> None:
        self.tasks.add(task)
        runs, ends = self.task_runs, task.ends
        row = (ends.completed, ends.failed, 0, ends.cut_off), task.durations, task.durations
        runs._add_row(task.operation, task.second, row, False, task.sender)
        if ends.cut_off:
            waits = Histogram.unpack(task.waits)
            runs._add_waits(task.operation, task.second, waits, waits, task.sender)
        self.empty_task_runs[task.sender, task.operation] += ends.sent_nothing
        self.passed_on_runs[task.sender, task.operation] += task.passed_on
        self.ended_task_runs[task.sender, task.operation][task.second] += sum(ends) - ends.cut_off - task.passed_on
        if task.is_sampled:
            self.sampled_tasks.add((task.sender, task.operation))

    def _add_row(self, operation: str, at_s: int, row: Row, shows_usual_times: bool, sender: str = NO_SENDER) -> None:
        self.newest_s = max(self.newest_s or at_s, at_s)
        self.rows.add(operation, at_s, row, sender)
        if shows_usual_times:
            self.quick_failures.add(operation, row)

    @property
    def viewed(self) -> LatencyStore:
        """The store of which this one is a view; otherwise itself."""
        return self._viewed or self

    @property
    def whole_run(self) -> LatencyStore:
        """As `viewed`, and with the warm-up."""
        store = self.viewed
        return (store._with_warm_up and store._with_warm_up()) or store

    @property
    def has_senders(self) -> bool:
        """False for the requests of releases up to 0.5.0."""
        run = self.whole_run
        return not run.rows.totals or bool({*run.rows.by_sender, *run.task_runs.rows.by_sender} - {NO_SENDER})

    def sources(self, sender: str | None = None) -> list[Source]:
        """Return each sender, or this one, with each operation that it has."""
        senders = self.rows.by_sender if sender is None else self.rows.by_sender.keys() & {sender}
        return [(one, operation) for one in senders for operation in self.rows.by_sender[one]]

    def sources_of(self, operation: str) -> list[Source]:
        """Return each sender that has this operation, with it."""
        return [(sender, operation) for sender, sent in self.rows.by_sender.items() if operation in sent]

    def user_classes(self) -> list[str]:
        """Return the classes that had users."""
        accounts = self.evidence.load.classes.items()
        return sorted(name for name, account in accounts if name and (account.started or account.requests))

    def of_class(self, name: str) -> LatencyStore | None:
        """Return a view of the requests that one user class has sent so far; None if the records cannot tell.

        Releases up to 0.5.0 only counted them by name, which is enough if no other sender used the same names.
        """
        sources, accounts = self.sources(name), self.evidence.load.classes
        if not self.has_senders:
            sent = accounts[name].requests if name in accounts else {}
            others = (account for other, account in accounts.items() if other != name)
            is_shared = any(not sent.keys().isdisjoint(account.requests) for account in others)
            is_blurred = (
                self.refused.count() or self.evidence.load.unattributed or any(map(is_folded, self.rows.totals))
            )
            if not accounts or is_shared or is_blurred:
                return None
            sources = [source for source in self.sources() if source[1] in sent]
        view = self.restricted_to(sources)
        view.user_class, view.refused = name, self.refused.of_senders([name])
        return view

    def restricted_to(self, sources: Collection[Source], of: LatencyStore | None = None) -> LatencyStore:
        """Return a view for reading: this run, with only these sources of its rows or of those in `of`."""
        view = copy.copy(self)
        view.rows = (of or self).rows.only(sources, self.evidence.role_of)
        view._viewed, view._measured = self.viewed, None
        # These series belong to no source.
        view.refused, view.listeners, view.metrics = RefusedCalls(), self.viewed._no_listeners, MetricStore()
        return view

    def excerpt(self, seconds: tuple[int, int], period_ns: tuple[int, int], senders: Collection[str]) -> LatencyStore:
        """Return a run of its own with only these seconds, and only these senders if any are given."""
        part = LatencyStore(self._clock, *period_ns)
        part.samples_ns, part.blur_ns, part.evidence = period_ns, self.blur_ns, self.evidence
        part.has_bursts, part.sampled_tasks, part.quick_failures = (
            self.has_bursts,
            self.sampled_tasks,
            self.quick_failures,
        )
        part.metrics, part.excerpt_of = self.metrics.excerpt(*seconds), self.excerpt_of or self
        for whole, copied in ((self, part), (self.task_runs, part.task_runs)):
            for sender, name in (source for source in whole.sources() if not senders or source[0] in senders):
                for at_s, rows in whole.rows.pages.only([(sender, name)]).by_second([name], *seconds):
                    for row in rows:
                        copied._add_row(name, at_s, row, False, sender)
                for at_s, rows in whole.rows.untimed_pages.only([(sender, name)]).by_second([name], *seconds):
                    copied.rows.add_untimed(name, at_s, sum(row[0][OK] for row in rows), sender)
        for sender in senders or self.refused.senders():
            refused = self.refused.of_senders([sender])
            for name in refused.operations():
                for at_s, count in refused.by_second(name, *seconds).items():
                    part.refused.add(name, at_s, count, sender)
        return part

    def metric_rate(
        self, name: str, stretches: Sequence[tuple[int, int]] | None = None, span: Span | None = None
    ) -> float | None:
        """Return the `rate` of a metric's values, or of a group's complete blocks."""

        def count_in(start_s: int, end_s: int) -> int:
            return self.metrics.values(name, [(start_s, end_s)]).complete.count

        stretches = stretches or [ALWAYS]
        return self.rate(sum(count_in(*stretch) for stretch in stretches), count_in, None, stretches, span)

    def end_warm_up(self, at_ns: int) -> None:
        """Start `measured`, which gets every further delta that is not marked as warm-up."""
        self._measured = LatencyStore(self._clock, at_ns)
        self._measured.listeners = self.listeners
        self._measured._with_warm_up = weakref.ref(self)

    def measured(self) -> LatencyStore:
        """The measured period, which leaves out the warm-up: for figures and thresholds, never for correctness."""
        if self._measured is None:
            return self
        self._measured.end_ns, self._measured.evidence = self.end_ns, self.evidence
        return self._measured

    def with_listeners(self, operation: str | None) -> LatencyStore:
        """Return a store in which this operation includes the listeners' requests. It may lack all other operations."""
        if operation is None or operation not in self.listeners.rows.totals:
            return self
        both = LatencyStore(self._clock, self.start_ns, self.end_ns)
        both.samples_ns, both.blur_ns = self.samples_ns, self.blur_ns
        both.evidence, both.metrics = self.evidence, self.metrics
        for store in (self, self.listeners):
            for at_s, rows in store.rows.pages.by_second([operation], None, None):
                for row in rows:
                    both._add_row(operation, at_s, row, shows_usual_times=False)
            for at_s, rows in store.rows.untimed_pages.by_second([operation], None, None):
                both.rows.add_untimed(operation, at_s, sum(row[0][OK] for row in rows))
            for name in (operation, UNNAMED) if operation in store.rows.totals else (operation,):
                for at_s, count in store.refused.by_second(name).items():
                    both.refused.add(name, at_s, count)
        return both

    def row_of(self, operation: str) -> str:
        """Return the row that has the requests of a name that some process has recorded."""
        folded = f"{operation.partition(' ')[0]} {OTHER_NAMES}"
        return operation if operation in self.rows.totals else folded

    def _row_of(self, operation: str) -> str:
        """Each process limits its names, but a fleet's processes may all have different ones."""
        if operation in self.rows.totals:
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
        self.rows.add_waits((sender, operation), at_s, response, service, self.evidence.role_of(operation))
