"""Finds steps: a name became slow at once, under a constant load. A lasting one was still slow when the load ended.

No fault or outage gives the moment of such an event, so the medians of the seconds suggest one. The rule then treats
that moment like an unplanned outage, and decides whether the name was slow.
"""

import math
import statistics
from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import accumulate
from typing import Final, NamedTuple

from swarmproof.core.units import US_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.judge.outages.deadline import RECOVERY_BOUND_S
from swarmproof.judge.outages.detection import RELAPSE_S, Impact
from swarmproof.judge.outages.recovery import Slowdown, SlowdownDoubt
from swarmproof.judge.outages.request_timeline import BASELINE_S
from swarmproof.judge.outages.slowdowns.normal import Baseline, median_s
from swarmproof.judge.outages.slowdowns.norms import slow_above_s
from swarmproof.judge.outages.slowdowns.unplanned import aftermaths_in
from swarmproof.judge.outages.subjects import Requests
from swarmproof.records.measurements.histogram import merge

#: With any other doubt, the load, the machine, a steady rise or chance may explain the times.
_OF_A_STEP: Final = ("", SlowdownDoubt.EARLY_END)


class Step(NamedTuple):
    #: The second of the monotonic clock in which the first slow replies came. The times of `slow` count from it.
    at_s: int
    slow: Slowdown


def suggested_moments(requests: Requests, *, is_lasting: bool) -> dict[int, list[str]]:
    """Return by second the subjects and pools whose times may have a lasting step there, or else one that ended."""
    found, rises_in = defaultdict(list), _sharpest_rise if is_lasting else _passing_rises
    for subject, names in interruptible([*requests.subjects.items(), *requests.pools().items()]):
        for at_s in rises_in(requests, names):
            found[at_s].append(subject)
    return dict(sorted(found.items()))


def steps_in(window: Impact, suggested: Sequence[str], faults: Sequence[Impact], requests: Requests) -> Iterator[Step]:
    """Yield the steps at the moment with which `window` begins, except those that the `faults` answer for."""
    at_s = round(window.begin_s)
    if any(_may_explain(fault, window, requests.end_s) for fault in faults) or _has_load_risen(requests, at_s):
        return
    has_pool = not set(suggested) <= requests.subjects.keys()
    aftermaths_in([window], [], requests, None if has_pool else suggested)
    judged = {name for fault in faults for name in fault.still_slow if not fault.slowdowns[name].is_in_time}
    for name, slow in window.slowdowns.items():
        is_long, is_sudden = slow.at_least_s >= RELAPSE_S, slow.began_after_s < RELAPSE_S
        if is_long and is_sudden and slow.doubt in _OF_A_STEP and name not in judged:
            yield Step(at_s, slow)


def _may_explain(fault: Impact, window: Impact, end_s: float) -> bool:
    """Whether the step came before the fault's deadline, or shortly before a fault that stayed to the end."""
    if fault.healed_s >= end_s:
        return fault.begin_s < window.deadline_s
    return fault.first <= window.begin_s <= fault.deadline_s


def _has_load_risen(requests: Requests, at_s: int) -> bool:
    """Whether a ramp or a class began just before. A queue needs a while to fill, and a few users can do heavy work."""
    baseline = Baseline(requests, at_s)
    earlier = max(baseline.first, at_s - int(RECOVERY_BOUND_S))
    classes = requests.latency.evidence.load.classes.values()
    has_new_class = any(account.running[at_s + 1] and not account.running[earlier] for account in classes)
    return has_new_class or baseline.has_load_fallen(at_s, earlier)


def _sharpest_rise(requests: Requests, names: Sequence[str]) -> list[int]:
    """Return the second, if any, from which the medians are slow by those just before, as the last ones still are."""
    if len(seconds := _measured_seconds(requests, names)) < 2 * BASELINE_S:
        return []
    if (final_s := _median_in(requests, names, seconds[-BASELINE_S], None)) <= slow_above_s(0, requests.info):
        return []
    seconds, medians_s = _medians(requests, names, seconds)
    places = [place for place, bound_s in _rises(medians_s, requests) if final_s > bound_s]
    return [seconds[_best_division(medians_s, places)]] if places else []


def _passing_rises(requests: Requests, names: Sequence[str]) -> list[int]:
    """Return the seconds from which the medians are slow by those just before, until they fall again."""
    if all(requests.latency.histogram(name).max_us <= slow_above_s(0, requests.info) * US_PER_S for name in names):
        return []
    seconds, medians_s = _medians(requests, names, _measured_seconds(requests, names))
    found, normal_at = [], 0
    for place, bound_s in _rises(medians_s, requests):
        if place >= normal_at:
            later = interruptible(range(place, len(seconds)))
            normal_at = next((at for at in later if _level_s(medians_s, at) <= bound_s), len(seconds))
            found += [seconds[place]] if normal_at < len(seconds) else []
    return found


def _measured_seconds(requests: Requests, names: Sequence[str]) -> list[int]:
    return sorted({at_s for name in names for at_s in requests.latency.seconds(name) if at_s >= requests.warm_s})


def _median_in(requests: Requests, names: Sequence[str], first: int, stop: int | None) -> float:
    return median_s(merge([requests.latency.waited(name, first, stop) for name in names]))


def _medians(requests: Requests, names: Sequence[str], seconds: Sequence[int]) -> tuple[list[int], list[float]]:
    """Return the seconds with a time, and their medians. One with only quick failures has none, and is not quick."""
    timed = {at_s: _median_in(requests, names, at_s, at_s + 1) for at_s in interruptible(seconds)}
    return [at_s for at_s in timed if timed[at_s]], list(filter(None, timed.values()))


def _level_s(medians_s: Sequence[float], place: int) -> float:
    return statistics.median(medians_s[place : place + BASELINE_S])


def _rises(medians_s: Sequence[float], requests: Requests) -> Iterator[tuple[int, float]]:
    """Yield each place from which the medians exceed the bound that those just before give, with that bound."""
    for place in interruptible(range(BASELINE_S - 1, len(medians_s) - BASELINE_S + 1)):
        bound_s = slow_above_s(statistics.median(medians_s[max(place - BASELINE_S, 0) : place]), requests.info)
        if min(medians_s[place], _level_s(medians_s, place)) > bound_s:
            yield place, bound_s


def _best_division(medians_s: Sequence[float], places: Sequence[int]) -> int:
    """Return the place at which two levels fit best. Logarithms keep a few very slow seconds from deciding that."""
    sums, count = [0.0, *accumulate(map(math.log, medians_s))], len(medians_s)
    return max(places, key=lambda place: (sums[-1] * place / count - sums[place]) / math.sqrt(place * (count - place)))
