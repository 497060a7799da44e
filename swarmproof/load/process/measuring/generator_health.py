"""The load generator's health: CPU use, event loop lag, and how long replies wait in the kernel.

An overloaded generator adds its own delay to every latency. Lag is how late a probe wakes; timers alone add up to 1 ms.
"""

import os
import time
from collections import defaultdict
from collections.abc import Callable
from typing import Any, NamedTuple

import gevent
from gevent.pool import Group

from swarmproof.core.units import NS_PER_S, NS_PER_US
from swarmproof.judge.checks.delivery.lag import MAX_THROTTLED_SHARE, REMEDY_IF_HELD_UP, was_bottleneck, was_held_up
from swarmproof.load.process.measuring.saturation import CPU_SHARE_LIMIT, Saturation
from swarmproof.load.process.measuring.throttling import throttled_s
from swarmproof.load.script.blocking_calls import BlockingCalls
from swarmproof.load.startup.jobs import POD_VARIABLE
from swarmproof.load.tracking.own_lateness import MIN_LATE_NS, own_lateness
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.clock import read_clock, shift_ns
from swarmproof.records.measurements.generator_stalls import Stall
from swarmproof.records.measurements.histogram import GrowingHistogram, Histogram, merge
from swarmproof.records.run.load_info import LoadInfo, StallTotals

PROBE_EVERY_S = 0.05
_PROBE_EVERY_NS = int(PROBE_EVERY_S * NS_PER_S)
_TIMER_RESOLUTION_S = 0.001

#: The event loop has stalled if the probe woke later than this, which timers and ordinary work do not explain.
LAGGED_S = 0.05

#: At most this many lagged seconds, the earliest ones, are listed in run.json.
LAGGED_KEPT = 3_600


