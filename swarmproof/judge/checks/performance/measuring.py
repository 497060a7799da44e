"""What a limit measures in the records of a load, the same live and at the end."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, fields, replace
from functools import cached_property
from typing import Any

from swarmproof.core.message import Message
from swarmproof.judge.limit_language.limit_names import all_names, find_metric, find_request, why_unusable
from swarmproof.judge.limit_language.limits import Limit, Stretch
from swarmproof.judge.limit_language.selectors import Selection, expanded, is_each, selection_for, selector_of
from swarmproof.judge.limit_language.statistics import Statistic
from swarmproof.records.breakdown.stage_period import StagePeriod
from swarmproof.records.durations import UNITS_S
from swarmproof.records.measurements import during
from swarmproof.records.measurements.distribution import Distribution
from swarmproof.records.measurements.evidence import UNREPORTED
from swarmproof.records.measurements.histogram import Histogram, merge
from swarmproof.records.measurements.latency import OK, LatencyStore
from swarmproof.records.measurements.latency_pages import outcomes_of
from swarmproof.records.measurements.metric_store import MetricInfo, Values
from swarmproof.records.measurements.metrics import COMPLETE
from swarmproof.records.run.span import Span


@dataclass(frozen=True)
class Samples:
    """The requests, or the values of a metric or group, that a limit applies to in some seconds of a run."""

    store: LatencyStore
    limit: Limit
    stretches: Sequence[Stretch]
    #: Of a second that the load did not fill, only its part counts. None if it filled them all.
    load: Span | None
    #: What the limit's name refers to. Both are None for a limit on all requests.
    info: MetricInfo | None
    request: str | None
    #: Failed connection attempts by second. Users that only listen have no failed request to show a dead server.
    refusals: Mapping[int, int]
    #: For the `fail_ratio` of all requests: the calls that raised without being reported, by second.
    raised: Mapping[int, int]
    #: The same for pushes that failed, such as the error that ends a stream of replies.
    failed_pushes: Mapping[int, int]
    #: For a class or task. `store` is then its view, and `limit` names at most a request.
    selection: Selection | None = None

    @classmethod
    def of(cls, store: LatencyStore, limit: Limit, stretches: Sequence[Stretch], load: Span | None) -> Samples | None:
        """Return None if the limit's name refers to nothing, or to something that it does not fit.

        For `*`, return the samples of the name with the worst figure.
        """
        if is_each(store, limit):
            if _why_not_for_each(limit):
                return None
            named = (cls.of(store, one, stretches, load) for one in expanded(store, limit))
            figures = [(figure, one) for one in named if one and (figure := one.figure()) is not None]
            return (max if limit.is_upper else min)(figures, key=lambda pair: pair[0])[1] if figures else None
        if selection := selection_for(store, limit):
            is_usable = selection.has_samples and not _why_unfit(selection, limit)
            return cls._selected(selection, limit, stretches, load) if is_usable else None
        return cls._named(store, limit, stretches, load)

    @classmethod
    def _named(
        cls, store: LatencyStore, limit: Limit, stretches: Sequence[Stretch], load: Span | None
    ) -> Samples | None:
        info, request = find_metric(store, limit.operation), find_request(store, limit.operation)
        if limit.operation is not None and (not (info or request) or why_inapplicable(store, limit)):
            return None
        statistic = limit.statistic
        counts_refusals = limit.operation is None and (statistic.counts_samples or statistic.counts_failures)
        refusals: Mapping[int, int] = store.final_refusals() if counts_refusals else {}
        counts_raised = limit.operation is None and statistic.counts_failures
        raised: Mapping[int, int] = store.evidence.raised_calls(*UNREPORTED) if counts_raised else {}
        pushes: Mapping[int, int] = store.failed_pushes() if counts_raised else {}
        return cls(store, limit, stretches, load, info, request, refusals, raised, pushes)

    @classmethod
    def _selected(cls, selection: Selection, limit: Limit, stretches: Sequence[Stretch], load: Span | None) -> Samples:
        store, limit = selection.store, replace(limit, operation=selection.request)
        if selection.is_task or selection.request or not (samples := cls._named(store, limit, stretches, load)):
            return cls(store, limit, stretches, load, None, selection.request, {}, {}, {}, selection)
        # The calls that raised are recorded by second for the whole run, and only as a total for each class.
        raising = {name for name, account in store.evidence.load.classes.items() if account.raised_calls}
        has_all = bool(raising) and raising <= set(selection.classes)
        return replace(samples, raised=samples.raised if has_all else {}, selection=selection)

    @property
    def task(self) -> str:
        """The name after `task:`; "" for any other limit."""
        return self.selection.selector.task if self.selection else ""

    @property
    def user_class(self) -> str:
        """The class of a limit on a class or task; "" for any other limit, or a task of several classes."""
        return self.store.user_class

    @property
    def whole_stage(self) -> StagePeriod | None:
        """The limit's stage, if these are all its seconds. Counts and rates are then those of the table by stage."""
        stage = self.limit.stage
        return stage if stage and stage.weights and list(self.stretches) == [stage.seconds] else None

    def within(self, *stretches: Stretch) -> Samples:
        return replace(self, stretches=stretches)

    def viewed_as[View: Samples](self, kind: type[View], /, **changes: Any) -> View:
        """Return these samples as another class, which measures them in its own way. `changes` has its own fields."""
        return kind(**{column.name: getattr(self, column.name) for column in fields(Samples)} | changes)

    def windows(self) -> Iterable[Samples]:
        """Return the parts that must each keep the limit."""
        if self.limit.window_s is None:
            return [self] if self.stretches else []
        filled = self.load
        if filled and (stage := self.limit.stage):
            filled = replace(filled, begin_s=max(filled.begin_s, stage.span.begin_s))
            filled = replace(filled, end_s=min(filled.end_s, stage.span.end_s))
        windows: Iterable[Stretch] = sliding_windows(self.stretches, self.limit, filled)
        if self.load and self.load.pauses and not self.limit.is_upper:
            windows = [window for window in windows if not self.load.paused_s(*window)] or self.stretches
        return map(self.within, windows)

    @property
    def length_s(self) -> float:
        return sum(self.load.overlap_s(start, end) if self.load else end - start for start, end in self.stretches)

    @cached_property
    def values(self) -> Values:
        return self.store.metrics.values(self.info.name if self.info else "", self.stretches)

    @cached_property
    def times(self) -> Histogram:
        if self.limit.operation is None:
            return merge([self.store.reply_times(*stretch) for stretch in self.stretches])
        return merge([self.store.timed(self.request, *stretch) for stretch in self.stretches])

    @property
    def sends(self) -> int:
        """The sends without a reply that a limit on times leaves out, because it does not name them."""
        if self.limit.operation is not None or not self.limit.is_of_distribution:
            return 0
        return sum(self.store.sends(None, *stretch) for stretch in self.stretches)

    @property
    def intervals(self) -> int:
        """The intervals between pushes that it leaves out for the same reason, if the users only listen."""
        if self.limit.operation is not None or not self.limit.is_of_distribution:
            return 0
        return sum(self.store.intervals(*stretch) for stretch in self.stretches)

    @property
    def refused_calls(self) -> int:
        """The calls of the limit's request, or else of all, that a circuit breaker refused."""
        return sum(self.store.refused.count(self.request, *stretch) for stretch in self.stretches)

    def fail_ratio(self, further: int = 0, *, among_successes: int = 0) -> float | None:
        """Return the share of failures, supposing that `further` calls and some recorded successes had failed too."""
        further += self.total_of(self.refusals) + self.total_of(self.raised) + self.total_of(self.failed_pushes)
        further += 0 if self.task else self.refused_calls  # a refused call fails its task
        total = sum(self.outcomes) + further - self.untimed
        return min((self.outcomes[1] + further + among_successes) / total, 1.0) if total else None

    @cached_property
    def outcomes(self) -> tuple[int, int, int]:
        """How many requests succeeded, failed, and have an unknown outcome."""
        ok, failed, unknown, _ = outcomes_of(self.store.outcomes(self.request, *stretch) for stretch in self.stretches)
        if stage := self.whole_stage:
            ok += stage.gained({at_s: counts[OK] for at_s, _, counts in self.store.counts_by_second(self.request)})
        return max(ok, 0), failed, unknown

    @property
    def untimed(self) -> int:
        """The successes without a response time. A ratio of a name that is never timed takes them for its requests."""
        if self.limit.statistic.is_ratio and not self.store.timed(self.request).total:
            return 0
        return sum(self.store.untimed(self.request, *stretch) for stretch in self.stretches)

    def total_of(self, by_second: Mapping[int, int]) -> int:
        return sum(by_second.get(second, 0) for stretch in self.stretches if by_second for second in range(*stretch))

    def figure(self) -> float | None:
        """Return the figure of the worst window; None if nothing was measured."""
        return self._worst(window.window_figure() for window in self.windows())

    def window_figure(self) -> float | None:
        """Return the figure of all these seconds together."""
        return self._of_values(self.values) if self.info else self._of_requests()

    def figure_during(self, faults: Sequence[during.Period], whole: Stretch) -> float | None:
        """Return the figure during these faults. Requests just before and after a fault must not dilute it."""
        if not self.limit.is_of_distribution or self.limit.window_s or (self.info and not self.info.is_time):
            choices = during.touched_seconds(faults, *whole), during.filled_seconds(faults, *whole)
            return self._worst(self.within(*during.joined(seconds)).figure() for seconds in choices)
        if self.info:
            return self._worst(map(self._of_values, during.values_during(self.store.metrics, self.info, faults, whole)))
        return during.times_during(lambda *stretch: self.within(stretch).times, faults, *whole).figure(self.figure_of)

    def _worst(self, figures: Iterable[float | None]) -> float | None:
        known = [figure for figure in figures if figure is not None]
        return self.limit.worst(known) if known else None

    def _of_values(self, values: Values) -> float | None:
        limit = self.limit
        if limit.statistic.is_amount and self.info and (stage := self.whole_stage):
            return _amount_in(stage, limit.statistic, values, dict(self.store.metrics.counts_by_second(self.info.name)))
        if limit.statistic.is_rate and self.info and self.load:
            return self.store.metric_rate(self.info.name, self.stretches, self.load)
        found = metric_figure(values, limit.statistic, self.length_s, is_upper_limit=limit.is_upper)
        if found is None and limit.is_upper and limit.statistic.is_ordered:
            # Without a complete block, the others can still miss a limit, but they cannot meet it.
            slow = values.incomplete.above(limit.value)
            return limit.statistic.of_values(slow) if slow.count else None
        return found

    def _of_requests(self) -> float | None:
        statistic, (ok, failed, unknown) = self.limit.statistic, self.outcomes
        ended = ok + failed + unknown
        if statistic.counts_samples:
            if not (length_s := self.length_s if statistic.is_rate and not self.whole_stage else 1):
                return None
            if not ok and self.total_of(self.refusals):
                return 0.0
            if statistic.is_rate and (stage := self.whole_stage):
                rows = [(at_s, counts) for at_s, _, counts in self.store.counts_by_second(self.request)]
                return stage.rate({at_s: sum(row[:3]) for at_s, row in rows}, {at_s: row[OK] for at_s, row in rows})
            if statistic.is_rate and self.load:
                return self.store.request_rate(ended, self.request, self.stretches, self.load)
            return ended / length_s
        if statistic.counts_failures:
            return self.fail_ratio()
        if statistic.is_ratio:
            return unknown / total if (total := ended - self.untimed) else None
        return self.figure_of(self.times) if statistic.is_of_distribution and ended and self.times.total else None

    def figure_of(self, times: Histogram) -> float:
        return self.limit.statistic.of_times(times)


