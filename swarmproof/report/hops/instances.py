"""Finds the instances of a service at which calls wait far longer than at its others, and tells them apart in a record.

Equal instances have the same share of the unanswered calls as of the calls, however these are balanced. The shares are
compared second by second, so an instance that is down does not make the others look slow.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from math import comb, log
from typing import Any, Final

from swarmproof.core.yielding import interruptible
from swarmproof.records.hops import Hop, HopFigures, HopRecord, HopRow
from swarmproof.records.run.traffic import LOAD, UNIDENTIFIED
from swarmproof.report.hops.figures import HopMeans, total

#: Calls take at least so many times as long at a slow instance as at the others.
_SLOWER: Final = 3
#: It has a call half of the time, and a shorter wait is of no interest.
_LEAST_UNANSWERED, _LEAST_WAIT_S = 0.5, 0.1
#: The most that the chance may be that slow calls, which any instance can get, were spread so unevenly.
_CHANCE: Final = 0.002
#: Calls through Unix sockets can be long if the users' long calls are at least this share of them.
_LONG_SHARE: Final = 0.25
#: Less than this is left of a figure without its parts, which are stored with three decimals.
_ROUNDING: Final = 0.05

#: The calls to each instance of a service.
_Parts = Mapping[str, HopFigures]


@dataclass(frozen=True)
class InstanceDivision:
    """The instances of a service that are told apart, and its others."""

    service: str
    slow: Sequence[str]
    others: Sequence[str]

    @property
    def others_name(self) -> str:
        """The other instances count as one."""
        return self.others[0] if len(self.others) == 1 else f"{self.service} ({len(self.others)} others)"

    def name_of(self, instance: str) -> str:
        return instance if instance in self.slow else self.others_name


@dataclass(frozen=True)
class UnevenService(InstanceDivision):
    """A service whose instances differ. The slow one with the most unanswered calls is first."""

    #: The share of the slow ones in the service's unanswered calls, and in its calls; None if none was counted.
    unanswered_share: float
    call_share: float | None
    #: Its Unix sockets show only the unanswered calls that it has not read.
    is_partial: bool
    #: The share is instead that of the connections which a proxy has opened to its Unix sockets.
    is_of_connections: bool = False


def _by_callee(figures: HopFigures) -> dict[str, HopFigures]:
    found: dict[str, HopFigures] = defaultdict(HopFigures)
    for instances, part in figures.by_instance.items():
        if instances.callee:
            found[instances.callee].add(part)
    return dict(found)


def find_uneven(service: str, means: HopMeans, whole: HopMeans) -> UnevenService | None:
    """Compare a service's instances in the period of `means`. `whole` is the load, which shows how it is balanced."""
    usual, now = _by_callee(whole.into(service)), _by_callee(means.into(service))
    if len(usual) < 2 or not _are_instances_known(service, means):
        return None
    return _by_waits(service, means, usual, now) or _by_connections(service, means, usual, now)


def _by_waits(service: str, means: HopMeans, usual: _Parts, now: _Parts) -> UnevenService | None:
    if (found := _compared(service, means, usual, now)) is None:
        return None
    slow, others = _sides(found, now)
    has_longer_queue_only = slow.uncounted + others.uncounted and slow.oldest_s < _SLOWER * others.oldest_s
    return None if has_longer_queue_only else found  # weights can explain that


