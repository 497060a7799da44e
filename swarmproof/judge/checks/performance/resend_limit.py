"""Evaluates `resend_ratio < 1%`: the share of all attempts after which a client sent the request again by itself.

Such a request counts once, with its last outcome, so `fail_ratio` does not show a server that drops packets.
"""

from collections import Counter
from collections.abc import Collection, Iterator
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from swarmproof.core.message import SERVER_LOG, Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.checks.performance.doubts import Caller, OfResends, Outcome, decide
from swarmproof.judge.checks.performance.without_faults import limits_by_class, result_without_faults
from swarmproof.judge.limit_language.limit_names import is_only_of_listeners
from swarmproof.judge.limit_language.limits import Limit, Result
from swarmproof.judge.wording import grouped, plural
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.load_kinds import RESENT_REQUEST
from swarmproof.records.run.observations import Observation
lazy from swarmproof.judge.checks.accounting import Accounting

if TYPE_CHECKING:
    from swarmproof.judge.case import Case


class _Resends(NamedTuple):
    """The resends of one request name in one second."""

    observation: Observation
    #: Why the limit may not apply to them, as the rest of a sentence; "" if it does.
    doubt: str


def evaluate_resends(case: Case, limit: Limit) -> Result:
    store = case.latency or LatencyStore()
    resends = list(_measured_resends(store))
    if not limit.is_without_faults:
        return _result(limit, store, store.request_rows(), resends)
    classes = {one: name for name, one in limits_by_class(case, limit).items()}

    def of_class(one: Limit) -> Result:
        names = store.evidence.load.classes[classes[one]].requests.keys() & store.request_rows()
        own = list(_of_class(case, resends, classes[one], classes.values()))
        return _result(one, store, names, own, can_tolerate=True)

    return result_without_faults(case, limit, of_class)


def _measured_resends(whole: LatencyStore) -> Iterator[_Resends]:
    measured, evidence = whole.measured(), whole.evidence
    begin_s = measured.span().begin_s if measured is not whole else 0
    for observation in (one for one in evidence.observations() if one.kind == RESENT_REQUEST):
        at_s = (observation.from_ns or 0) // NS_PER_S
        if at_s + 1 <= begin_s or is_only_of_listeners(whole, observation.subject):
            continue
        if evidence.stalls.long(at_s - 1, at_s + 1):
            yield _Resends(observation, "may have followed a stall of the load generator")
        elif evidence.had_shortage(at_s, at_s):
            yield _Resends(observation, "may have followed a shortage of the load generator")
        else:
            yield _Resends(observation, "may belong to the warm-up" if at_s < begin_s else "")


def _of_class(case: Case, resends: list[_Resends], name: str, spared: Collection[str]) -> Iterator[_Resends]:
    """Resends are recorded by request name. Classes without faults that share a name also share its ratio."""
    accounting = Accounting(case)
    for one in resends:
        senders = case.reach.senders_of(one.observation.subject)
        if senders and senders.issubset(spared):
            if name in senders and not accounting.explanation(replace(one.observation, from_ns=None)):  # a tolerance
                yield one
        elif (name in senders or not senders) and not accounting.explanation(one.observation):
            yield one._replace(doubt="may be those of a class whose server had a fault")


def _result(
    limit: Limit, store: LatencyStore, names: Collection[str], resends: list[_Resends], *, can_tolerate: bool = False
) -> Result:
    requests = sum(sum(store.measured().outcomes(name)[:3]) for name in names)
    certain, doubtful = Counter[str](), Counter[str]()
    for observation, doubt in resends:
        if doubt:
            doubtful[doubt] += observation.count
        else:
            certain[observation.subject] += observation.count
    count = certain.total() + doubtful.total()
    if not requests + count:
        return Result(None, False, Message(f"{limit.left} was not measured: no request has ended"))
    ratio, least = count / (requests + count), certain.total() / max(requests + certain.total(), 1)
    reading = OfResends(Outcome.of_figure(limit, ratio), ratio, limit, least, count, doubtful)
    if why := decide(reading, Caller.FINAL).why:
        return Result.unknown(limit, why, ratio)
    text = f"{limit.show(ratio)} ({grouped(count)} of {plural(requests + count, 'attempt')})"
    if limit.holds(ratio):
        return Result(ratio, True, Message(text))
    if not (step := limit.explain_direction(ratio)) and certain:
        step = f"look up in {SERVER_LOG} why attempts of {certain.most_common(1)[0][0]} failed"
        step += "; if that is expected, add --tolerate resends" if can_tolerate else ""
    return Result(ratio, False, Message(text, step, details=text))