def _amount_in(stage: StagePeriod, statistic: Statistic, values: Values, counts: Mapping[int, int]) -> float:
    """Return a metric's rate, count or sum. Values from a shared second are taken to be like the stage's own."""
    if statistic.is_rate:
        return stage.rate(counts, counts)
    own = values.complete
    return statistic.of_values(own) * max(own.count + stage.gained(counts), 0) / own.count if own.count else 0.0


def measure(store: LatencyStore, limit: Limit, stretches: Sequence[Stretch], load: Span | None = None) -> float | None:
    """Return a limit's figure in these seconds, or None. Events without a response time lower no time or ratio."""
    samples = Samples.of(store, limit, stretches, load)
    return samples.figure() if samples else None


def metric_figure(values: Values, statistic: Statistic, length_s: float, *, is_upper_limit: bool) -> float | None:
    """Return a figure of a metric or group that was measured for `length_s`; None without values.

    For an upper limit on a level, the incomplete blocks that took longer than the figure count too. So a timeout or a
    hang raises it, and a quick failure does not lower it.
    """
    complete = values.complete
    if statistic.is_rate:
        return statistic.of_values(complete) / length_s if length_s > 0 else None
    if statistic.is_total:
        return statistic.of_values(complete)
    if statistic.counts_failures:
        return values.failed / ended if (ended := complete.count + values.failed) else None
    if not (statistic.is_of_distribution and complete.count):
        return None
    found = statistic.of_values(complete)
    if is_upper_limit and statistic.is_ordered and (slower := values.incomplete.above(found)).count:
        return statistic.of_values(Distribution.merged([complete.pack(), slower.pack()]))
    return found


