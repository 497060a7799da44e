"""The check `observations`: what the run's processes reported as abnormal, and failed requests."""

from collections.abc import Iterator, Sequence
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability import services
from swarmproof.judge.checks.availability.unproven_requests import never_worked, unanswered
from swarmproof.judge.checks.performance.thresholds import limited_failures
from swarmproof.judge.observations.accounting import Accounting
from swarmproof.judge.observations.rules import FAILED_REQUESTS, OVERLOAD, UNUSED_TOLERANCE
from swarmproof.judge.observations.tolerance_subjects import OF_REQUESTS, OF_SERVICES, unknown_subjects
from swarmproof.judge.verdict import VALID, Check, Examined, grouped, plural
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.phases import DECIDED

NAME: Final = "observations"

#: If more requests than this fail, the result says so even if faults explain them all.
_MOST: Final = 0.5


def check(case: Case) -> Check | None:
    """Return None if nothing was observed. The rules make the verdict worse where they have to."""
    observations = (*(one for one in case.observations if one.kind not in services.KINDS), *failed_requests(case))
    observations += (*(unanswered(case, case.latency) if case.latency else ()), *_unused_tolerances(case))
    if not observations:
        return None
    examined = Examined(sum(one.count for one in observations), "observations")
    return Check(NAME, VALID, "none of them decides the verdict", examined=examined, observations=observations)


def _unused_tolerances(case: Case) -> tuple[Observation, ...]:
    known = {
        *(case.latency.operations() if case.latency else ()),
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
    attempts = case.latency.rows_in(Role.CONNECT)
    if latency is not case.latency:  # no threshold covers the warm-up
        names = [name for name in case.latency.operations() if name not in tolerated and name not in attempts]
        whole, later = (_outside_faults(store, names, accounting) for store in (case.latency, latency))
        if whole > later:
            yield Observation(FAILED_REQUESTS, "", f"{plural(whole - later, 'request')} failed in the warm-up")
    limited = limited_failures(case) | tolerated
    if refused := _outside_faults(case.latency, [name for name in attempts if name not in limited], accounting):
        where = " outside the faults" if accounting.windows else ""
        yield Observation(FAILED_REQUESTS, "", f"{plural(refused, 'connection attempt')} failed{where}")
    if None in limited:
        return
    names = [name for name in latency.operations() if name not in limited and name not in attempts]
    yield from never_worked(case, latency, names)
    total = sum(latency.outcomes()[:3])
    failed = sum(latency.outcomes(name)[1] for name in names)
    outside = _outside_faults(latency, names, accounting)
    is_healed = all(impact.healed_s < case.latency.span().end_s for impact in case.impacts)
    if outside <= 0 and is_healed and case.info.ending.cause == DECIDED:
        return  # their share only reflects that the load ended as soon as it could
    if failed > total * _MOST and outside <= 0:
        text = f"{grouped(failed)} of {grouped(total)} requests failed (all during faults, but over half of the load)"
        yield Observation(FAILED_REQUESTS, "", text, next_step="run longer, or add --tolerate failures")
    elif failed > total * _MOST or 0 < failed == outside:
        yield Observation(FAILED_REQUESTS, "", f"{grouped(failed)} of {grouped(total)} requests failed")
    elif outside > 0:
        text = f"{grouped(outside)} of {grouped(total)} requests failed outside the faults"
        yield Observation(FAILED_REQUESTS, "", text)


def _outside_faults(latency: LatencyStore, names: Sequence[str], accounting: Accounting) -> int:
    """Count the failures of these names that no fault explains."""
    failed = sum(latency.outcomes(name)[1] for name in names)
    for begin, end, _ in accounting.windows:
        stop = None if end == float("inf") else int(end // NS_PER_S) + 1
        failed -= sum(latency.outcomes(name, int(begin // NS_PER_S), stop)[1] for name in names)
    return failed
