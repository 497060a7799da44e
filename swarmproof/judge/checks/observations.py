"""The check `observations`: what the run's processes reported as abnormal, and failed requests."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence, Set
from typing import Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.core.message import LOWER_LOAD
from swarmproof.core.portable import system
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability import services
from swarmproof.judge.checks.availability.open_breakers import open_at_the_end
from swarmproof.judge.checks.availability.unproven_requests import unanswered
from swarmproof.judge.checks.performance.default_limit.advice import routes_of, tolerating_options
from swarmproof.judge.checks.performance.thresholds import limited_failures
from swarmproof.judge.checks.withdrawn_marks import of_withdrawn_marks
from swarmproof.judge.finding import Finding
from swarmproof.judge.holding import only_holds
from swarmproof.judge.kinds import FAILED_REQUESTS, OVERLOAD, UNUSED_TOLERANCE
from swarmproof.judge.observations.tolerance_subjects import OF_REQUESTS, OF_SERVICES, unknown_subjects
from swarmproof.judge.outages.reconnects import is_overloaded
from swarmproof.judge.verdict import VALID, Examined, grouped, plural
from swarmproof.records.measurements.latency import FAILED, LatencyStore
from swarmproof.records.measurements.roles import LISTEN, Role
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.phases import DECIDED

NAME: Final = "observations"

#: If more requests than this fail, the result says so even if faults explain them all.
_MOST: Final = 0.5
#: A fault explains failures until its recovery deadline, however short the outage was.
_OUTSIDE: Final = "outside the faults and the time allowed for recovery"


class _Failures(NamedTuple):
    """The failed requests of the names that no limit or tolerance covers, without connection attempts."""

    #: After the warm-up: all of them, those that no fault explains, and the requests of every name.
    failed: int
    outside_faults: int
    requests: int
    #: Those of the warm-up that no fault explains. No limit covers the warm-up.
    in_warm_up: int
    #: The names that have unexplained failures in either period.
    names: list[str]


def assess(case: Case) -> Assessment | None:
    """Return None if nothing was observed. The rules make the verdict worse where they have to."""
    observations = (*(one for one in case.observations if one.kind not in services.KINDS), *failed_requests(case))
    observations += (*(unanswered(case, case.latency) if case.latency else ()), *_unused_tolerances(case))
    observations += tuple(open_at_the_end(case, case.latency)) if case.latency else ()
    observations += tuple(of_withdrawn_marks(case))
    if not observations:
        return None
    examined = Examined(sum(one.count for one in observations), "observations")
    finding = Finding.of(NAME, VALID, "nothing that was observed changes the verdict")
    return Assessment(NAME, [finding], examined=examined, observations=observations)


def _unused_tolerances(case: Case) -> tuple[Observation, ...]:
    known = {
        *(case.latency.operations() if case.latency else ()),
        *(case.latency.listeners.operations() if case.latency else ()),
        *(name for target in case.info.targets for name in (target.name, *(one.name for one in target.members))),
        *(one.subject for one in case.observations),
    }
    clauses = unknown_subjects(Accounting(case).tolerances, (*OF_REQUESTS, *OF_SERVICES), known)
    return tuple(Observation(UNUSED_TOLERANCE, "", clause) for clause in clauses)


def failed_requests(case: Case) -> Iterator[Observation]:
    """Count the failed requests that no fault, `fail_ratio` threshold or tolerance for their name accounts for."""
    if (latency := case.latency) is None:
        return
    accounting = Accounting(case)
    tolerated = _tolerated_names(latency, accounting)
    limited = limited_failures(case) | tolerated
    failures = _count_failures(latency, accounting, tolerated, limited)
    step = _step_for(latency, failures.names)
    if failures.in_warm_up > 0 >= failures.outside_faults:
        text = f"{plural(failures.in_warm_up, 'request')} failed in the warm-up"
        yield Observation(FAILED_REQUESTS, "", text, next_step=step)
    yield from _of_listeners(latency.listeners, limited)
    yield from _of_breakers(latency.measured(), limited, accounting)
    yield from _of_connections(latency, limited, accounting)
    if None in limited:
        return
    if failures.outside_faults > 0:
        yield Observation(FAILED_REQUESTS, "", _describe_unexplained(failures), next_step=step)
    elif failures.failed > failures.requests * _MOST and not _ended_at_recovery(case, latency):
        text = f"{grouped(failures.failed)} of {grouped(failures.requests)} requests failed"
        text += " (all during faults, but over half of the load)"
        options = tolerating_options(latency, routes_of(sorted(failures_of(latency.measured()).keys() - limited)))
        yield Observation(FAILED_REQUESTS, "", text, next_step=f"run longer, or add {options}")


def _tolerated_names(latency: LatencyStore, accounting: Accounting) -> set[str]:
    names = {one.subject for one in accounting.tolerances if one.name in ("failures", OVERLOAD) and one.subject}
    if only_holds(latency):  # these failures are its dropped connections
        names |= {name for name in latency.rows_in(Role.PUSH) if name.partition(" ")[2] == LISTEN}
    return names


def _count_failures(
    latency: LatencyStore, accounting: Accounting, tolerated: Collection[str], limited: Set[str | None]
) -> _Failures:
    measured, attempts = latency.measured(), latency.rows_in(Role.CONNECT)
    untolerated = [name for name in latency.operations() if name not in tolerated and name not in attempts]
    names = [name for name in measured.operations() if limited.isdisjoint((name, None)) and name not in attempts]
    later = {name: _outside_faults(measured, [name], accounting) for name in untolerated}
    early = {name: _outside_faults(latency, [name], accounting) - later[name] for name in untolerated}
    return _Failures(
        failed=sum(measured.outcomes(name)[1] for name in names),
        outside_faults=_outside_faults(measured, names, accounting),
        requests=sum(measured.outcomes()[:3]),
        in_warm_up=sum(early.values()),
        names=[name for name in untolerated if early[name] > 0 or (later[name] > 0 and name in names)],
    )


def _ended_at_recovery(case: Case, latency: LatencyStore) -> bool:
    """Whether the load ended as soon as it could. The share of failures then reflects only that."""
    is_healed = all(impact.healed_s < latency.span().end_s for impact in case.impacts)
    return is_healed and case.info.ending.cause == DECIDED


def _describe_unexplained(failures: _Failures) -> str:
    if failures.failed > failures.requests * _MOST or failures.failed == failures.outside_faults:
        text = f"{grouped(failures.failed)} of {grouped(failures.requests)} requests failed"
    else:
        text = f"{grouped(failures.outside_faults)} of {grouped(failures.requests)} requests failed {_OUTSIDE}"
    return text + (f", and {grouped(failures.in_warm_up)} in the warm-up" if failures.in_warm_up > 0 else "")


def _of_connections(
    latency: LatencyStore, limited: Collection[str | None], accounting: Accounting
) -> Iterator[Observation]:
    attempts = latency.rows_in(Role.CONNECT)
    if refused := _outside_faults(latency, [name for name in attempts if name not in limited], accounting):
        text = f"{plural(refused, 'connection attempt')} failed{f' {_OUTSIDE}' if accounting.windows else ''}"
        yield Observation(FAILED_REQUESTS, "", text, next_step=LOWER_LOAD if is_overloaded(latency, attempts) else "")


def _of_listeners(listeners: LatencyStore, limited: Collection[str | None]) -> Iterator[Observation]:
    failed = {name: count for name, count in failures_of(listeners).items() if name not in limited}
    if names := list(failed):
        text = f"{plural(sum(failed.values()), 'request')} failed in test_start or test_stop ({name_some(names, 2)})"
        limit, tolerance = system.quote(f"fail_ratio{{{names[0]}}} <= 0"), system.quote(f"failures{{{names[0]}}}")
        step = f"to fail the run on that, add --threshold {limit}; if it may fail, add --tolerate {tolerance}"
        yield Observation(FAILED_REQUESTS, "", text, next_step=step)


def failures_of(store: LatencyStore) -> Counter[str]:
    """Count, by name, the requests that failed or have an unknown outcome."""
    return +Counter({name: sum(store.outcomes(name)[1:3]) for name in store.operations()})


def _of_breakers(
    latency: LatencyStore, limited: Collection[str | None], accounting: Accounting
) -> Iterator[Observation]:
    count = sum(
        calls
        for name in latency.refused.operations()
        if name not in limited and None not in limited
        for windows in [accounting.windows_for(name)]
        for at_s, calls in latency.refused.by_second(name).items()
        if not any(begin <= at_s * NS_PER_S <= end for begin, end, _ in windows)
    )
    if count:
        text = f"the circuit breaker refused {plural(count, 'call')}{f' {_OUTSIDE}' if accounting.windows else ''}"
        yield Observation(FAILED_REQUESTS, "", text, next_step="for fewer refused calls, lower --breaker-reset")


def _step_for(latency: LatencyStore, names: Sequence[str]) -> str:
    if is_overloaded(latency, names):
        return f"{LOWER_LOAD}; if the overload is intended, add --tolerate overload"
    routes = routes_of(names)
    step = f"if {name_some(routes, 2)} may fail, add {tolerating_options(latency, routes)}"
    if not latency.measured().outcomes()[FAILED]:  # no threshold covers the warm-up
        return step
    return f"to fail the run on such requests, add --threshold {system.quote('fail_ratio <= 0')}; {step}"


def _outside_faults(latency: LatencyStore, names: Sequence[str], accounting: Accounting) -> int:
    """Count the failures of these names that no fault explains."""
    failed = 0
    for name in (name for name in names if latency.outcomes(name)[1]):
        failed += latency.outcomes(name)[1]
        for begin, end, _ in accounting.windows_for(name):
            stop = None if end == float("inf") else int(end // NS_PER_S) + 1
            failed -= latency.outcomes(name, int(begin // NS_PER_S), stop)[1]
    return failed
