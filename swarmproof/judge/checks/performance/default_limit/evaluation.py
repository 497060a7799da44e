"""The default limit: under 1% of the `uncovered` requests may fail, and of each route among them.

The time after the last recovery is tested like a route, so that a long calm before the fault does not dilute it.
One failure never misses the limit, and such a part only misses it if chance does not explain its excess.
"""

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.core.lookups import lookup
from swarmproof.core.message import LOWER_LOAD, Message, see_failures
from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance.default_limit.advice import accepting_options, names_of, routes_of
from swarmproof.judge.checks.performance.default_limit.uncovered import Uncovered, uncovered_requests
from swarmproof.judge.checks.performance.doubts import Caller, Cause, OfSamples, Outcome, decide
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.limit_language.limits import DEFAULT_LIMIT, Limit, Result, Stretch, parse, sides_of, stored_limits
from swarmproof.judge.limit_language.phases import all_seconds
from swarmproof.judge.outages.reconnects import is_overloaded
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.measurements.latency import CANCELLED, FAILED, LatencyStore
from swarmproof.records.measurements.sender_pages import Source
from swarmproof.records.run.observations import split_tolerance
from swarmproof.records.service.routes import route_of

_LIMIT: Final = parse(*sides_of(DEFAULT_LIMIT))
#: Routes that all fail at just the limit's rate are blamed in at most this share of the runs.
_CHANCE: Final = 0.001
#: Redirects, calls that raised or were refused, and undelivered load have findings and tolerances of their own.
_DOUBTS: Final = Cause.WAITS | Cause.GENERATOR
#: The result names so many routes.
_NAMED: Final = 3


class _Counts(NamedTuple):
    failed: int
    requests: int

    @property
    def share(self) -> float:
        return min(self.failed / self.requests, 1.0) if self.requests else 0.0

    def is_too_many(self, rivals: int) -> bool:
        """`rivals` is the number of parts that were tested, or 0 for all requests together."""
        if self.failed < 2 or _LIMIT.holds(self.share):
            return False
        return not rivals or chance_of_at_least(min(self.failed, self.requests), self.requests) * rivals < _CHANCE


def chance_of_at_least(failed: int, requests: int) -> float:
    """Return the binomial tail at the limit's rate. `failed` is not below the mean, so its terms fall."""
    rate = _LIMIT.value
    ways = math.lgamma(requests + 1) - math.lgamma(failed + 1) - math.lgamma(requests - failed + 1)
    term = total = math.exp(ways + failed * math.log(rate) + (requests - failed) * math.log1p(-rate))
    for count in range(failed, requests):
        term *= (requests - count) / (count + 1) * rate / (1 - rate)
        if total == total + term:
            break
        total += term
    return total


@dataclass(frozen=True)
class _Part(Samples):
    """Requests that count in the same seconds. Their figure is that of their whole route, or of all requests."""

    counts: _Counts = field(kw_only=True)
    rivals: int = field(kw_only=True)

    def fail_ratio(self, further: int = 0, *, among_successes: int = 0) -> float:
        """Return 0 for failures that are too few to miss the limit, whatever their share."""
        counts = _Counts(self.counts.failed + further + among_successes, self.counts.requests + further)
        return counts.share if counts.is_too_many(self.rivals) else 0.0


class _Judged(NamedTuple):
    #: A request name or route; "" for all requests.
    subject: str
    counts: _Counts
    outcome: Outcome
    why: Message | None
    is_after_recovery: bool = False


