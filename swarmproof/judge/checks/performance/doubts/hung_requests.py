"""A limit on `fail_ratio` that is met only because requests with an unknown outcome have not failed.

They hung until their users stopped, or they are indeterminate: their clients gave up, and they may have been applied.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.core.lookups import lookup
from swarmproof.core.message import SEE_EXAMPLES, SERVER_LOG, Message
from swarmproof.core.units import US_PER_S
from swarmproof.judge.checks.delivery.undelivered import hung_after_us
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.limit_language.limits import Limit
from swarmproof.judge.limit_language.selector_syntax import EACH
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.evidence import BLOCKED_AFTER_S
from swarmproof.records.measurements.histogram import Histogram, lowest_equivalent_us, merge
from swarmproof.records.measurements.latency import OK, RESPONSE, UNKNOWN, LatencyStore
from swarmproof.records.measurements.latency_pages import histogram_of
from swarmproof.records.measurements.metric_store import HUNG_FACTOR
from swarmproof.records.measurements.request_names import covers
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.stream_waits import ANSWERED, STOPPED
from swarmproof.records.run.observations import split_tolerance, tolerate_options
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.service.routes import route_of
lazy from swarmproof.judge.outages.detection import RELAPSE_S

#: It declares that all requests, or those of one name, may wait until the end.
_TOLERANCE: Final = "unrecovered"
#: The advice has an option for at most so many names.
_NAMES_ADVISED: Final = 3


class _Hung(NamedTuple):
    """Requests of one name that had waited about equally long when their users were stopped."""

    name: str
    requests: int
    waited_s: float
    stopped_s: float
    #: The head of a stream has been counted as a success. Any other request has an unknown outcome.
    is_stream: bool = False


def why_hung_requests_may_miss(samples: Samples, info: RunInfo) -> Message | None:
    """Return why a `fail_ratio` of requests is unknown; None if it holds even if all that hung had failed."""
    begun = _hung_in(samples, info) if _limits_failed_requests(samples) else []
    if not (begun and _could_miss(samples, begun, {})):
        return None
    names = sorted({hung.name for _, hung in begun})
    count, longest_s = sum(hung.requests for _, hung in begun), max(hung.waited_s for _, hung in begun)
    option = tolerate_options(_TOLERANCE, names) if len(names) <= _NAMES_ADVISED else f"--tolerate {_TOLERANCE}"
    return Message(
        f"it leaves out {plural(count, 'request')} that hung for up to {longest_s:.1f} s ({name_some(names, 2)})",
        f"look up those requests in {SERVER_LOG}; if they may wait so long, add {option}",
    )


def why_indeterminate_requests_may_miss(samples: Samples, info: RunInfo, others: Sequence[Limit]) -> Message | None:
    """The same with the indeterminate requests too, unless one of the `others` limits those."""
    if not _limits_failed_requests(samples) or any(_limits_unknown_of(other, samples) for other in others):
        return None
    ended = indeterminate_in(samples)
    if not ((count := samples.total_of(ended)) and _could_miss(samples, _hung_in(samples, info), ended)):
        return None
    return Message(
        f"it leaves out {plural(count, 'request')} with an unknown outcome, as after a timeout",
        f"{SEE_EXAMPLES}; if some are acceptable, add a threshold on unknown_ratio",
    )


def indeterminate_in(samples: Samples) -> Counter[int]:
    """Count, by second, the requests that ended with an unknown outcome. Unanswered ones have not ended."""
    store, found = samples.store, Counter[int]()
    for name in [samples.request] if samples.request else store.request_rows():
        if store.outcomes(name)[UNKNOWN]:
            found.update({at_s: outcomes[UNKNOWN] for at_s, _, outcomes in store.counts_by_second(name)})
            for at_s, waits in _unanswered_by_second(store, name):
                found[at_s] -= waits.total
    return +found


def _limits_failed_requests(samples: Samples) -> bool:
    return samples.limit.statistic.counts_failures and samples.limit.is_upper and not (samples.info or samples.task)


def _limits_unknown_of(other: Limit, samples: Samples) -> bool:
    selection = samples.selection
    own = (None, EACH, samples.limit.operation, samples.request, selection and str(selection.selector))
    is_in_period = other.phase in (None, samples.limit.phase)
    return other.is_upper and other.statistic.outcome == UNKNOWN and other.operation in own and is_in_period


def _hung_in(samples: Samples, info: RunInfo) -> list[tuple[int, _Hung]]:
    """Return those that waited in the limit's period, each with its first second there."""
    store = samples.store
    found = (hung for name in _names_in(samples, info) for hung in (*_unanswered(store, name), *_stalled(store, name)))
    return [(second, hung) for hung in found if (second := _first_second(hung, samples)) is not None]


