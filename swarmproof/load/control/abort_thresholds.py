"""Thresholds that abort a run. They need a full window of reported seconds, so one early request cannot abort it."""

import math
from collections.abc import Iterator
from typing import Any, Final

from swarmproof.core.lookups import reading_once
from swarmproof.core.yielding import interruptible
from swarmproof.judge.checks.performance.doubts import Caller, OfSamples, RunSoFar, decide
from swarmproof.judge.checks.performance.measuring import Samples, measure
from swarmproof.judge.checks.performance.stalled_limits import Delays
from swarmproof.judge.limit_language.limit_names import find_request, is_only_of_listeners
from swarmproof.judge.limit_language.limits import Limit, Stretch
from swarmproof.judge.limit_language.selectors import expanded, selection_for, store_for
from swarmproof.judge.limit_language.stages import in_stage_so_far, staged_selector
from swarmproof.load.options.thresholds import valid_limits
from swarmproof.records.derived.planned_work import PlannedWork
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.rates import Level
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.progress import WORKERS_LAG_S
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run.span import Span

#: A threshold without a window is first checked after this many seconds of load.
LEAST_S: Final = 5


class AbortWatch:
    """Checks those thresholds in `facts`, the content of run.json, that abort the run when they are missed."""

    def __init__(self, facts: dict[str, Any]) -> None:
        self.limits = [limit for limit in valid_limits(facts) if limit.aborts]
        self._info = RunInfo.from_json(facts)
        #: The profile and the start of the load, once it has begun.
        self.load = LoadInfo()
        self._level: Level | None = Level(0)
        self._level_since_s = 0
        #: The lowest level at which each limit has been met.
        self._met_at: dict[Limit, float] = {}
        self._checked: set[Limit] = set()
        #: The limits whose stage is over, and has been checked as a whole.
        self._settled: set[Limit] = set()

    def note_level(self, level: Level | None, now_ns: int) -> None:
        """Note the current load, once a second; None during a ramp. Without any call, the load counts as constant."""
        if level != self._level:
            self._level, self._level_since_s = level, round(now_ns / 1e9)

    @reading_once()
    def missed(
        self, store: LatencyStore, now_ns: int, start_ns: int, *, has_workers: bool, only: Limit | None = None
    ) -> str:
        """Describe the first missed threshold and its measured value, or return "". Times are monotonic."""
        known = start_ns // 1_000_000_000 + 1, now_ns // 1_000_000_000 - (WORKERS_LAG_S if has_workers else 0)
        misses = (miss for limit in ([only] if only else self.limits) for miss in self._misses(store, limit, known))
        return next(filter(None, misses), "")

    def _misses(self, store: LatencyStore, written: Limit, known: Stretch) -> Iterator[str]:
        if staged_selector(store, written):
            yield self._missed_in_stage(store, written, known)
        elif known[1] - known[0] >= (written.window_s or LEAST_S):
            yield from (self._missed_so_far(store, limit, known) for limit in interruptible(expanded(store, written)))

    def _missed_so_far(self, store: LatencyStore, limit: Limit, known: Stretch) -> str:
        """Check the newest window, or else all seconds, of a limit on one name or on all."""
        (first_s, end_s), span = known, None
        if limit.statistic.is_amount and not limit.is_upper:
            if is_only_of_listeners(store, limit.operation):
                return ""  # `test_stop` may still send more
            span = self._working_span(store, limit, first_s, end_s)
            is_paused = span and span.paused_s(end_s - (limit.window_s or LEAST_S), end_s)
            if is_paused or not self._is_missed_at_level(store, limit, first_s, end_s):
                return ""
        start_s = first_s if limit.window_s is None else end_s - limit.window_s
        named = store if limit.statistic.is_rate else store_for(store, limit.operation)
        if named.viewed is not store and (start_s == first_s or limit not in self._checked):
            start_s = min(start_s, *named.seconds())  # `test_start` came before the load
        self._checked.add(limit)
        return self._confirmed_miss(named, limit, (start_s, end_s), span)

    def _missed_in_stage(self, store: LatencyStore, written: Limit, known: Stretch) -> str:
        """A stage is checked while it runs, and once more as a whole when it is over."""
        if written in self._settled or (found := in_stage_so_far(store, self.load, written, known)) is None:
            return ""
        limit, (start_s, end_s) = found
        assert limit.stage is not None
        if limit.stage.weights:
            self._settled.add(written)
        else:
            # A ramp has not had its chance to reach a mean rate, and a total needs a window in order to abort.
            awaits_end = (
                limit.statistic.is_rate and not limit.window_s and limit.stage.step.first != limit.stage.step.last
            )
            if awaits_end or end_s - start_s < (limit.window_s or LEAST_S):
                return ""
            start_s = end_s - limit.window_s if limit.window_s else start_s
        span = store.span() if limit.stage.weights else None
        named = interruptible(expanded(store, limit))
        return next(filter(None, (self._confirmed_miss(store, one, (start_s, end_s), span) for one in named)), "")

    def _confirmed_miss(self, store: LatencyStore, limit: Limit, seconds: Stretch, span: Span | None) -> str:
        """Describe a miss that is in no doubt."""
        samples = Samples.of(store, limit, [seconds], span)
        if samples is None or (measured := samples.figure()) is None or limit.holds(measured):
            return ""
        reading = OfSamples.of(samples, measured, RunSoFar(store.viewed, self._info), delays=Delays.ALL)
        return "" if decide(reading, Caller.ABORT).doubt else limit.show(measured, store.viewed)

    def _working_span(self, store: LatencyStore, limit: Limit, first_s: int, end_s: int) -> Span | None:
        """Return these seconds with the planned silences of the limit's request; None if it has none."""
        request, selection = find_request(store, limit.operation), selection_for(store, limit)
        request = selection.request if selection else request
        planned = PlannedWork(self.load, selection.store if selection else store)
        silences = planned.silences([request] if request else [])
        return Span(first_s, end_s, pauses=tuple(silences)) if silences else None

    def _is_missed_at_level(self, store: LatencyStore, limit: Limit, first_s: int, end_s: int) -> bool:
        """Whether a lower limit on throughput is missed since the last ramp, at a load that should meet it."""
        level, start_s = self._level, max(first_s, self._level_since_s)
        if level is None or end_s - start_s < max(limit.window_s or LEAST_S, LEAST_S if level.may_rise else 0):
            return False
        measured = measure(store, limit, [(end_s - limit.window_s if limit.window_s else start_s, end_s)])
        met_at = self._met_at.get(limit, math.inf)
        if measured is not None and limit.holds(measured):
            self._met_at[limit] = min(met_at, level.height)
            return False
        # A higher step can still raise the rate of the whole run, but not that of its worst window.
        return bool(limit.window_s) or not level.may_rise or level.height >= met_at