def sliding_windows(stretches: Sequence[Stretch], limit: Limit, load: Span | None) -> Iterator[Stretch]:
    """Yield the sliding windows of each stretch, or the stretch itself if it has no room for one.

    The load fills its first and last second only in part. Each gets a window that is as near to the wanted length as
    possible, so every request is in one. A rate gets none: over part of a second it depends on the users' rhythm.
    """
    window_s = limit.window_s or 0
    needs_whole_seconds = limit.statistic.is_rate or (limit.statistic.is_total and not limit.is_upper)
    for start, end in stretches:
        first, last = start, end
        if load is not None:
            whole_from, whole_to = load.whole_seconds()
            first, last = max(start, whole_from), min(end, whole_to)
        if last - first < window_s:
            yield start, end
            continue
        for at in range(first, last - window_s + 1):
            yield at, at + window_s
        if load is not None and not needs_whole_seconds:
            yield start, first + window_s - min(1, round(load.overlap_s(start, first)))
            yield last - window_s + min(1, round(load.overlap_s(last, end))), end


def why_inapplicable(store: LatencyStore, limit: Limit) -> Message | None:
    """Return why a limit does not fit what its name turned out to be in this run, with a remedy; None if it fits."""
    if limit.statistic.is_of_service:
        return None
    if selection := selection_for(store, limit):
        return _why_unfit(selection, limit) or (_why_not_for_each(limit) if selection.selector.is_each else None)
    if limit.operation is None:
        return None
    if info := find_metric(store, limit.operation):
        return why_unusable(store, limit.operation, info, limit.statistic) or _why_unit_misfits(limit, info)
    is_request = bool(find_request(store, limit.operation) or selector_of(store, limit.operation))
    if is_request and (why := why_not_for_requests(limit)):
        return why
    if is_each(store, limit):
        return _why_not_for_each(limit)
    return None if is_request else all_names(store).why_ambiguous(limit.operation)


