"""The result of a limit on `*`, from those of each request name."""

from collections.abc import Callable
from typing import Final

from swarmproof.core.message import Message
from swarmproof.judge.checks.performance.doubts import Caller, OfNames, Outcome, decide
from swarmproof.judge.limit_language.limits import Limit, Result
from swarmproof.judge.limit_language.selectors import limit_on, limits_by_name
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.latency import LatencyStore

#: A result line names so many requests. The details have all.
_NAMED: Final = 5


def result_of_each(store: LatencyStore, limit: Limit, result_of: Callable[[Limit], Result]) -> Result:
    """`result_of` evaluates a limit on one name, or on all together. Names without a figure are skipped."""
    named = limits_by_name(store, limit)
    results = {name: result_of(one) for name, one in named.items()}
    figures = {name: result for name, result in results.items() if result.measured is not None or result.holds is None}
    if missed := {name: result for name, result in figures.items() if result.holds is False}:
        return _missed(limit, missed, len(figures))
    checked = list(figures.values())
    # Some failures and waits have no name, such as a refused connection.
    if not figures or (limit.is_upper and (limit.is_of_distribution or limit.statistic.is_ratio)):
        checked.append(result_of(limit_on(store, limit, "")))
    for holds in (False, None):
        if failed := [result for result in checked if result.holds is holds]:
            return failed[0]
    if not figures:
        return Result(None, False, Message(f"{limit.left} was not measured"))
    reading = OfNames(Outcome.MET, None, {name: named[name] for name in figures}, result_of)
    if why := decide(reading, Caller.FINAL).why:
        return Result.unknown(limit, why)
    return _met(limit, figures)


def _met(limit: Limit, figures: dict[str, Result]) -> Result:
    name, worst = _worst_first(limit, figures)[0]
    text = f"{limit.show(worst.measured or 0.0)} (for {name}, the worst of {plural(len(figures), 'request name')})"
    omission = next(filter(None, (one.omission for one in figures.values())), "")
    return Result(worst.measured, True, Message(text), worst.weakness, omission)


def _worst_first(limit: Limit, results: dict[str, Result]) -> list[tuple[str, Result]]:
    return sorted(results.items(), key=lambda item: item[1].measured or 0.0, reverse=limit.is_upper)


def _missed(limit: Limit, missed: dict[str, Result], names: int) -> Result:
    ranked = _worst_first(limit, missed)
    listed = [f"{name} ({limit.in_unit(result.measured or 0.0)})" for name, result in ranked]
    head = f"{limit} is missed by {len(missed)} of {plural(names, 'request name')}: "
    further = f" and {len(listed) - _NAMED} more" if listed[_NAMED:] else ""
    worst = ranked[0][1]
    message = Message(head + ", ".join(listed[:_NAMED]) + further, worst.message.next_step, head + ", ".join(listed))
    return Result(worst.measured, False, message, requests=tuple(name for name, _ in ranked))
