"""Measures on a timeline or a history what a disturbance cost: the columns of outages.csv beside the outage itself.

Each function takes `begin_ns`, when the disturbance began. `end_ns` is the end of its outage, and `next_ns` the begin
of the next disturbance. Without a history, times are rounded to the side that promises less: an error is detected at
the end of its second, requests are normal again at the begin of a calm second, and a gap has only whole seconds.
"""

import math
from collections.abc import Iterable
from typing import Any, Final

import numpy as np

from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.judge.outages.history import NEVER, Bools, Rows, UserHistory
from swarmproof.judge.outages.request_timeline import BASELINE_S, Timeline
from swarmproof.records.measurements.bursts import GAP_NS
from swarmproof.records.measurements.during import Period, TimesDuring, times_during
from swarmproof.records.measurements.histogram import Histogram, highest_equivalent_us, merge, supports
from swarmproof.records.measurements.latency import SERVICE

#: Requests are normal again when, for this long, their p99 and share of errors are within `BACK_FACTOR` of the
#: baseline's. A history is examined in steps of `STEP_NS`, and must have no error at all.
CALM_NS: Final = NS_PER_S // 2
STEP_NS: Final = NS_PER_S // 4
BACK_FACTOR: Final = 2
#: A return to normal that comes later than this after an outage is not attributed to it.
LOOK_FOR_S: Final = 60
#: Fewer successes have no rate or p99 worth comparing with.
MIN_BASELINE: Final = 20
#: Slower than this is delayed: many times a healthy answer, shorter than an election.
DELAYED_US: Final = 100_000
#: Requests this close to an outage are examined too: a gap begins with a success before it and ends with one after it.
AROUND_S: Final = 5


