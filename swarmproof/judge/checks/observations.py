"""The check `observations`: what the run's processes reported as abnormal, and failed requests."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.message import LOWER_LOAD
from swarmproof.core.portable import system
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability import services
from swarmproof.judge.checks.availability.open_breakers import open_at_the_end
from swarmproof.judge.checks.availability.unproven_requests import unanswered
from swarmproof.judge.checks.performance.thresholds import limited_failures
from swarmproof.judge.finding import Finding
from swarmproof.judge.holding import only_holds
from swarmproof.judge.kinds import FAILED_REQUESTS, OVERLOAD, UNUSED_TOLERANCE
from swarmproof.judge.observations.accounting import Accounting
from swarmproof.judge.observations.tolerance_subjects import OF_REQUESTS, OF_SERVICES, unknown_subjects
from swarmproof.judge.outages.reconnects import is_overloaded
from swarmproof.judge.verdict import VALID, Examined, grouped, plural
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.roles import LISTEN, Role
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.phases import DECIDED

NAME: Final = "observations"

#: If more requests than this fail, the result says so even if faults explain them all.
_MOST: Final = 0.5
#: A fault explains failures until its recovery deadline, however short the outage was.
_OUTSIDE: Final = "outside the faults and the time allowed for recovery"


def assess(case: Case) -> Assessment | None:
    """Return None if nothing was observed. The rules make the verdict worse where they have to."""
    observations = (*(one for one in case.observations if one.kind not in services.KINDS), *failed_requests(case))
    observations += (*(unanswered(case, case.latency) if case.latency else ()), *_unused_tolerances(case))
    observations += tuple(open_at_the_end(case, case.latency)) if case.latency else ()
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
    if case.latency is None:
        return
    latency, accounting = case.latency.measured(), Accounting(case)
    tolerated = {one.subject for one in accounting.tolerances if one.name in ("failures", OVERLOAD) and one.subject}
    if only_holds(case.latency):  # these failures are its dropped connections
        tolerated |= {name for name in case.latency.rows_in(Role.PUSH) if name.partition(" ")[2] == LISTEN}
    attempts = case.latency.rows_in(Role.CONNECT)
    limited = limited_failures(case) | tolerated
    untolerated = [name for name in case.latency.operations() if name not in tolerated and name not in attempts]
    names = [name for name in latency.operations() if limited.isdisjoint((name, None)) and name not in attempts]
    outside = _outside_faults(latency, names, accounting)
    later = {name: _outside_faults(latency, [name], accounting) for name in untolerated}
    # No threshold covers the warm-up.
    early = {name: _outside_faults(case.latency, [name], accounting) - later[name] for name in untolerated}
    step = _step_for(
        case.latency, [name for name in untolerated if early[name] > 0 or (later[name] > 0 and name in names)]
    )
    if (in_warm_up := sum(early.values())) > 0 >= outside:
        yield Observation(FAILED_REQUESTS, "", f"{plural(in_warm_up, 'request')} failed in the warm-up", next_step=step)
    yield from _of_listeners(case.latency.listeners, limited)
    yield from _of_breakers(latency, limited, accounting)
    if refused := _outside_faults(case.latency, [name for name in attempts if name not in limited], accounting):
        where = f" {_OUTSIDE}" if accounting.windows else ""
        text = f"{plural(refused, 'connection attempt')} failed{where}"
        yield Observation(
            FAILED_REQUESTS, "", text, next_step=LOWER_LOAD if is_overloaded(case.latency, attempts) else ""
        )
    if None in limited:
        return
    total = sum(latency.outcomes()[:3])
    failed = sum(latency.outcomes(name)[1] for name in names)
    is_healed = all(impact.healed_s < case.latency.span().end_s for impact in case.impacts)
    if outside <= 0 and is_healed and case.info.ending.cause == DECIDED:
        return  # their share only reflects that the load ended as soon as it could
    if failed > total * _MOST and outside <= 0:
        text = f"{grouped(failed)} of {grouped(total)} requests failed (all during faults, but over half of the load)"
        yield Observation(FAILED_REQUESTS, "", text, next_step="run longer, or add --tolerate failures")
    elif outside > 0:
        text = f"{grouped(outside)} of {grouped(total)} requests failed {_OUTSIDE}"
        if failed > total * _MOST or failed == outside:
            text = f"{grouped(failed)} of {grouped(total)} requests failed"
        text += f", and {grouped(in_warm_up)} in the warm-up" if in_warm_up > 0 else ""
        yield Observation(FAILED_REQUESTS, "", text, next_step=step)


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
    tolerance = system.quote(f"failures{{{names[0]}}}") if len(names) == 1 else "failures"
    step = f"if {name_some(names, 2)} may fail, add --tolerate {tolerance}"
    ok, failed, unknown, _ = latency.measured().outcomes()
    if not failed:  # no threshold covers the warm-up
        return step
    limit = "< 1%" if 100 * failed >= ok + failed + unknown else "<= 0"
    return f"to fail the run on such requests, add --threshold {system.quote(f'fail_ratio {limit}')}; {step}"


def _outside_faults(latency: LatencyStore, names: Sequence[str], accounting: Accounting) -> int:
    """Count the failures of these names that no fault explains."""
    failed = 0
    for name in (name for name in names if latency.outcomes(name)[1]):
        failed += latency.outcomes(name)[1]
        for begin, end, _ in accounting.windows_for(name):
            stop = None if end == float("inf") else int(end // NS_PER_S) + 1
            failed -= latency.outcomes(name, int(begin // NS_PER_S), stop)[1]
    return failed