def evaluate_default(case: Case, declared: Iterable[Limit]) -> Result | None:
    """Return None if no request is left for it. `declared` are the user's limits on `fail_ratio`."""
    if case.latency is None:
        return None
    store, sources = case.latency.measured(), uncovered_requests(case, case.latency, filter(_replaces_it, declared))
    overall = _judged(case, store, "", sources, 0)
    if overall.counts.is_too_many(0) and _holds_for_whole_run(store, sources):  # so they are tested as one part of it
        overall = _judged(case, store, "", sources, 1)
    if not (overall.counts.requests or overall.why):
        return None
    troubled = {name for _, name in sources if _had_trouble(store, name)}
    judged = [overall, *(_judged_parts(case, store, sources, troubled) if troubled else ())]
    if any(one.outcome is Outcome.MISSED for one in judged):
        return _missed(case, store, judged, sorted(troubled))
    if why := next((one.why for one in judged if one.why), None):
        return Result(overall.counts.share, None, why.with_prefix(f"the default limit {_LIMIT} is unknown: "))
    allowance = "" if _LIMIT.holds(overall.counts.share) else ", which so few failures do not miss"
    text = f"{_describe(overall, store)}, and the default limit is {_LIMIT}{allowance}"
    return Result(overall.counts.share, True, Message(f"{text}; a threshold on fail_ratio replaces it"))


def _holds_for_whole_run(store: LatencyStore, sources: Mapping[Source, Uncovered]) -> bool:
    """Whether the limit holds with the requests around the faults."""
    (samples,) = _samples_of(store, dict.fromkeys(sources, Uncovered((all_seconds(store),), {})))
    return _LIMIT.holds(_counts_of(samples).share)


def _replaces_it(limit: Limit) -> bool:
    """A lower limit accounts for no failures, unless it demands more of them than the default allows."""
    return limit.is_upper or not _LIMIT.holds(limit.value)


def _judged_parts(
    case: Case, store: LatencyStore, sources: Mapping[Source, Uncovered], troubled: Collection[str]
) -> Iterator[_Judged]:
    """Judge the routes of the `troubled` names, and the time after the recovery."""
    routes = _by_route(sources)
    later = {source: part for source, uncovered in sources.items() if (part := uncovered.after_recovery())}
    rivals = len(routes) + bool(later)
    for route, own in routes.items():
        if any(name in troubled for _, name in own):
            yield _judged(case, store, route, own, rivals)
    if later:
        yield _judged(case, store, "", later, rivals)._replace(is_after_recovery=True)


def _by_route(sources: Mapping[Source, Uncovered]) -> dict[str, dict[Source, Uncovered]]:
    """Names with ids are tested together, and alone: `/v2/notes` may be the only broken one of `/#/notes`."""
    found: dict[str, dict[Source, Uncovered]] = defaultdict(dict)
    for source, uncovered in sources.items():
        for subject in {source[1], route_of(source[1])}:
            found[subject][source] = uncovered
    names = {subject: {name for _, name in own} for subject, own in found.items()}
    return {subject: own for subject, own in found.items() if subject in names[subject] or len(names[subject]) > 1}


def _had_trouble(store: LatencyStore, name: str) -> bool:
    return (
        any(store.outcomes(name)[FAILED:CANCELLED])
        or name in store.rows.unanswered
        or name in store.evidence.streams.by_name
    )


def _judged(case: Case, store: LatencyStore, subject: str, sources: Mapping[Source, Uncovered], rivals: int) -> _Judged:
    parts = list(_samples_of(store, sources))
    own = list(map(_counts_of, parts))
    counts = _total(own, sources)
    is_missed = counts.is_too_many(rivals)
    views = (part.viewed_as(_Part, counts=counts, rivals=rivals) for part in parts)
    asked = (view for view, one in zip(views, own, strict=True) if one.failed or not is_missed)
    readings = (replace(OfSamples.of(view, view.fail_ratio(), case), others=_other_limits(case)) for view in asked)
    doubts = [decide(reading, Caller.FINAL, _DOUBTS).why for reading in readings]
    # One part in doubt can spoil a pass, and one without doubt upholds a miss.
    why = None if is_missed and not all(doubts) else next(filter(None, doubts), None)
    return _Judged(subject, counts, Outcome.UNKNOWN if why else Outcome.MISSED if is_missed else Outcome.MET, why)