def normal_again_ns(line: Timeline | UserHistory, begin_ns: int, end_ns: int) -> int | None:
    """Return when errors and response times were back at the baseline, from `end_ns` on; None if that was not seen."""
    baseline = line.baseline(begin_ns)
    if line.ended(*baseline).ok < MIN_BASELINE:
        return None
    limit_us = BACK_FACTOR * line.p99_us(*baseline)
    if isinstance(line, UserHistory):
        step_ns, usual, from_ns, stop_ns = STEP_NS, 0.0, end_ns, int(line.ends[-1]) + 1
    else:
        step_ns, (_, usual) = NS_PER_S, _usual(line, begin_ns)
        from_ns, stop_ns = (max(end_ns, begin_ns) // NS_PER_S + 1) * NS_PER_S, int(line.end_s) * NS_PER_S
    needed, in_a_row = math.ceil(CALM_NS / step_ns), 0
    for at_ns in range(from_ns, min(from_ns + LOOK_FOR_S * NS_PER_S, stop_ns), step_ns):
        counts = line.ended(at_ns, at_ns + step_ns)
        is_calm = counts.ok > 0 and counts.share <= usual and line.p99_us(at_ns, at_ns + step_ns) <= limit_us
        in_a_row = in_a_row + 1 if is_calm else 0
        if in_a_row == needed:
            return at_ns - (needed - 1) * step_ns
    return None


def missed_requests(line: Timeline | UserHistory, begin_ns: int, until_ns: int) -> int | None:
    """Return how many more requests would have succeeded until `until_ns` at the baseline's rate; None without one."""
    first_ns, from_ns = line.baseline(begin_ns)
    before = line.ended(first_ns, from_ns).ok
    if before < MIN_BASELINE or (isinstance(line, Timeline) and until_ns <= from_ns):
        return None
    expected = before * (until_ns - from_ns) / max(from_ns - first_ns, 1)
    return max(round(expected) - line.ended(from_ns, until_ns).ok, 0)


def figures(line: Timeline, begin_ns: int, end_ns: int, next_ns: int | None = None) -> dict[str, Any]:
    """Return the times and counts of one outage by column, or {} if no request was made around it."""
    first, last = begin_ns // NS_PER_S, max(end_ns, begin_ns) // NS_PER_S
    if not any(at_s in line.seconds for at_s in range(first - AROUND_S, last + AROUND_S + 1)):
        return {}
    stop, back_ns = _counted_until(line, begin_ns, end_ns, next_ns)
    last, load_stop = min(last, stop - 1), int(line.end_s)
    # A request that ended later still counts as delayed if it was in flight during the outage.
    late = ((at_s, max(DELAYED_US, _since_us(end_ns, at_s))) for at_s in range(stop, stop + AROUND_S))
    least, most = _slow_successes(line, [*((at_s, DELAYED_US) for at_s in range(first, stop)), *late])
    is_steady, _ = _usual(line, begin_ns)
    longest = in_a_row = 0
    for at_s in range(first, min(stop, load_stop)) if is_steady else ():
        in_a_row = 0 if line.at(at_s).ok else in_a_row + 1
        longest = max(longest, in_a_row)
    detection_ns = _first_bad_second_ns(line, first, last)
    _, failed, unknown, _ = line.outcomes(first, stop)
    return {
        "worst_client_gap_s": max(float(longest), _longest_wait_s(line, first, stop)) or None,
        "failed": failed,
        "unknown": unknown,
        "delayed": least if least == most else None,
        "detection_s": None if detection_ns and next_ns and detection_ns > next_ns else since_s(begin_ns, detection_ns),
        "back_to_baseline_s": since_s(begin_ns, back_ns),
        "lost_operations": missed_requests(line, begin_ns, min(stop if back_ns else last + 1, load_stop) * NS_PER_S),
    }


def _longest_wait_s(line: Timeline, first: int, stop: int) -> float:
    """Return the longest time of a request that ended in these seconds. One that is always slow does not count."""
    latency, longest_us = line.latency, 0
    for name in line.request_names:
        took_us = latency.histogram(name, SERVICE, first, stop).max_us
        if took_us > max(longest_us, DELAYED_US) and name not in latency.evidence.intervals:
            before = latency.histogram(name, SERVICE, first - LOOK_FOR_S, first)
            if before.total and took_us > BACK_FACTOR * before.percentile_us(50):
                longest_us = took_us
    return round(longest_us / US_PER_S, 4)


def exact_figures(history: UserHistory, begin_ns: int, end_ns: int, last_ns: int, charged: Bools) -> dict[str, Any]:
    """As `figures`, for a load until `last_ns`. `charged` marks the rows that outages have counted, and is updated."""
    found = count_operations(history.rows, begin_ns, end_ns, charged)
    back_ns = normal_again_ns(history, begin_ns, end_ns)
    return found and found | {
        "detection_s": since_s(begin_ns, first_error_or_gap_ns(history, begin_ns, end_ns)),
        "back_to_baseline_s": since_s(begin_ns, back_ns),
        "lost_operations": missed_requests(history, begin_ns, min(back_ns or end_ns, last_ns)),
    }


def count_operations(rows: Rows, begin_ns: int, end_ns: int, charged: Bools) -> dict[str, Any]:
    """Return the outcomes of the operations in flight during an outage, and the longest gaps; {} if none were near."""
    call, end, ok, unknown = (rows[column] for column in ("call", "end", "ok", "unknown"))
    near = (call >= begin_ns - AROUND_S * NS_PER_S) & (call <= end_ns + AROUND_S * NS_PER_S)
    in_flight = (call <= end_ns) & np.where(end == NEVER, near, end >= begin_ns)
    if not near.any() and not in_flight.any():
        return {}
    in_flight &= ~charged
    charged |= in_flight
    successes = rows[near & ok & (end != NEVER)]
    return {
        "worst_client_gap_s": _longest_gap_s(successes, "client", begin_ns, end_ns),
        "worst_key_gap_s": _longest_gap_s(successes, "key", begin_ns, end_ns),
        "failed": int(np.count_nonzero(in_flight & ~ok & ~unknown)),
        "unknown": int(np.count_nonzero(in_flight & unknown)),
        "delayed": int(np.count_nonzero(in_flight & ok & (end - call > DELAYED_US * 1000))),
    }


def _counted_until(line: Timeline, begin_ns: int, end_ns: int, next_ns: int | None) -> tuple[int, int | None]:
    """Return the second before which requests count, and when all was normal again: those in flight end late."""
    back_ns = normal_again_ns(line, begin_ns, end_ns)
    stop = back_ns // NS_PER_S if back_ns is not None else max(end_ns, begin_ns) // NS_PER_S + 1 + AROUND_S
    return (next_ns // NS_PER_S, None) if next_ns is not None and stop > next_ns // NS_PER_S else (stop, back_ns)


def delayed_at_least(line: Timeline, begin_ns: int, end_ns: int, next_ns: int | None = None) -> int:
    """Count the successes that were certainly delayed, until the backlog was gone or the next disturbance came."""
    stop, _ = _counted_until(line, begin_ns, end_ns, next_ns)
    return _slow_successes(line, ((at_s, DELAYED_US) for at_s in range(begin_ns // NS_PER_S, stop)))[0]


def percentiles(
    line: Timeline,
    begin_ns: int,
    over_ns: int,
    previous_ns: int | None = None,
    next_ns: int | None = None,
    *,
    period: Period | None = None,
) -> dict[str, int | None]:
    """Return `p50_before_us`, `p99_before_us`, and the same for during and after; None where too few requests ended.

    During is the fault's `period`, by default until `over_ns`. After are the requests sent later. No phase
    includes a second of the previous disturbance, which was over at `previous_ns`, or of the next one.
    """
    period = period or Period(begin_ns, begin_ns, over_ns)
    over_ns = max(over_ns, period.end_ns)
    begin_s, end_s = begin_ns // NS_PER_S, over_ns // NS_PER_S + 1
    first, stop = begin_s - BASELINE_S, end_s + BASELINE_S
    if previous_ns is not None:
        first = min(max(first, previous_ns // NS_PER_S + 1), begin_s)
    if next_ns is not None:
        end_s, stop = min(end_s, next_ns // NS_PER_S), min(stop, next_ns // NS_PER_S)
    later = [_up_to(line.histogram(at_s, at_s + 1), _since_us(over_ns, at_s)) for at_s in range(end_s, stop)]
    phases: dict[str, Histogram | TimesDuring] = {
        "before": line.histogram(first, begin_s),
        "during": times_during(line.histogram, [period], begin_s, stop),
        "after": merge(later),
    }
    found: dict[str, int | None] = {}
    for phase, times in phases.items():
        p50_us, p99_us = times.percentiles_us((50, 99))
        found[f"p50_{phase}_us"] = round(p50_us) if times.total else None
        found[f"p99_{phase}_us"] = round(p99_us) if supports(times.total, 99) else None
    return found


def writes_resumed_ns(history: UserHistory, begin_ns: int, end_ns: int) -> int | None:
    """Return the end of the longest gap between acknowledged writes that began in this period; None if none ended."""
    writes = history.acknowledged_writes
    begin, end = np.searchsorted(writes, (begin_ns, end_ns))
    if end == len(writes):
        return None
    times = writes[begin : end + 1]
    return int(times[np.diff(times, prepend=begin_ns).argmax()])


def since_s(begin_ns: int, at_ns: int | None) -> float | None:
    """Return the seconds until a moment, if there was one, with the precision of outages.csv."""
    return None if at_ns is None else round((at_ns - begin_ns) / NS_PER_S, 4)


def _first_bad_second_ns(line: Timeline, first: int, last: int) -> int | None:
    """Return the end of the first second with unusual errors or an unusual silence."""
    baseline = line.baseline(first * NS_PER_S)
    is_steady, usual = _usual(line, first * NS_PER_S)
    # An error in the first second may precede the disturbance, unless there were none until then.
    was_clean = baseline[1] > baseline[0] and not usual
    for at_s in range(first, min(last + 2, int(line.end_s))):
        has_errors = line.at(at_s).share > usual and (was_clean or at_s > first)
        is_silent = at_s <= last and not line.at(at_s).ok
        if has_errors or (is_silent and (is_steady or _was_waiting(line, at_s, first))):
            return (at_s + 1) * NS_PER_S
    return None


def first_error_or_gap_ns(history: UserHistory, begin_ns: int, end_ns: int) -> int | None:
    """Return when the clients could first tell that something was wrong, by an error or by silence."""
    rows = history.between(begin_ns, end_ns + GAP_NS)
    found = rows["end"][~rows["ok"]][:1].tolist()
    first = int(np.searchsorted(history.ends, begin_ns))
    times = history.ends[max(first - 1, 0) : first + len(rows) + 1]
    gaps = times[:-1][np.diff(times) > GAP_NS]
    found += (gaps[(gaps > begin_ns - GAP_NS) & (gaps <= end_ns)][:1] + GAP_NS).tolist()
    return min(found, default=None)


def _longest_gap_s(successes: Rows, by: str, begin_ns: int, end_ns: int) -> float | None:
    """Return the longest time between two successes of one client, or on one key, that touches the outage."""
    rows = successes[np.lexsort((successes["end"], successes[by]))]
    earlier, later = rows[:-1], rows[1:]
    touches = (earlier[by] == later[by]) & (later["end"] >= begin_ns) & (earlier["end"] <= end_ns)
    longest_ns = int((later["end"] - earlier["end"])[touches].max(initial=0))
    return since_s(0, longest_ns or None)


def _usual(line: Timeline, at_ns: int) -> tuple[bool, float]:
    """Return whether a second without a success is a sign of trouble, and the share of errors that is none."""
    seconds = [line.at(second_ns // NS_PER_S) for second_ns in range(*line.baseline(at_ns), NS_PER_S)]
    is_steady = sum(second.ok for second in seconds) >= MIN_BASELINE and all(second.ok for second in seconds)
    return is_steady, BACK_FACTOR * max((second.share for second in seconds), default=0.0)


def _was_waiting(line: Timeline, at_s: int, first: int) -> bool:
    """Whether a request far slower than those before second `first` was in flight throughout second `at_s`."""
    ended = next((later for later in range(at_s + 1, int(line.end_s) + 1) if later in line.seconds), None)
    before = line.histogram(first - BASELINE_S, first)
    if ended is None or not before.total:
        return False
    least_us = max(_since_us((at_s + 1) * NS_PER_S, ended), BACK_FACTOR * before.max_us)
    return line.histogram(ended, ended + 1).max_us > least_us


def _slow_successes(line: Timeline, limits_us: Iterable[tuple[int, int]]) -> tuple[int, int]:
    """Return the least and most successes that exceeded the limit of their second. Histograms include failures."""
    least = most = 0
    for at_s, limit_us in limits_us:
        times = line.histogram(at_s, at_s + 1)
        if slow := times.total - _up_to(times, limit_us).total:
            ok, failed, unknown, _ = line.outcomes(at_s, at_s + 1)
            least += max(slow - failed - unknown, 0)
            most += min(slow, ok)
    return least, most


def _since_us(moment_ns: int, at_s: int) -> int:
    """Return the time from a moment to the end of a second. A longer request that ended in it began before then."""
    return ((at_s + 1) * NS_PER_S - moment_ns) // 1000


def _up_to(times: Histogram, limit_us: int) -> Histogram:
    kept = highest_equivalent_us(times.indices) <= limit_us
    return Histogram(times.indices[kept], times.counts[kept], times.min_us, min(limit_us, times.max_us))