def _by_connections(service: str, means: HopMeans, usual: _Parts, now: _Parts) -> UnevenService | None:
    """Compare the accepted calls on Unix sockets too, which have no times. A proxy opens a connection for each.

    With weights or a pool, the connections of the other instances last from one reading to the next just as often.
    This needs calls of about a second. An instance that gets nearly all calls, as with `ip_hash`, looks slow too.
    """
    everything, users = total(now.values()), means.out_of(LOAD)
    if not everything.uncounted:
        return None
    calls = {
        name: replace(part, unanswered=part.unanswered + part.proxied, oldest_s=users.oldest_s)
        for name, part in now.items()
    }
    if (found := _compared(service, means, usual, calls)) is None:
        return None
    slow, others = _sides(found, calls)
    between_readings_s = means.length_s / len(means.rows) / 2
    are_long = users.older_than(between_readings_s) >= _LONG_SHARE * slow.unanswered
    last_longer = slow.lasting * others.uncounted >= _SLOWER * others.lasting * slow.uncounted
    return replace(found, is_of_connections=everything.proxied > 0) if are_long and last_longer else None


def _sides(found: InstanceDivision, parts: _Parts) -> tuple[HopFigures, HopFigures]:
    """Return the figures of the slow instances, and of the others."""
    return total(parts[name] for name in found.slow), total(parts[name] for name in found.others if name in parts)


def _compared(service: str, means: HopMeans, usual: _Parts, now: _Parts) -> UnevenService | None:
    """Return the instances that have more unanswered calls than their share of the calls and chance explain."""
    everything = total(now.values())
    if everything.unanswered < _LEAST_UNANSWERED or not (expected := _expected_shares(service, means.rows, usual)):
        return None
    shares = {name: part.unanswered / everything.unanswered for name, part in now.items() if expected.get(name)}
    ranked = sorted(
        (name for name in shares if now[name].unanswered >= _LEAST_UNANSWERED and now[name].oldest_s >= _LEAST_WAIT_S),
        key=lambda name: shares[name] / expected[name],
        reverse=True,
    )
    # A call is seen again by each reading while it waits.
    sightings_s = max(everything.oldest_s, means.length_s / len(means.rows))
    separate_calls = everything.unanswered * max(means.length_s / sightings_s, 1)

    def evidence(group: Sequence[str]) -> float:
        seen, due = sum(shares[name] for name in group), sum(expected[name] for name in group)
        if due >= 1 or seen * (1 - due) < _SLOWER * due * (1 - seen):
            return 0.0
        return separate_calls * _divergence(seen, due) - log(comb(len(usual), len(group)) / _CHANCE)

    groups = [ranked[:size] for size in range(1, min(len(ranked) + 1, len(usual)))]
    if not groups or evidence(slow := max(groups, key=evidence)) <= 0:
        return None
    of_slow = total(now[name] for name in slow)
    return UnevenService(
        service,
        sorted(slow, key=shares.__getitem__, reverse=True),
        sorted(usual.keys() - set(slow)),
        of_slow.unanswered / everything.unanswered,
        of_slow.calls_per_s / everything.calls_per_s if everything.calls_per_s and not everything.uncounted else None,
        is_partial=everything.unix_connections > 0,
    )


def divisions(periods: Sequence[HopMeans], whole: HopMeans, named: str) -> Iterator[InstanceDivision]:
    """Yield the services whose instances differ in one of the periods. `named` is left whole, or else told apart."""
    for service in dict.fromkeys(hop.callee for hop in whole.hops if hop.callee not in (named, *whole.stores)):
        instances = _by_callee(whole.into(service)).keys()
        found = filter(None, (find_uneven(service, means, whole) for means in periods))
        slow = {name for uneven in found for name in uneven.slow} | (instances & {named})
        if slow:
            yield InstanceDivision(service, sorted(slow), sorted(instances - slow))


def _are_instances_known(service: str, means: HopMeans) -> bool:
    """Whether the record has the instance of each call that the service owes or awaits."""
    incoming, outgoing = means.into(service), means.out_of(service)
    owed = sum(part.unanswered for instances, part in incoming.by_instance.items() if instances.callee)
    awaited = sum(part.unanswered for instances, part in outgoing.by_instance.items() if instances.caller)
    return max(incoming.unanswered - owed, outgoing.unanswered - awaited) < _LEAST_UNANSWERED


