"""The check of the scenario's own code: what its tasks, listeners, greenlets, threads, `check` and codec raised.

An `assert` that fails is the scenario's own check of the server: invalid. Any other exception says that the scenario
did not do what it was written for: unknown. What follows from a request that a planned fault broke changes nothing.
Neither does a call that the fault broke and that its client did not report; the thresholds count it as a failure.
An exception after a failed request of its task is that failure, if a `fail_ratio` limit counts the request.
What follows a request that lacked a local port or a file is left to the check of the generator, which cannot pass then.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any, NamedTuple

from swarmproof.core.listing import name_some, some_clauses
from swarmproof.core.message import SEE_EXAMPLES
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability.outages import of_impacts
from swarmproof.judge.checks.load.failed_load import FailedLoad
from swarmproof.judge.checks.performance.thresholds import limited_seconds
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import NEVER_WORKED, NO_CONNECTION, UNPROVEN_RECOVERY
from swarmproof.judge.kinds.table import kind_of_observation
from swarmproof.judge.outages.reconnects import Omission
from swarmproof.judge.stall_discount import possible_timeouts
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Examined, grouped, plural
from swarmproof.records.measurements.evidence import BROKEN_CALLS, UNREPORTED, CallFailure, Place, Raised
from swarmproof.records.measurements.latency import OK, LatencyStore
from swarmproof.records.run.faults import FaultPeriod
from swarmproof.records.run.load_kinds import DOUBTFUL_ASSERT, FAILED_ASSERT, SCRIPT_EXCEPTION
from swarmproof.records.run.observations import Observation

NAME = "user code"

#: Places named in the reason, and kept in the evidence.
_NAMED = 3
_KEPT = 20
_CHECK_THE_RESPONSE = (
    f"each exception followed a failed request: {SEE_EXAMPLES}; "
    "to go on after a failure, handle it at that line, or add --tolerate exceptions"
)
_REPORT_IT = "to count these calls as failed requests, pass the error as exception= to the `request` event"
_SEE_THE_FAULT = (
    "compare the reply before the exception with the server's log; "
    "to count such a reply as a failed request, check it with catch_response or expect="
)


class _Unexplained(NamedTuple):
    """The exceptions of one place that neither a fault nor a tolerance explains."""

    place: Place
    message: str
    number: int
    omission: Omission | None
    kind: str

    def __str__(self) -> str:
        return f"{grouped(self.number)} × {self.place.exception}{_said(self.message)}{_where(self.place)}"

    @property
    def sentence(self) -> str:
        times = "once" if self.number == 1 else f"{grouped(self.number)} times"
        if self.place.is_check:
            return f"an assert failed {times}{_where(self.place)}{_said(self.message)}"
        return f"the script raised {self.place.exception} {times}{_where(self.place)}{_said(self.message)}"


class _Causes(NamedTuple):
    """The exceptions of one place by their cause. The four numbers add up to all of them."""

    #: Those that followed a request which a fault broke, by its second. They are among `of_faults`.
    fault_seconds: Counter[int]
    of_faults: int
    of_limited_failures: int
    of_shortages: int
    others: int


@dataclass(slots=True)
class _Exceptions:
    """All exceptions of a run by their cause."""

    total: int = 0
    of_faults: int = 0
    of_limited_failures: int = 0
    of_shortages: int = 0
    observations: list[Observation] = field(default_factory=list)
    #: In the order of the records.
    unexplained: list[_Unexplained] = field(default_factory=list)

    @property
    def ranked(self) -> list[_Unexplained]:
        """The unexplained ones: asserts first, and then the most frequent."""
        return sorted(self.unexplained, key=lambda entry: (not entry.place.is_check, -entry.number, entry.place))

    @property
    def failed_asserts(self) -> list[_Unexplained]:
        """The asserts that no omission of the script puts in doubt."""
        return [entry for entry in self.ranked if entry.kind == FAILED_ASSERT]


def assess(case: Case) -> Assessment | None:
    """None when nothing was raised."""
    if (latency := case.latency) is None or not (raised := latency.evidence.raised):
        return None
    accounting = Accounting(case)
    exceptions = _sort_by_cause(case, latency, accounting)
    evidence, examined = _evidence(exceptions), Examined(exceptions.total, "exceptions")
    answer = partial(Assessment, NAME, examined=examined, observations=tuple(exceptions.observations))
    if not exceptions.unexplained:
        return answer([_of_explained(exceptions)], evidence)
    asserts, found, onset = exceptions.failed_asserts, exceptions.ranked, ""
    first_s = raised[(asserts or found)[0].place].first_s
    if first_s is not None and (fault := _fault_at_onset(case, accounting, first_s)):
        evidence["began_at_fault"], onset = fault.title, _describe_onset(fault, first_s)
    if asserts:
        return answer([_of_asserts(exceptions, onset)], evidence, _counterexample(asserts[0]))
    if omission := found[0].omission:
        return answer([_of_omission(exceptions, omission)], evidence)
    finding = _of_exceptions(exceptions, raised, onset)
    # A load that never worked causes exceptions. Without a connection, `on_connect` has not stored what the tasks need.
    follow_failures = all(what.after_loss.total() == what.count for what in raised.values())
    cause = FailedLoad(case, latency).of_whole_load()
    if cause and cause.kind in (NEVER_WORKED if follow_failures else {NO_CONNECTION}):
        finding = Finding.of(cause.kind, UNKNOWN, cause.text, details=finding.details)
    return answer([finding], evidence)


def _sort_by_cause(case: Case, latency: LatencyStore, accounting: Accounting) -> _Exceptions:
    exceptions, outages = _Exceptions(), _violating_outages(case, accounting)
    for place, what in latency.evidence.raised.items():
        causes = _causes(case, latency, accounting, place, outages)
        exceptions.total += what.count
        exceptions.of_faults += causes.of_faults
        exceptions.of_limited_failures += causes.of_limited_failures
        exceptions.of_shortages += causes.of_shortages
        omission = _omission(case, place, what)
        kind = DOUBTFUL_ASSERT if omission else FAILED_ASSERT if place.is_check else SCRIPT_EXCEPTION
        text = f"{'an assert failed' if place.is_check else place.exception}{_where(place)}{_said(what.message)}"
        observe = partial(Observation, kind, place.exception, text)
        seconds = sorted(causes.fault_seconds.items())
        exceptions.observations += [observe(at_s * NS_PER_S, None, count) for at_s, count in seconds]
        if causes.others > 0:
            exceptions.observations.append(observe(None, None, causes.others))  # without a time, no fault explains it
            if not accounting.explanation(exceptions.observations[-1]):
                exceptions.unexplained.append(_Unexplained(place, what.message, causes.others, omission, kind))
    return exceptions


def _causes(case: Case, latency: LatencyStore, accounting: Accounting, place: Place, outages: set[range]) -> _Causes:
    """`outages` has the seconds of the outages that fail the run."""
    what, users = latency.evidence.raised[place], case.info.load.all_users or 1
    # An assert that fails after a success may have found what the fault destroyed.
    caused = Counter({at_s: count for at_s, count in what.after_loss.items() if _in_fault(accounting, at_s)})
    broken = what.calls_by_second(BROKEN_CALLS)
    caused += _broken_by_faults(broken, accounting, latency)
    delayed = Counter() if place.is_check else _delayed_by_faults(what, accounting, latency, users)
    limited = _counted_by_limits(case, what) - caused
    if caused.total() + (delayed | limited).total() == what.count:
        caused, limited = caused + delayed, limited - delayed
    # These are symptoms of an outage that fails the run anyway, and no flaw of the test.
    later = Counter() if place.is_check else what.after_loss + broken - caused - limited
    in_outages = sum(count for at_s, count in later.items() if any(at_s in seconds for seconds in outages))
    explained = min(caused.total() + in_outages, what.count)
    counted = min(limited.total(), what.count - explained)
    unsent = min(_after_shortages(what, caused + limited, latency), what.count - explained - counted)
    return _Causes(caused, explained, counted, unsent, what.count - explained - counted - unsent)


def _counted_by_limits(case: Case, what: Raised) -> Counter[int]:
    """Count the exceptions after a failed request of their task that a limit judges, by that request's second."""
    found = Counter[int]()
    for failure, seconds in what.after_failure.items():
        periods = [range(*stretch) for stretch in limited_seconds(case, failure)]
        found.update({at_s: count for at_s, count in seconds.items() if any(at_s in period for period in periods)})
    return found