@lookup
def _other_limits(case: Case) -> list[Limit]:
    """Return the user's limits, which may accept indeterminate requests. Their tolerance accepts any share."""
    declared = [limit for limit in stored_limits(case.info.all_thresholds) if isinstance(limit, Limit)]
    is_tolerated = any(split_tolerance(text)[0] == "indeterminate" for text in case.info.tolerate)
    return [*declared, parse("unknown_ratio", "<= 100%")] if is_tolerated else declared


def _samples_of(store: LatencyStore, sources: Mapping[Source, Uncovered]) -> Iterator[Samples]:
    alike: dict[tuple[Stretch, ...], list[Source]] = defaultdict(list)
    for source, uncovered in sources.items():
        alike[uncovered.stretches].append(source)
    for stretches, chosen in alike.items():
        view = store.restricted_to(chosen)
        yield Samples(view, _LIMIT, stretches, store.span(), None, None, {}, {}, view.failed_pushes())


def _counts_of(samples: Samples) -> _Counts:
    pushes = samples.total_of(samples.failed_pushes)
    return _Counts(samples.outcomes[FAILED] + pushes, sum(samples.outcomes) + pushes - samples.untimed)


def _total(own: Sequence[_Counts], sources: Mapping[Source, Uncovered]) -> _Counts:
    failed = sum(one.failed for one in own) - sum(one.limited_failures for one in sources.values())
    return _Counts(max(failed, 0), sum(one.requests for one in own))


def _describe(judged: _Judged, store: LatencyStore) -> str:
    (failed, requests), of = judged.counts, f" of {judged.subject}" if judged.subject else ""
    text = f"{grouped(failed)} of {plural(requests, 'request')}{of} failed"
    text += f" ({_LIMIT.in_unit(judged.counts.share)})" if failed else ""
    if judged.is_after_recovery:
        return f"{text} after the recovery deadline"
    rows: Sequence[str | None] = names_of(judged.subject, store) if judged.subject else [None]
    has_others = sum(store.outcomes(name)[FAILED] for name in rows) > failed
    return text + ", apart from what a fault, limit or tolerance accounts for" * has_others


def _missed(case: Case, store: LatencyStore, judged: Sequence[_Judged], troubled: Sequence[str]) -> Result:
    """The first part that missed the limit decides the sentence. `troubled` has the names that may have failed."""
    missed = [one for one in judged if one.outcome is Outcome.MISSED]
    subjects = {one.subject for one in missed}
    widest = [one for one in missed if one.subject and route_of(one.subject) not in subjects - {one.subject}]
    routes = sorted(widest, key=lambda one: -one.counts.failed)
    first, named = routes[0] if missed[0].subject else missed[0], [one.subject for one in routes]
    text = f"{_describe(first, store)}, and the default limit is {_LIMIT}"
    if first.subject:
        text += " for each route" + (f"; {name_some(named[1:], _NAMED)} missed it too" if named[1:] else "")
    failing = [name for name in troubled if store.outcomes(name)[FAILED]]
    options = accepting_options(store, [*named, *_further_routes(store, judged, routes)])
    look = see_failures(first.counts.share, has_faults=bool(case.faults))
    step = f"{LOWER_LOAD if is_overloaded(store, failing) else look}; if these failures are expected, add {options}"
    return Result(first.counts.share, False, Message(text, step, details=text), requests=tuple(named))


def _further_routes(store: LatencyStore, judged: Sequence[_Judged], missed: Sequence[_Judged]) -> list[str]:
    """Return the other routes with failures, unless the limit holds without the routes that `missed` it."""
    named, rest = {one.subject for one in missed}, judged[0].counts
    for one in missed:
        rest = _Counts(rest.failed - one.counts.failed, rest.requests - one.counts.requests)
    if not (rest.is_too_many(0) or any(one.is_after_recovery and one.outcome is Outcome.MISSED for one in judged)):
        return []
    failing = sorted((one for one in judged if one.counts.failed), key=lambda one: -one.counts.failed)
    names = (one.subject for one in failing if one.subject in store.rows.totals)
    return routes_of([name for name in names if named.isdisjoint((name, route_of(name)))])
