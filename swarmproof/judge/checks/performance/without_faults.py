"""A limit such as `fail_ratio without faults <= 0`, which applies to each user class whose server had no fault."""

from collections.abc import Callable
from dataclasses import replace
from typing import TYPE_CHECKING

from swarmproof.core.message import Message
from swarmproof.judge.checks.performance.doubts import Caller, OfClasses, Outcome, decide
from swarmproof.judge.kinds import OVERLOAD
from swarmproof.judge.limit_language.limits import Limit, Result
from swarmproof.judge.limit_language.selector_syntax import Selector
from swarmproof.records.measurements.latency import FAILED, UNKNOWN
from swarmproof.records.measurements.load_account import ClassAccount
lazy from swarmproof.judge.checks.accounting import Accounting

if TYPE_CHECKING:
    from swarmproof.judge.case import Case

#: The tolerances with which a user has declared failed requests.
_OF_FAILURES = ("failures", OVERLOAD)


def limits_by_class(case: Case, limit: Limit) -> dict[str, Limit]:
    """Return the same limit on each class that sent requests, had no fault, and has no tolerance for its failures."""
    accounts = case.latency.evidence.load.classes if case.latency else {}
    faults = [fault for fault in case.faults_and_spikes if fault.chosen or fault.took_effect]
    active = sorted(name for name, account in accounts.items() if name and account.requests)
    spared = (name for name in active if not any(case.reach.hits_server_of(fault, name) for fault in faults))
    tolerated = _tolerated_failures(case)
    return {
        name: replace(limit, operation=str(Selector(user_class=name)), is_without_faults=False)
        for name in spared
        if not _is_excused(accounts[name], tolerated)
    }


def _tolerated_failures(case: Case) -> set[str | None]:
    """Return the request names whose failures the user tolerates. None stands for all."""
    return {one.subject for one in Accounting(case).tolerances if one.name in _OF_FAILURES}


def _is_excused(account: ClassAccount, tolerated: set[str | None]) -> bool:
    failed = {name for name, counts in account.requests.items() if counts[FAILED] or counts[UNKNOWN]}
    return bool(failed) and (None in tolerated or failed <= tolerated)


def result_without_faults(case: Case, limit: Limit, result_of: Callable[[Limit], Result]) -> Result:
    """Return the result of the worst class. `result_of` evaluates a limit on one class."""
    results = {name: result_of(one) for name, one in limits_by_class(case, limit).items()}
    # A class whose only requests were cut off by the end of the load has no ratio.
    results = {name: one for name, one in results.items() if one.measured is not None or one.holds is None}
    if not results:
        unmeasured = Result(None, False, Message(f"{limit.left} was not measured"))
        return decide(OfClasses(Outcome.UNMEASURED, None), Caller.FINAL).applied_to(unmeasured, limit)
    name = max(results, key=lambda name: _badness(limit, results[name]))
    worst = results[name]
    if worst.holds is None or worst.measured is None:
        return worst._replace(message=worst.message.with_prefix(f"for {name}, "))
    if worst.holds:
        return worst._replace(message=Message(f"{limit.show(worst.measured)} (for {', '.join(results)})"))
    others = [other for other, result in results.items() if result.holds is False and other != name]
    text = limit.show(worst.measured, remark=f" for {name}, whose server had no fault")
    text += f"; {', '.join(others)} missed it too" if others else ""
    return worst._replace(message=Message(text, worst.message.next_step, details=text))


def _badness(limit: Limit, result: Result) -> tuple[bool, bool, float]:
    measured = result.measured or 0.0
    return result.holds is False, result.holds is None, measured if limit.is_upper else -measured