def _after_shortages(what: Raised, caused: Counter[int], latency: LatencyStore) -> int:
    """Count the exceptions that followed a failed request during a shortage, apart from `caused`."""
    failures = what.after_loss - caused
    return sum(count for at_s, count in failures.items() if latency.evidence.had_shortage(at_s, at_s))


def _fault_at_onset(case: Case, accounting: Accounting, first_s: int) -> FaultPeriod | None:
    """Return the fault in whose time an exception first occurred, if the load had worked before that fault."""
    fault = accounting.fault_behind(Observation(SCRIPT_EXCEPTION, "", "", first_s * NS_PER_S))
    if fault is None or (latency := case.latency) is None or first_s + 1 >= latency.span().end_s:  # as in `on_stop`
        return None
    return fault if latency.outcomes(None, None, fault.requested_ns // NS_PER_S)[OK] else None


def _violating_outages(case: Case, accounting: Accounting) -> set[range]:
    """Return the seconds of the outages after faults that missed their deadline, and are not tolerated."""
    return {
        range(outage.from_ns // NS_PER_S, outage.to_ns // NS_PER_S + 2)  # the users take a moment to stop
        for outage in of_impacts(case)
        if outage.from_ns and outage.to_ns and kind_of_observation(outage.kind).effect == INVALID
        if not accounting.explanation(outage)
    }


def _in_fault(accounting: Accounting, at_s: int, for_s: float = 0) -> bool:
    period_ns = at_s * NS_PER_S, at_s * NS_PER_S + round(max(for_s, 0) * NS_PER_S)
    return accounting.fault_behind(Observation(SCRIPT_EXCEPTION, "", "", *period_ns)) is not None


def _broken_by_faults(broken: Counter[int], accounting: Accounting, latency: LatencyStore) -> Counter[int]:
    """Count the calls that raised during faults, by second; none unless the load shows that they stopped raising.

    No request name has these failures, so the liveness check may not see that they went on until the load ended.
    """
    if not (seconds := sorted(at_s for at_s in broken if _in_fault(accounting, at_s))):
        return Counter()
    last_s, end_s = seconds[-1], latency.span().end_s
    interval_s = last_s - seconds[-2] if seconds[1:] else 1
    has_stopped = last_s + 1 + 2 * interval_s <= end_s or not _in_fault(accounting, last_s, end_s - last_s)
    has_worked = any(latency.outcomes(name, last_s + 1)[OK] for name in latency.evidence.custom or latency.operations())
    is_tolerated = accounting.explanation(Observation(UNPROVEN_RECOVERY, "", ""))
    return Counter({at_s: broken[at_s] for at_s in seconds if (has_stopped and has_worked) or is_tolerated})


def _delayed_by_faults(what: Raised, accounting: Accounting, latency: LatencyStore, users: float) -> Counter[int]:
    """Count the exceptions that came some steps after a request which a fault broke, by that request's second.

    The user may finish its round of tasks after the recovery deadline. The load must then go on for as long as the
    exception took to appear: a server that came back with wrong responses causes such exceptions too, but to the end.
    """
    span = latency.span()
    rounds = max((latency.outcomes(name)[OK] for name in latency.operations() if what.delayed), default=0)
    round_s = (span.end_s - span.begin_s) * users / max(rounds, 1)
    return Counter(
        {
            at_s: count
            for at_s, (count, delay_s) in what.delayed.items()
            if _in_fault(accounting, at_s, delay_s - round_s) and at_s + 1 + 2 * delay_s <= span.end_s
        }
    )


def _omission(case: Case, place: Place, what: Raised) -> Omission | None:
    """Return what the script omitted before every failure of an assert, if anything."""
    if place.lacks_setup:
        return Omission.SETUP
    if not place.is_check or what.after_loss.total() < what.count:
        return None
    if case.latency and (timeouts := possible_timeouts(case.latency)):
        accounting = Accounting(case)
        unexplained = {at_s: count for at_s, count in what.after_loss.items() if not _in_fault(accounting, at_s)}
        is_near = all(timeouts.keys() & {at_s - 1, at_s, at_s + 1} for at_s in unexplained)
        if is_near and 0 < sum(unexplained.values()) <= timeouts.total():
            return Omission.READ
    first_s = min(what.after_loss, default=0)
    causes = (
        outage.script_cause for impact in case.impacts if impact.first <= first_s for outage in impact.outages.values()
    )
    return Omission.DIAL if any(cause and cause.omission is Omission.DIAL for cause in causes) else None


def _evidence(exceptions: _Exceptions) -> dict[str, Any]:
    found = exceptions.ranked
    return {
        "failed_asserts": sum(entry.number for entry in exceptions.failed_asserts),
        "exceptions": sum(entry.number for entry in found if not entry.place.is_check),
        "after_requests_broken_by_faults": exceptions.of_faults,
        "counted_as_failed_requests": exceptions.of_limited_failures,
        "raised": [{**place._asdict(), "message": text, "count": count} for place, text, count, *_ in found[:_KEPT]],
    }


def _of_explained(exceptions: _Exceptions) -> Finding:
    if exceptions.of_shortages:
        why = "caused by the generator's shortage, or otherwise explained"
    elif exceptions.of_limited_failures:
        why = "caused by failed requests that fail_ratio counts"
        why += ", or otherwise explained" if exceptions.of_limited_failures < exceptions.total else ""
    elif exceptions.of_faults == exceptions.total:
        why = "caused by planned faults"
    else:
        why = "tolerated or caused by planned faults"
    return Finding.of(NAME, VALID, f"the script's exceptions ({grouped(exceptions.total)}) were {why}")


def _of_asserts(exceptions: _Exceptions, onset: str) -> Finding:
    asserts = exceptions.failed_asserts
    count = sum(entry.number for entry in asserts)
    reason = f"{onset}{plural(count, 'assert')} of the script failed: {_named(asserts)}"
    brief = f"{onset}{asserts[0].sentence}{_others(asserts)}"
    subject = next(entry.place.exception for entry in exceptions.unexplained if entry.kind == FAILED_ASSERT)
    return Finding.of(FAILED_ASSERT, INVALID, brief, subject=subject, details=reason)


def _counterexample(failed: _Unexplained) -> dict[str, Any]:
    sentence = f"an assert of the script failed in {failed.place.task} ({failed.place.line}){_said(failed.message)}"
    return {"kind": "failed assert", "sentence": sentence, "operations": [], "fault": None}


def _of_omission(exceptions: _Exceptions, omission: Omission) -> Finding:
    first = exceptions.unexplained[0]
    doubt = omission.value.with_prefix(f"{_named([entry for entry in exceptions.ranked if entry.omission])}, but ")
    return Finding.from_message(first.kind, UNKNOWN, doubt, subject=first.place.exception)


def _of_exceptions(exceptions: _Exceptions, raised: Mapping[Place, Raised], onset: str) -> Finding:
    first, found = exceptions.unexplained[0], exceptions.ranked
    # A script that raises a response's error, as `response.ok` does, has had that request counted.
    reraised = sum(what.calls_by_second([CallFailure.POSSIBLY_COUNTED]).total() for what in raised.values())
    if reraised + sum(what.after_loss.total() for what in raised.values()) == exceptions.total:
        step = _CHECK_THE_RESPONSE
    elif raised[found[0].place].calls_by_second(UNREPORTED):
        step = _REPORT_IT
    else:
        step = _SEE_THE_FAULT if onset else ""
    count = sum(entry.number for entry in found if not entry.place.is_check)
    reason = f"{onset}the script raised {plural(count, 'exception')}: {_named(found)}"
    brief = f"{onset}{found[0].sentence}{_others(found)}"
    return Finding.of(first.kind, UNKNOWN, brief, step, subject=first.place.exception, details=reason)


def _describe_onset(fault: FaultPeriod, first_s: int) -> str:
    delay_s = first_s - fault.requested_ns // NS_PER_S
    return f"beginning {f'{delay_s} s after' if delay_s > 1 else 'at'} the fault {fault.title}, "


def _named(found: list[_Unexplained]) -> str:
    return some_clauses([str(entry) for entry in found], _NAMED)


def _others(found: list[_Unexplained]) -> str:
    lines = Counter(entry.place.line for entry in found)  # several tasks may call the same line
    places = [place.line if place.line and lines[place.line] == 1 else place.task for place, *_ in found[1:]]
    return f" (and at {name_some(places)})" if places else ""


def _where(place: Place) -> str:
    return f" at {place.line} in {place.task}" if place.line else ""


def _said(message: str) -> str:
    return f": {' '.join(message.split())}" if message.strip() else ""
