"""What a fault cost, from what ended in each second: for operations that no history holds one by one.

A second is the finest that the latencies know. What is timed is therefore rounded to the side that promises less: an
error or a silence was there at the latest at the end of its second, all was well again at the latest when a calm second
began, and clients heard nothing for at least the whole seconds in which nothing succeeded.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from swarmproof.outages.affected import is_connection_attempt
from swarmproof.outages.phases import BACK_FACTOR, LOOK_FOR_S, MIN_BASELINE, NS_PER_S, as_seconds
from swarmproof.records.histogram import Histogram, highest_equivalent_us, merge
from swarmproof.records.latency import RESPONSE, LatencyStore

# The phases before and after are as long as this: long enough for a 99th percentile, short enough to be near.
AROUND_S: Final = 5
DELAYED_US: Final = 100_000
# A percentile that no sample can lie beyond is only the maximum: of fewer samples than this, no p99 is given.
MIN_FOR_P99: Final = 100


@dataclass(slots=True)
class _Second:
    ok: int = 0
    failed: int = 0
    unknown: int = 0
    trouble: int = 0  # all errors, including those of connection attempts


class WholeSeconds:
    """The seconds of a run, of the operations `names` together.

    An attempt to connect is part of some call: one that fails is a sign of trouble, but no operation by itself.
    """

    def __init__(self, latency: LatencyStore, names: Sequence[str], load_end_ns: int | None = None) -> None:
        calls = [name for name in names if not is_connection_attempt(name)] or list(names)
        self._latency, self._calls = latency, calls
        self._seconds: dict[int, _Second] = defaultdict(_Second)
        for name in names:
            for at_s, _, (ok, failed, unknown, _) in latency.counts_by_second(name):
                second = self._seconds[at_s]
                second.trouble += failed + unknown
                if name in calls:
                    second.ok += ok
                    second.failed += failed
                    second.unknown += unknown
        everything = latency.seconds()
        # The last second of the load is not a whole one; when its end is not known, something ended in the last.
        self._end_s = load_end_ns // NS_PER_S if load_end_ns is not None else everything[-1] + 1 if everything else 0
        self._first_s = min(self._seconds, default=self._end_s)

    def figures(self, strike_ns: int, end_ns: int, next_ns: int | None = None) -> dict[str, Any]:
        """The columns of outages.csv that there are between the strike and the end of the outage; {} without data.

        `next_ns`: the next fault, to which everything from its second on belongs.
        """
        struck_s, last_s = strike_ns // NS_PER_S, max(end_ns, strike_ns) // NS_PER_S
        if not any(at_s in self._seconds for at_s in range(struck_s - AROUND_S, last_s + AROUND_S + 1)):
            return {}
        back_s = self._back(struck_s, last_s)
        # What was under way ends after the outage: it counts until all is well, or as long as the phase after.
        over_s = back_s if back_s is not None else last_s + 1 + AROUND_S
        if next_ns is not None and over_s > next_ns // NS_PER_S:
            back_s, over_s = None, next_ns // NS_PER_S
            last_s = min(last_s, over_s - 1)
        detected_s = self._detected(struck_s, last_s)
        if detected_s is not None and next_ns is not None and detected_s * NS_PER_S > next_ns:
            detected_s = None
        during = {at_s: self._seconds[at_s] for at_s in range(struck_s, over_s) if at_s in self._seconds}
        return {
            "detection_s": _after(detected_s, strike_ns),
            "back_to_baseline_s": _after(back_s, strike_ns),
            "worst_client_gap_s": self._longest_silence(struck_s, over_s),
            "failed": sum(second.failed for second in during.values()),
            "unknown": sum(second.unknown for second in during.values()),
            "delayed": self._delayed([*((at_s, DELAYED_US) for at_s in during), *self._reaching_back(over_s, end_ns)]),
            "lost_operations": self._lost(struck_s, back_s if back_s is not None else last_s + 1),
        }

    def delayed_at_least(self, strike_ns: int, end_ns: int, next_ns: int | None = None) -> int:
        """The successes that were certainly delayed, until the backlog was gone or the next fault came."""
        struck_s, last_s = strike_ns // NS_PER_S, max(end_ns, strike_ns) // NS_PER_S
        over_s = max(self._back(struck_s, last_s) or last_s + 1 + AROUND_S, last_s + 1)
        if next_ns is not None:
            over_s = min(over_s, next_ns // NS_PER_S)
        return self._delayed_bounds((at_s, DELAYED_US) for at_s in range(struck_s, over_s) if at_s in self._seconds)[0]

    def _reaching_back(self, over_s: int, end_ns: int) -> Iterator[tuple[int, int]]:
        """Seconds in which all was well, each with what an operation took that was under way before the end."""
        for at_s in range(over_s, over_s + AROUND_S):
            if at_s in self._seconds:
                yield at_s, max(DELAYED_US, _at_least_us(at_s, end_ns))

    def percentiles(
        self, strike_ns: int, over_ns: int, previous_ns: int | None = None, next_ns: int | None = None
    ) -> dict[str, int | None]:
        """`p50_before_us`, `p99_before_us`, and the same for during and after; None where too few ended.

        What was under way before all was over is of the fault, however late it ended. No phase includes a second
        of the previous fault, which was over at `previous_ns`, or of the next, which began at `next_ns`.
        """
        struck_s, end_s = strike_ns // NS_PER_S, over_ns // NS_PER_S + 1
        first_s, stop_s = struck_s - AROUND_S, end_s + AROUND_S
        if previous_ns is not None:
            first_s = min(max(first_s, previous_ns // NS_PER_S + 1), struck_s)
        if next_ns is not None:
            end_s, stop_s = min(end_s, next_ns // NS_PER_S), min(stop_s, next_ns // NS_PER_S)
        late, after = [], []
        for at_s in range(end_s, stop_s):
            begun_before, begun_after = _split(self._times(range(at_s, at_s + 1)), _at_least_us(at_s, over_ns))
            late.append(begun_before)
            after.append(begun_after)
        phases = {
            "before": self._times(range(first_s, struck_s)),
            "during": merge([self._times(range(struck_s, end_s)), *late]),
            "after": merge(after),
        }
        found: dict[str, int | None] = {}
        for phase, times in phases.items():
            found[f"p50_{phase}_us"] = round(times.percentile_us(50)) if times.total else None
            found[f"p99_{phase}_us"] = round(times.percentile_us(99)) if times.total >= MIN_FOR_P99 else None
        return found

    def _times(self, seconds: range) -> Histogram:
        return merge([self._latency.histogram(name, RESPONSE, seconds.start, seconds.stop) for name in self._calls])

    def _baseline(self, struck_s: int) -> range:
        """The whole seconds before the strike: not the first of all, in which the load began."""
        return range(max(struck_s - AROUND_S, self._first_s + 1), struck_s)

    def _ok(self, seconds: range) -> int:
        return sum(self._seconds[at_s].ok for at_s in seconds if at_s in self._seconds)

    def _succeeded_in(self, at_s: int) -> bool:
        return at_s in self._seconds and self._seconds[at_s].ok > 0

    def _is_steady(self, baseline: range) -> bool:
        """Whether a second without any success says something."""
        return self._ok(baseline) >= MIN_BASELINE and all(self._succeeded_in(at_s) for at_s in baseline)

    def _detected(self, struck_s: int, last_s: int) -> int | None:
        """The end of the first second with more errors than before, or without a success."""
        baseline = self._baseline(struck_s)
        is_steady = self._is_steady(baseline)
        # An error in the second of the strike may have come before it; not when there were none until then.
        usual = self._usual_trouble(baseline)
        clean = bool(baseline) and not usual
        for at_s in range(struck_s, min(last_s + 2, self._end_s)):
            if self._trouble_in(at_s) > usual and (clean or at_s > struck_s):
                return at_s + 1
            if at_s <= last_s and not self._succeeded_in(at_s) and (is_steady or self._was_waiting(at_s, struck_s)):
                return at_s + 1
        return None

    def _was_waiting(self, at_s: int, struck_s: int) -> bool:
        """Whether an unusually slow request was in flight in this second: at a low rate, silence alone says nothing."""
        ended_s = next((later for later in range(at_s + 1, self._end_s + 1) if later in self._seconds), None)
        before = self._times(range(struck_s - AROUND_S, struck_s))
        if ended_s is None or not before.total:
            return False
        least_us = max(_at_least_us(ended_s, (at_s + 1) * NS_PER_S), BACK_FACTOR * before.max_us)
        return self._times(range(ended_s, ended_s + 1)).max_us > least_us

    def _trouble_in(self, at_s: int) -> float:
        """The share of errors."""
        second = self._seconds.get(at_s)
        return second.trouble / (second.ok + second.trouble) if second is not None and second.trouble else 0.0

    def _usual_trouble(self, baseline: range) -> float:
        """The share of errors that says nothing: a script may ask for pages that are never there."""
        return BACK_FACTOR * max(map(self._trouble_in, baseline), default=0.0)

    def _back(self, struck_s: int, last_s: int) -> int | None:
        """The first second after the outage in which errors were as rare as before, and the p99 near what it was."""
        baseline = self._baseline(struck_s)
        if self._ok(baseline) < MIN_BASELINE:
            return None
        usual = self._usual_trouble(baseline)
        limit_us = BACK_FACTOR * self._times(baseline).percentile_us(99)
        for at_s in range(last_s + 1, min(last_s + 1 + LOOK_FOR_S, self._end_s)):
            calm = self._succeeded_in(at_s) and self._trouble_in(at_s) <= usual
            if calm and self._times(range(at_s, at_s + 1)).percentile_us(99) <= limit_us:
                return at_s
        return None

    def _lost(self, struck_s: int, over_s: int) -> int | None:
        """How many more would have succeeded at the rate before; whole seconds on both sides."""
        baseline = self._baseline(struck_s)
        done_before, over_s = self._ok(baseline), min(over_s, self._end_s)
        if done_before < MIN_BASELINE or over_s <= struck_s:
            return None
        expected = done_before / len(baseline) * (over_s - struck_s)
        return max(round(expected) - self._ok(range(struck_s, over_s)), 0)

    def _longest_silence(self, struck_s: int, over_s: int) -> float | None:
        """Seconds in a row in which nobody had a success; None: there was no whole one, or they were rare before."""
        if not self._is_steady(self._baseline(struck_s)):
            return None
        longest = in_a_row = 0
        for at_s in range(struck_s, min(over_s, self._end_s)):
            in_a_row = 0 if self._succeeded_in(at_s) else in_a_row + 1
            longest = max(longest, in_a_row)
        return float(longest) or None

    def _delayed(self, seconds: Iterable[tuple[int, int]]) -> int | None:
        """Successes that took longer than this; None when the times of failures in the same second hide how many."""
        least, most = self._delayed_bounds(seconds)
        return least if least == most else None

    def _delayed_bounds(self, seconds: Iterable[tuple[int, int]]) -> tuple[int, int]:
        least = most = 0
        for at_s, limit_us in seconds:
            second, slow = self._seconds[at_s], _split(self._times(range(at_s, at_s + 1)), limit_us)[0].total
            least += max(slow - second.failed - second.unknown, 0)
            most += min(slow, second.ok)
        return least, most


def _at_least_us(at_s: int, moment_ns: int) -> int:
    """What took longer than this and ended in second `at_s` had begun before the moment."""
    return ((at_s + 1) * NS_PER_S - moment_ns) // 1000


def _split(times: Histogram, limit_us: int) -> tuple[Histogram, Histogram]:
    """What took longer than the limit, and the rest."""
    longer = highest_equivalent_us(times.indices) > limit_us
    return (
        Histogram(times.indices[longer], times.counts[longer], limit_us, times.max_us),
        Histogram(times.indices[~longer], times.counts[~longer], times.min_us, min(limit_us, times.max_us)),
    )


def _after(at_s: int | None, strike_ns: int) -> float | None:
    return None if at_s is None else as_seconds(at_s * NS_PER_S - strike_ns)
