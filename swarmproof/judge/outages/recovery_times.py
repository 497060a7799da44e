"""Decides the recovery time of each fault. The `recovery` limit, outages.csv and every report take it from here."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace

from swarmproof.judge.outages.affected import Clients
from swarmproof.judge.outages.detection import Impact
from swarmproof.judge.outages.recovery import PRECISE_S, FaultRecovery, Imprecision
from swarmproof.judge.outages.subjects import ALL_NAMES, RARE_NAMES


def recovery_from(impact: Impact) -> FaultRecovery:
    """Return the bounds of the recovery time, and why they are apart."""
    # If nobody asked during a fault, the first response after it still bounds the recovery.
    resumed_s = max(impact.resumed_s - impact.begin_s, impact.slow_bounds_s[1])
    after_s = resumed_s if impact.is_untested else impact.recovery_s
    found = FaultRecovery(fault=impact.fault.id, at_least_s=impact.recovery_at_least_s)
    if after_s is None or after_s == math.inf:
        return found
    found |= FaultRecovery(after_s=round(after_s, 4))
    if after_s - impact.recovery_at_least_s <= PRECISE_S:
        return found
    _, imprecision, name = max(_upper_bounds(impact), key=lambda bound: round(bound[0], 3))
    is_group = name == ALL_NAMES or name.endswith(RARE_NAMES)
    return found | FaultRecovery(imprecision=imprecision, name="" if is_group else name)


def _upper_bounds(impact: Impact) -> Iterator[tuple[float, Imprecision, str]]:
    """Yield what can decide `Impact.recovery_s`, the most specific first, with the reason why each is only a bound."""
    is_in_turn = impact.fault.traits.acts_in_turn
    for name, outage in impact.outages.items():
        imprecision = Imprecision.RARE_REQUESTS if outage.is_exact else Imprecision.WHOLE_SECONDS
        deciding = max(outage.incidents, key=lambda part: part.length_s if is_in_turn else part.end_s, default=None)
        if outage.is_exact and deciding and deciding.has_replies_in_flight:
            imprecision = Imprecision.LONG_REQUESTS
        if outage.last_s - outage.proven_until_s > PRECISE_S:
            has_stall = any(part.unobserved_since_s < math.inf for part in outage.incidents)
            imprecision = Imprecision.STALL if has_stall else Imprecision.RARE_REQUESTS
        yield outage.longest_s if is_in_turn else outage.end_s - impact.begin_s, imprecision, name
    if slowest := max(impact.slowdowns.values(), key=lambda slow: impact.bounds_by(slow)[1], default=None):
        yield impact.slow_bounds_s[1], Imprecision.SLOWDOWN, slowest.name
    for name, (_, most_s) in impact.user_bounds_s.items():
        yield most_s, Imprecision.RARE_REQUESTS, name
    for name, until_s in () if is_in_turn else impact.harmed_until_s.items():
        yield until_s - impact.begin_s, Imprecision.SINGLE_REQUESTS, name
    yield (
        impact.resumed_s - impact.begin_s if impact.is_untested or not is_in_turn else 0,
        Imprecision.RARE_REQUESTS,
        "",
    )


def for_clients(impact: Impact, clients: Clients) -> Impact:
    """Narrow an impact to the request names of its target's clients; keep all if nobody knows which those are."""
    if clients.misses(impact.fault):
        return replace(impact, outages={}, unserved=[], user_bounds_s={}, slowdowns={})
    names = {ALL_NAMES, *(clients.affected_by(impact.fault).operations or impact.outages)}
    outages = {name: outage for name, outage in impact.outages.items() if name in names}
    others = impact.outages.keys() - names
    harmed = {name: until_s for name, until_s in impact.harmed_until_s.items() if name not in others}
    bounds = {name: bounds_s for name, bounds_s in impact.user_bounds_s.items() if name not in others}
    slowdowns = {name: slow for name, slow in impact.slowdowns.items() if name not in others}
    return replace(impact, outages=outages, harmed_until_s=harmed, user_bounds_s=bounds, slowdowns=slowdowns)


def attributed(impacts: Sequence[Impact], clients: Clients) -> list[Impact]:
    """Return each impact without the trouble that an earlier fault has caused for the clients of another target.

    All other trouble stays, since the plan need not state every dependency. So the slowest recovery does not change.
    """
    return attributed_from(impacts, [for_clients(impact, clients) for impact in impacts])


def attributed_from(impacts: Sequence[Impact], direct: Sequence[Impact]) -> list[Impact]:
    """The same, for a caller that has `for_clients` of each impact."""
    return [
        _with_unexplained(of_clients, impact, [other for other in reversed(direct) if other.first <= impact.first])
        for impact, of_clients in zip(impacts, direct, strict=True)
    ]


def _with_unexplained(direct: Impact, whole: Impact, earlier: Sequence[Impact]) -> Impact:
    """Add to `direct` what no `earlier` impact covers."""

    def served_s(impact: Impact, name: str) -> float:
        return impact.begin_s + impact.user_bounds_s[name][1] if name in impact.user_bounds_s else 0.0

    outages = {
        name: outage
        for name, outage in whole.outages.items()
        if outage.periods
        and not any(name in other.outages and other.outages[name].end_s >= outage.end_s for other in earlier)
    }
    harmed = {
        name: until_s
        for name, until_s in whole.harmed_until_s.items()
        if not any(other.harmed_until_s.get(name, 0.0) >= until_s for other in earlier)
    }
    bounds = {
        name: bounds_s
        for name, bounds_s in whole.user_bounds_s.items()
        if not any(served_s(other, name) >= served_s(whole, name) for other in earlier)
    }
    slowdowns = {
        name: slow for name, slow in whole.slowdowns.items() if not any(name in other.still_slow for other in earlier)
    }
    return replace(
        direct,
        slowdowns=direct.slowdowns | slowdowns,
        outages=direct.outages | outages,
        harmed_until_s=direct.harmed_until_s | harmed,
        user_bounds_s=direct.user_bounds_s | bounds,
    )