class HealthProbe:
    """Measures one process's event loop lag and CPU use between `start` and `stop`.

    `idle_cpu_ns()` returns the CPU time spent on idle polling (`--busy-poll`), which is not counted as use.
    """

    def __init__(self, idle_cpu_ns: Callable[[], int] = lambda: 0) -> None:
        self._idle_cpu_ns = idle_cpu_ns
        self._lateness = GrowingHistogram()
        self._lagged: set[int] = set()
        self._background = Group()
        self._cpu_s = self._wall_s = self._throttled_s = 0.0
        self._due_ns = 0
        #: When the probe last ran, and the CPU time of the process then.
        self._woke_s = self._woke_cpu_s = 0.0
        self._stalls: list[Stall] = []
        self._blocking_calls = BlockingCalls(lambda: self._due_ns)
        self._blocking_call = ""
        self._begins_period = False
        self._earlier_lag_us = 0
        #: What `take` has yet to return, once the measured period has ended.
        self._final: dict[str, Any] | None = None
        # In any other container, the limit may be that of the server too.
        self._read_throttled_s: Callable[[], float] = throttled_s if POD_VARIABLE in os.environ else float

    def start(self, workers: int = 1) -> None:
        """`workers` is the number of processes that generate the load on this host."""
        self.stop()
        self._lagged, self._final, self._earlier_lag_us = set(), None, 0
        self._reset()
        self._background.spawn(self._probe, Saturation(workers, self._wall_s, self._cpu_s))
        self._blocking_calls.start()

    def stop(self) -> None:
        self._blocking_calls.stop()
        self._background.kill()
        own_lateness.is_saturated = False

    def begin_period(self) -> None:
        """Withdraw the measurements so far. When and how long the process lagged is kept, to explain silences."""
        if self._background and self._final is None:
            self._note_lateness()
            self._earlier_lag_us = max(self._earlier_lag_us, Histogram.unpack(self._lateness.pack()).max_us)
            self._begins_period = True
            self._reset()

    def end_period(self) -> None:
        """Ignore everything from now on."""
        if self._background and self._final is None:
            self._note_lateness()
            self._final = self.take()

    def _reset(self) -> None:
        self._lateness = GrowingHistogram()
        recorder.take_unread()
        self._cpu_s, self._wall_s = self._busy_s(), time.monotonic()
        self._throttled_s = self._read_throttled_s()
        self._due_ns = time.monotonic_ns() + _PROBE_EVERY_NS
        self._woke_s, self._woke_cpu_s = time.monotonic(), time.process_time()
        self._stalls, self._blocking_call = [], ""

    def _probe(self, saturation: Saturation) -> None:
        while True:
            gevent.sleep(max(_TIMER_RESOLUTION_S, (self._due_ns - time.monotonic_ns()) / NS_PER_S))
            self._note_lateness()
            own_lateness.is_saturated = saturation.update(time.monotonic(), self._busy_s())

    def _note_lateness(self) -> None:
        """Record every wake-up that is due, including the skipped ones, each with its delay."""
        now_ns, cpu_s, blocking = time.monotonic_ns(), time.process_time(), self._blocking_calls.take()
        now_s, free_ns = now_ns / NS_PER_S, self._due_ns + int(_TIMER_RESOLUTION_S * NS_PER_S)
        if now_ns - free_ns > MIN_LATE_NS and self._final is None:
            own_lateness.note(free_ns, now_ns)
        if now_ns - self._due_ns > LAGGED_S * NS_PER_S and self._final is None:
            self._lagged.update(range(self._due_ns // NS_PER_S, now_ns // NS_PER_S + 1))
            stall = Stall(self._woke_s, now_s, now_s - self._woke_s)
            if stall.is_long and cpu_s - self._woke_cpu_s < stall.length_s / 2 <= blocking.seconds:
                stall, self._blocking_call = stall._replace(is_blocking=True), blocking.place
            self._stalls.append(stall)
            recorder.evidence.stalls.record(stall)
        self._woke_s, self._woke_cpu_s = now_s, cpu_s
        while self._due_ns <= now_ns + _TIMER_RESOLUTION_S * NS_PER_S:
            self._lateness.add(max(0, now_ns - self._due_ns) // NS_PER_US)
            self._due_ns += _PROBE_EVERY_NS

    def _busy_s(self) -> float:
        return time.process_time() - self._idle_cpu_ns() / NS_PER_S

    def take(self) -> dict[str, Any]:
        """Return and reset the measurements since the last call, as plain data for `GeneratorHealth.add`.

        `lag` and `unread` are packed histograms, in microseconds, of event loop lag and of how long replies waited in
        the kernel. `cpu_share` is the share of one core used over `period_s`. `lagged` lists monotonic seconds.
        `throttled_s` is how long its pod's CPU limit stopped it. `begins_period` withdraws the earlier results.
        `stalled_s` is the length of all stalls, and `long_stalls_s` that of the long ones.
        After the last result of a measured period, it is empty.
        """
        if self._final is not None:
            final, self._final = self._final, {}
            return final
        begins_period, self._begins_period = self._begins_period, False
        cpu_s, wall_s = self._busy_s(), time.monotonic()
        period_s = max(1e-9, wall_s - self._wall_s)
        share = (cpu_s - self._cpu_s) / period_s
        self._cpu_s, self._wall_s = cpu_s, wall_s
        throttled_before_s, self._throttled_s = self._throttled_s, self._read_throttled_s()
        lateness, self._lateness = self._lateness, GrowingHistogram()
        lagged, self._lagged = sorted(self._lagged), set()
        stalls, self._stalls = self._stalls, []
        return {
            "lag": lateness.pack(),
            "unread": recorder.take_unread().pack(),
            "cpu_share": share,
            "period_s": period_s,
            "lagged": lagged,
            "stalled_s": sum(stall.length_s for stall in stalls),
            "long_stalls_s": sum(stall.length_s for stall in stalls if stall.is_long),
            "blocking_call": self._blocking_call,
            "throttled_s": min(period_s, self._throttled_s - throttled_before_s),
            "clock": read_clock(),
            "begins_period": begins_period,
            "earlier_lag_us": self._earlier_lag_us,
        }


class _Figures(NamedTuple):
    """The health of one process over its measured period so far."""

    lag_p99_s: float
    lag_max_s: float
    #: The longest lag before that period.
    earlier_lag_s: float
    unread_replies: float
    unread_p99_s: float
    unread_max_s: float
    cpu_s: float
    cpu_share: float
    throttled_share: float
    stalled_share: float
    long_stalls_s: float
    long_stalls_share: float


class ProcessHealth:
    """Adds up the measurements of one process. Each worker does so itself, which spares the master its histograms."""

    def __init__(self) -> None:
        self._earlier_lag_us = 0
        self._reset()

    def _reset(self) -> None:
        self._lag, self._unread = Histogram(), Histogram()
        self._stalled_s = self._long_stalls_s = 0.0
        self._cpu_s = self._wall_s = self._throttled_s = 0.0

    def add(self, taken: dict[str, Any]) -> dict[str, Any]:
        """Add a result of `HealthProbe.take`, and return plain data for `GeneratorHealth.add_report`."""
        if not taken:
            return {}
        if taken.get("begins_period"):
            self._earlier_lag_us = max(self._earlier_lag_us, self._lag.max_us, int(taken["earlier_lag_us"]))
            self._reset()
        self._lag = merge([self._lag, Histogram.unpack(taken["lag"])])
        self._unread = merge([self._unread, Histogram.unpack(taken["unread"])])
        period_s = float(taken.get("period_s", 1.0))  # the last reports follow each other at once
        self._wall_s += period_s
        self._cpu_s += float(taken["cpu_share"]) * period_s
        self._throttled_s += float(taken.get("throttled_s", 0.0))
        self._stalled_s += float(taken.get("stalled_s", period_s))
        self._long_stalls_s += float(taken.get("long_stalls_s", 0.0))
        figures = _Figures(
            lag_p99_s=self._lag.percentile_us(99) / 1e6,
            lag_max_s=self._lag.max_us / 1e6,
            earlier_lag_s=self._earlier_lag_us / 1e6,
            unread_replies=self._unread.total,
            unread_p99_s=self._unread.percentile_us(99) / 1e6,
            unread_max_s=self._unread.max_us / 1e6,
            cpu_s=self._cpu_s,
            cpu_share=self._cpu_s / self._wall_s,
            throttled_share=self._throttled_s / self._wall_s,
            stalled_share=self._stalled_s / self._wall_s,
            long_stalls_s=self._long_stalls_s,
            long_stalls_share=self._long_stalls_s / self._wall_s,
        )
        return {"figures": tuple(figures)} | {key: taken.get(key) for key in ("lagged", "clock", "blocking_call")}


class GeneratorHealth:
    """The combined measurements of all processes that generate a run's load."""

    def __init__(self) -> None:
        self.lagged: set[int] = set()  # seconds of our monotonic clock in which some process lagged
        self._clock = read_clock()
        self._local: dict[str, ProcessHealth] = defaultdict(ProcessHealth)
        self._figures: dict[str, _Figures] = {}
        self._blocking_calls: dict[str, str] = {}

    def add(self, process: str, taken: dict[str, Any]) -> None:
        """Add a result of `HealthProbe.take`. Raises ValueError or KeyError if it is malformed."""
        self.add_report(process, self._local[process].add(taken))

    def add_report(self, process: str, report: dict[str, Any]) -> None:
        """Add a result of `ProcessHealth.add`. Raises ValueError, TypeError or KeyError if it is malformed."""
        if not report:
            return
        self._figures[process] = _Figures._make(map(float, report["figures"]))
        self._blocking_calls[process] = str(report["blocking_call"] or "")
        if report["lagged"]:
            shift_s = round(shift_ns(report["clock"], self._clock) / NS_PER_S)
            self.lagged.update(int(second) + shift_s for second in report["lagged"])

    def _worst(self, figure: Callable[[_Figures], float]) -> float:
        return max(map(figure, self._figures.values()), default=0.0)

    def lag_p99_s(self) -> float:
        """Return the p99 event loop lag of the worst process, in seconds."""
        return self._worst(lambda process: process.lag_p99_s)

    def lag_max_s(self) -> float:
        return self._worst(lambda process: process.lag_max_s)

    @property
    def knows_unread(self) -> bool:
        """Whether any process has kernel receive times, which the `unread` figures need."""
        return any(process.unread_replies for process in self._figures.values())

    def unread_p99_s(self) -> float:
        """Return the p99 time that replies waited in the kernel, for the worst process, in seconds."""
        return self._worst(lambda process: process.unread_p99_s)

    def unread_max_s(self) -> float:
        return self._worst(lambda process: process.unread_max_s)

    def cpu_share(self) -> float:
        """Return the busiest process's mean CPU use, as a share of one core."""
        return self._worst(lambda process: process.cpu_share)

    def throttled_share(self) -> float:
        """Return the largest share of its time for which a process was stopped by its pod's CPU limit."""
        return self._worst(lambda process: process.throttled_share)

    def _stall_totals(self) -> StallTotals:
        return StallTotals(
            share=round(self._worst(lambda process: process.stalled_share), 3),
            long_s=round(self._worst(lambda process: process.long_stalls_s), 3),
            long_share=round(self._worst(lambda process: process.long_stalls_share), 3),
            blocking_call=max(self._blocking_calls.values(), default=""),
        )

    def facts(self) -> dict[str, Any]:
        """Return the entries for run.json, from which the verdict assesses the generator."""
        return LoadInfo(
            hub_lag_p99_s=round(self.lag_p99_s(), 6),
            hub_lag_max_s=round(self.lag_max_s(), 6),
            unmeasured_lag_max_s=self._worst(lambda process: process.earlier_lag_s) or None,
            unread_p99_s=round(self.unread_p99_s(), 6) if self.knows_unread else None,
            unread_max_s=round(self.unread_max_s(), 6) if self.knows_unread else None,
            generator_cpu_share=round(self.cpu_share(), 3),
            generator_processes=len(self._figures),
            generator_cpu_s=round(sum(process.cpu_s for process in self._figures.values()), 3),
            generator_throttled_share=round(self.throttled_share(), 3) or None,
            generator_advice=self.advice(),
            lagged_seconds=sorted(self.lagged)[:LAGGED_KEPT],
            stalls=self._stall_totals(),
        ).to_json()

    def advice(self) -> str:
        """Return a warning if the generator was at its limit, otherwise ""."""
        limits = []
        if self.cpu_share() > CPU_SHARE_LIMIT:
            limits.append(f"used {self.cpu_share():.0%} of a core")
        if was_bottleneck(LoadInfo(hub_lag_p99_s=self.lag_p99_s(), stalls=self._stall_totals())):
            limits.append(f"had an event loop lag of {self.lag_p99_s() * 1000:.0f} ms (p99)")
        if self.throttled_share() > MAX_THROTTLED_SHARE:
            limits.append(f"was stopped by its pod's CPU limit for {self.throttled_share():.0%} of the time")
        if not limits:
            return ""
        load = LoadInfo(generator_cpu_share=self.cpu_share(), generator_throttled_share=self.throttled_share())
        if was_held_up(load):
            return f"the load generator {limits[0]}, although it used little CPU: {REMEDY_IF_HELD_UP}"
        return (
            f"the load generator is at its limit: a process {' and '.join(limits)}; "
            "the measured latencies include its own delays, so spread the users over more workers or lower the load"
        )