def _why_unit_misfits(limit: Limit, info: MetricInfo) -> Message | None:
    """Return why the limit's unit, or the lack of one, does not fit the values of its metric."""
    if not limit.statistic.can_be_time:
        return _why_rate_is_ambiguous(limit, info)
    if limit.statistic.is_average and info.has_booleans and limit.unit in (None, "%"):
        return _why_no_share(limit, info)
    if info.is_time and limit.unit not in UNITS_S:
        return Message(
            f"{info.name} is a time", f"give the limit a unit, such as {limit.value:g}ms or {limit.value:g}s"
        )
    if limit.unit == "%":
        return Message(f"{info.name} got no booleans", f"write {limit.value:g} for a share of ones, or a plain number")
    if not info.is_time and limit.unit is not None:
        return Message(
            f"{info.name} is not a time", 'write the limit without a unit, or give the Metric one, such as unit="ms"'
        )
    return None


def _why_not_for_each(limit: Limit) -> Message | None:
    """A limit on `*` must also hold for all requests together, whose spread exceeds that of any name."""
    if not limit.statistic.is_unordered:
        return None
    return Message(f"{limit.metric} cannot be limited with {{*}}", "write a limit for each name")


def _why_unfit(selection: Selection, limit: Limit) -> Message | None:
    return why_not_for_requests(limit) or selection.why_unanswerable(limit)


def why_not_for_requests(limit: Limit) -> Message | None:
    """Return why only a metric can have this limit; None if requests and tasks can too."""
    if limit.value < 0:
        return Message("a response time is never negative")
    if limit.statistic.is_average and limit.unit == "%":
        return Message("only a Metric of booleans has a mean in per cent", "give a time its unit, such as 100ms")
    if limit.statistic.needs_metric:
        return Message(f"only a Metric has a {limit.metric}; count gives the number of requests")
    return None


def _why_no_share(limit: Limit, info: MetricInfo) -> Message | None:
    """Return why a limit on the mean of a metric of booleans does not limit the share of true values."""
    if info.mixes_booleans:
        return Message(f"{info.name} got booleans and numbers other than 0 and 1", "use a metric for each")
    if limit.value > 1:
        return Message(f"{info.name} is a share, which is at most 1", "write the limit like 0.95 or 95%")
    return None


def _why_rate_is_ambiguous(limit: Limit, info: MetricInfo) -> Message | None:
    """Ask for a unit if the limit could mean the share of ones among zeros and ones, as `rate` does in k6."""
    if not limit.statistic.is_rate or limit.unit is not None or limit.value > 1 or info.is_time:
        return None
    values = info.totals[COMPLETE].distribution()
    if not info.has_booleans:
        if values.minimum < 0 or values.maximum > 1 or values.sum != values.above(0).count:
            return None
        if values.count and limit.holds(values.mean) and (values.minimum == 1 or limit.value == 0):
            return None  # a counter, or a test for any value at all, that would also pass as a share
    bound = f"{{{limit.operation}}} {limit.sign} {limit.value:g}"
    return Message(f"write 'mean{bound}' for the share of ones, or 'rate{bound}/s' for the values per second")