def _expected_shares(service: str, rows: Sequence[HopRow], usual: Mapping[str, HopFigures]) -> dict[str, float]:
    """Return the largest share of the unanswered calls that its share of the calls explains, for each instance."""
    usual_shares = _call_shares(usual)
    if not usual_shares:
        return {}
    due = dict.fromkeys(usual, 0.0)
    for row in interruptible(rows):
        incoming = total(figures for hop, figures in row.hops.items() if hop.callee == service)
        shares = _call_shares(_by_callee(incoming)) or usual_shares
        for name in due:
            due[name] += shares.get(name, 0.0) * (incoming.unanswered + incoming.proxied) * row.length_s
    # A balancer that avoids a busy instance would make a few long calls look like a difference.
    return {name: max(share / sum(due.values()), usual_shares[name]) for name, share in due.items()}


def _call_shares(parts: Mapping[str, HopFigures]) -> dict[str, float]:
    """Return {} if there were no calls. Unix sockets do not count them, so the instances that listen share equally."""
    if any(part.uncounted for part in parts.values()):
        return dict.fromkeys(parts, 1 / len(parts))
    # Calls that neither wait nor get a reply were dropped, as by the link to an instance that is down.
    calls = {name: part.calls_per_s if part.unanswered else part.replies_per_s for name, part in parts.items()}
    every = sum(calls.values())
    return {name: count / every for name, count in calls.items()} if every else {}


def _divergence(seen: float, due: float) -> float:
    """By Chernoff's bound, the chance of so large a share among n calls is at most exp(-n * divergence)."""
    return sum(share * log(share / of) for share, of in ((seen, due), (1 - seen, 1 - due)) if share > 0)


def split(record: HopRecord, services: Collection[InstanceDivision]) -> HopRecord:
    """Return the record in which each slow instance of these services is a service, and so are their others."""
    if not services:
        return record
    uneven = {found.service: found for found in services}
    rows, inferred = [], set[Hop]()
    for row in interruptible(record.rows):
        hops: dict[Hop, HopFigures] = defaultdict(HopFigures)
        for hop, figures in row.hops.items():
            for new_hop, part in _parts(hop, figures, uneven):
                hops[new_hop].add(part)
                if hop in record.inferred and new_hop.caller == hop.caller:
                    inferred.add(new_hop)
        rows.append(replace(row, hops=dict(hops)))
    kinds = dict(record.layout.services)
    for found in services:
        kinds |= dict.fromkeys(map(found.name_of, (*found.slow, *found.others)), kinds.pop(found.service, ""))
    return replace(record, layout=replace(record.layout, services=kinds), rows=rows, inferred=frozenset(inferred))


def _parts(hop: Hop, figures: HopFigures, uneven: Mapping[str, InstanceDivision]) -> Iterator[tuple[Hop, HopFigures]]:
    if hop.caller not in uneven and hop.callee not in uneven:
        yield hop, figures
        return

    def hop_of(caller: str, callee: str) -> Hop:
        source = hop.caller
        if source in uneven:
            source = uneven[source].name_of(caller) if caller else UNIDENTIFIED
        return Hop(source, uneven[hop.callee].name_of(callee) if hop.callee in uneven else hop.callee)

    for instances, part in figures.by_instance.items():
        if hop.callee not in uneven:  # its instances may be compared next
            yield hop_of(*instances), replace(part, by_instance={instances: part})
        elif instances.callee:
            yield hop_of(*instances), part
    # Connections that closed before their process was seen.
    parts = total(figures.by_instance.values())
    rates = {
        name: getattr(figures, name) - getattr(parts, name) for name in ("calls_per_s", "replies_per_s", "opened_per_s")
    }
    if hop.callee not in uneven and rates["calls_per_s"] > _ROUNDING:
        rest: dict[str, Any] = {name: max(rate, 0.0) for name, rate in rates.items()}
        yield hop_of("", ""), HopFigures(**rest)