def _names_in(samples: Samples, info: RunInfo) -> Iterator[str]:
    """Yield the limit's names that are expected to end. A wait for a push is no request."""
    subjects = [subject for kind, subject in map(split_tolerance, info.tolerate) if kind == _TOLERANCE]
    for name in [samples.request] if samples.request else samples.store.operations():
        is_tolerated = any(subject is None or covers(subject, name) for subject in subjects)
        if not is_tolerated and samples.store.evidence.role_of(name) is not Role.PUSH:
            yield name


def _unanswered(store: LatencyStore, name: str) -> Iterator[_Hung]:
    """Yield the requests that waited far beyond the usual time for a reply, or for the end of its body."""
    if name not in store.rows.unanswered:
        return
    least_us, end_s = _hung_after_us(store, name), store.span().end_s
    for at_s, every in _unanswered_by_second(store, name):
        waits = every.above(least_us)
        for waited_us, count in zip(lowest_equivalent_us(waits.indices), waits.counts, strict=True):
            yield _Hung(name, int(count), int(waited_us) / US_PER_S, store.stopped_s(at_s, end_s))


def _unanswered_by_second(store: LatencyStore, name: str) -> Iterator[tuple[int, Histogram]]:
    for sums in (names[name] for names in store.rows.by_sender.values() if name in names):
        yield from ((at_s, histogram_of([row], RESPONSE)) for at_s, row in sums.unanswered)


def _hung_after_us(store: LatencyStore, name: str) -> float:
    """A name with an id has the times of its route. A long poll cannot be told from a hang until one has returned."""
    totals = store.rows.totals
    alike = [name] if totals[name].outcomes[OK] else _answered_by_route(store).get(route_of(name))
    if not alike:
        return RELAPSE_S * US_PER_S
    return hung_after_us(merge([totals[one].histogram(RESPONSE) for one in alike]))


@lookup
def _answered_by_route(store: LatencyStore) -> dict[str, list[str]]:
    found = defaultdict(list)
    for name, total in store.rows.totals.items():
        if total.outcomes[OK]:
            found[route_of(name)].append(name)
    return found


def _stalled(store: LatencyStore, name: str) -> Iterator[_Hung]:
    """Yield the streams that fell silent, if others of their name have ended. A subscription may be quiet."""
    waits = store.evidence.streams.by_name.get(name)
    if not (waits and (totals := store.whole_run.metrics.get(f"stream {name}")) and totals.values().complete.count):
        return
    usual_s = max((one.longest_s for key, one in waits.items() if key.outcome == ANSWERED), default=0.0)
    for key, one in waits.items():
        if key.outcome == STOPPED and one.longest_s > max(HUNG_FACTOR * usual_s, BLOCKED_AFTER_S):
            count = math.ceil(round(one.total_s / one.longest_s, 6))  # only their sum is recorded
            yield _Hung(name, count, one.longest_s, key.second + one.end_s, is_stream=True)


def _first_second(hung: _Hung, samples: Samples) -> int | None:
    """Return the first second of the limit's period in which they were waiting."""
    begin_s = math.floor(hung.stopped_s - hung.waited_s)
    met = (max(begin_s, first) for first, stop in samples.stretches if begin_s < stop and first < hung.stopped_s)
    return min(met, default=None)


def _could_miss(samples: Samples, begun: Sequence[tuple[int, _Hung]], ended: Mapping[int, int]) -> bool:
    requests, streams = Counter(ended), Counter[int]()
    for second, hung in begun:
        (streams if hung.is_stream else requests)[second] += hung.requests
    for window in samples.windows():
        unanswered, stalled = window.total_of(requests), window.total_of(streams)
        if unanswered or stalled:
            counted = min(unanswered, window.outcomes[2])  # the others were stopped after this window
            worst = window.fail_ratio(unanswered - counted, among_successes=counted + stalled)
            if not samples.limit.holds(1.0 if worst is None else worst):
                return True
    return False
