"""Follows the load through the recorded traffic: which members it reached, directly or through other members.

Most connections have a known caller. Short ones do not, so they count by how they rise above the idle traffic before
the load. A member is unreached only if no traffic and no unobservable channel could have brought it load.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from enum import IntEnum
from itertools import accumulate
from typing import Final, NamedTuple

from swarmproof.core.units import NS_PER_S
from swarmproof.records.run.traffic import (
    BY_UDP,
    LOAD,
    NOT_LOCAL,
    UNIDENTIFIED,
    UNIX,
    Burst,
    Flow,
    Listener,
    Traffic,
    address_of,
    host_and_port,
    is_loopback_host,
)

#: Idle traffic is measured for so long before the load.
IDLE_NS: Final = 5 * NS_PER_S
#: Closed connections are dated when their report is read.
LATE_NS: Final = 300_000_000
#: `test_start` listeners of workers run after the master's start, and their requests are not load.
SETUP_NS: Final = NS_PER_S
#: Traffic has risen if it is more than so many times the idle traffic.
RISE: Final = 2
#: Segments that a slow health check may add to it, having been missed while idle.
STRAY_SEGMENTS: Final = 2
#: When the users are known to have gone elsewhere, traffic of unknown origin is load only if it has this share of
#: their requests, or this rate: the reports of a busy port are sampled.
MIN_SHARE: Final = 0.1
AMPLE_PER_S: Final = 10


class Reached(IntEnum):
    NO = 0
    PERHAPS = 1
    YES = 2


class Period(NamedTuple):
    """The load. From `first_fault_ns` on, the supervisor's helpers ask more questions than they do when idle."""

    start_ns: int
    end_ns: int
    first_fault_ns: int
    requests: int


class Reach:
    """`destinations`: how often the users' Python code connected or sent to each address.

    `probed`: the targets that the supervisor keeps asking once a fault has begun.
    """

    def __init__(
        self, traffic: Traffic, destinations: Mapping[str, int], period: Period, probed: Collection[str] = ()
    ) -> None:
        self.traffic, self.period, self._probed = traffic, period, probed
        self._idle_ns = max(1, min(IDLE_NS, period.start_ns - traffic.from_ns))
        self.members = {member.name: member for member in traffic.members}
        self._by_address = dict.fromkeys(traffic.other_listeners, "")
        self._by_address |= {address: one.name for one in traffic.members for address in one.addresses}
        self._ports = {host_and_port(address)[1] for address in self._by_address}
        self._incoming: dict[str, list[Flow]] = {name: [] for name in self.members}
        for flow in traffic.flows:
            if name := self.member_at(flow.address):
                self._incoming[name].append(flow)
        #: By member, the connections that the users made to it.
        self.direct: Counter[str] = Counter()
        used = Counter(destinations)
        used.update({one.address: 1 for one in traffic.flows if one.caller == LOAD and self._is_used_by_users(one)})
        #: The users' other destinations, the most frequent first.
        self.elsewhere: list[str] = []
        for address, count in used.most_common():
            if name := self.member_at(address):
                self.direct[name] += count
            elif not self._is_refused(address):
                self.elsewhere.append(address)
        self.reached = self._follow()

    def member_at(self, address: str) -> str:
        """The name of the member that gets connections to this address, or ""."""
        return next((self._by_address[one] for one in self._matching(address) if one in self._by_address), "")

    def is_local(self, address: str) -> bool:
        host = host_and_port(address)[0]
        return address.startswith(UNIX) or is_loopback_host(host) or host in self.traffic.local_hosts

    def got_only_strays(self, name: str, successes: int) -> bool:
        """Whether the users sent it only a few requests, such as logins, and used another server of this machine."""
        start_ns, end_ns, *_ = self.period
        is_observed = not (self.members[name].hidden or self.traffic.unobserved or self.traffic.overflow_ns > start_ns)
        if not (is_observed and self.direct[name] and any(map(self.is_local, self.elsewhere))):
            return False
        bursts = [burst for flow in self._incoming[name] for burst in (flow.sent or flow.received)]
        enough = min(MIN_SHARE * successes, AMPLE_PER_S * (end_ns - start_ns) / NS_PER_S)
        return self._segments(bursts, start_ns, self.traffic.to_ns) < enough

    def outside_calls(self) -> list[tuple[str, str]]:
        """Each reached member with an address outside the plan to which it sent data during the load."""
        return [
            (flow.caller, flow.address)
            for flow in self.traffic.flows
            if self.reached.get(flow.caller) == Reached.YES and not self.member_at(flow.address)
            if self._segments(flow.sent, self.period.start_ns, self.period.end_ns + LATE_NS)
        ]

    def during(self, name: str, from_ns: int, to_ns: int) -> Reached:
        """Whether the data that was sent to a member in this part of the load was more than idle traffic."""
        levels = [self._level(self._unidentified(name), to_ns, STRAY_SEGMENTS, from_ns)]
        for flow in self._incoming[name]:
            if flow.caller == LOAD and self._segments(flow.sent, from_ns, to_ns):
                return Reached.YES
            if flow.caller in self.reached:
                caller = max(self.reached[flow.caller], Reached.PERHAPS)
                levels.append(min(caller, self._level(flow.sent, to_ns, 0, from_ns)))
        return max(levels)

    def may_fetch_work(self, name: str, from_ns: int, to_ns: int) -> bool:
        """Whether it received more than idle traffic over connections that it had made, as a worker does."""
        flows = (flow for flow in self.traffic.flows if flow.caller == name)
        return any(self._level(flow.received, to_ns, STRAY_SEGMENTS, from_ns) == Reached.YES for flow in flows)

    def sent_to(self, name: str) -> list[list[Burst]]:
        """One list for each caller and address."""
        return [flow.sent for flow in self._incoming[name] if flow.sent]

    def leads_to_member(self, server: str, requests: int, is_redirected: bool) -> bool:
        """Whether this server is a member, or may have passed these requests on to one."""
        # A gateway to which a target redirects would pass the request back to where the users began.
        candidates = list(self.direct if is_redirected else self.members)
        return bool(self.member_at(server)) or self._may_be_forwarded(server, requests, candidates)

    def _may_be_forwarded(self, server: str, requests: int, members: Iterable[str]) -> bool:
        """Whether a server outside the plan, such as a gateway or a broker, may have passed these requests on."""
        start_ns, end_ns, *_ = self.period
        enough = min(requests / 2, AMPLE_PER_S * (end_ns - start_ns) / NS_PER_S)
        for name in members:
            bursts = [one for one in self._unidentified(name) if start_ns < one.at_ns <= end_ns + LATE_NS]
            segments, connections = sum(one.segments for one in bursts), sum(one.connections for one in bursts)
            # The users' own short connections are among them.
            if connections and segments * (connections - self.direct[name]) / connections >= enough:
                return True
            if not (connections or self.direct[name]) and segments >= enough:
                return True
        fetched = (one for one in self.traffic.flows if one.caller in self.members and one.address == server)
        return any(self._excess(flow.received, end_ns + LATE_NS) >= enough for flow in fetched)

    def _matching(self, address: str) -> list[str]:
        """The listening addresses that would take it, the most specific first."""
        host, port = host_and_port(address)
        if address.startswith(UNIX) or not port.isdecimal() or not self.is_local(address):
            return [address]
        host = {"0.0.0.0": "127.0.0.1", "::": "::1"}.get(host, host)
        return [address_of(one, int(port)) for one in ((host, "::") if ":" in host else (host, "0.0.0.0", "::"))]

    def _is_refused(self, address: str) -> bool:
        """A client of `localhost` tries both address families, and a member may listen on only one."""
        has_listener = any(one in self._by_address for one in self._matching(address))
        return self.is_local(address) and host_and_port(address)[1] in self._ports and not has_listener

    def _is_used_by_users(self, flow: Flow) -> bool:
        start_ns, end_ns, *_ = self.period
        after_setup_ns = start_ns + min(SETUP_NS, (end_ns - start_ns) // 2)
        return self._segments([*flow.sent, *flow.received], after_setup_ns, end_ns) > 0

    def _follow(self) -> dict[str, Reached]:
        reached = {name: self._from_outside(member) for name, member in self.members.items()}
        while True:
            before = dict(reached)
            for name, member in self.members.items():
                best = max((level for other, level in reached.items() if other != name), default=Reached.NO)
                reached[name] = max(reached[name], min(best, self._from_any_member(member)))
                for flow in self._incoming[name]:
                    if flow.caller in reached:
                        # A replica or a worker connects to where its work comes from.
                        fed = self._level(flow.received, self.traffic.to_ns, STRAY_SEGMENTS)
                        called = self._level(flow.sent, self.traffic.to_ns, 0)
                        reached[name] = max(reached[name], min(reached[flow.caller], called))
                        reached[flow.caller] = max(reached[flow.caller], min(reached[name], fed))
            if reached == before:
                return reached

    def _from_outside(self, member: Listener) -> Reached:
        """What can be said without knowing about the other members."""
        if self.direct[member.name]:
            return Reached.YES
        start_ns, end_ns, _, requests = self.period
        # A member without a port may get its work in any way, such as through files.
        unexplained = [LOAD, UNIDENTIFIED, *(name for name, one in self.members.items() if not one.addresses)]
        flows = [flow for flow in self._incoming[member.name] if flow.caller in unexplained]
        bursts = [burst for flow in flows for burst in (flow.sent or flow.received)]
        until_ns = self._undisturbed_until_ns()
        per_s = min(MIN_SHARE * requests * NS_PER_S / max(1, end_ns - start_ns), AMPLE_PER_S)
        if self._excess(bursts, until_ns) > per_s * (until_ns - start_ns) / NS_PER_S:
            return Reached.YES if self._level(bursts, until_ns, STRAY_SEGMENTS) == Reached.YES else Reached.PERHAPS
        if self.traffic.unobserved or NOT_LOCAL in member.hidden or self.traffic.overflow_ns > start_ns:
            return Reached.PERHAPS
        if BY_UDP in member.hidden and self.traffic.load_uses_udp:
            return Reached.PERHAPS
        if self.elsewhere:
            return Reached.NO
        bursts = [burst for flow in flows if flow.caller != LOAD for burst in (flow.sent or flow.received)]
        last_ns = until_ns if member.target in self._probed else end_ns
        is_hidden = member.hidden or self._segments(bursts, start_ns + LATE_NS, min(last_ns, end_ns))
        return Reached.PERHAPS if is_hidden or self._is_shared_with_reader(flows) else Reached.NO

    def _is_shared_with_reader(self, flows: Sequence[Flow]) -> bool:
        """A final read hides when a connection was last used, if no dump was taken during the load."""
        return any(
            burst.at_ns > self.period.end_ns and burst.segments > STRAY_SEGMENTS * max(1, burst.connections)
            for flow in flows
            if flow.caller == LOAD
            for burst in flow.sent
        )

    def _from_any_member(self, member: Listener) -> Reached:
        """Traffic without a known caller may come from whichever other member was reached."""
        until_ns = self._undisturbed_until_ns() if member.target in self._probed else self.period.end_ns + LATE_NS
        level = self._level(self._unidentified(member.name), until_ns, STRAY_SEGMENTS)
        return max(level, Reached.PERHAPS if member.hidden or not member.addresses else Reached.NO)

    def _undisturbed_until_ns(self) -> int:
        """The first fault, unless that leaves too little of the load."""
        start_ns, end_ns, first_fault_ns, _ = self.period
        return first_fault_ns if first_fault_ns - start_ns >= NS_PER_S else end_ns + LATE_NS

    def _unidentified(self, name: str) -> list[Burst]:
        flows = [flow for flow in self._incoming[name] if flow.caller == UNIDENTIFIED]
        return [burst for flow in flows for burst in (flow.sent or flow.received)]

    def _level(self, bursts: Sequence[Burst], until_ns: int, stray: int, from_ns: int | None = None) -> Reached:
        """YES if the traffic rose with the load, PERHAPS if it only went on. By default from the start of the load."""
        from_ns = self.period.start_ns if from_ns is None else from_ns
        seen = sorted(burst for burst in bursts if from_ns < burst.at_ns <= until_ns)
        segments = sum(burst.segments for burst in seen)
        if segments > RISE * self._expected(bursts, until_ns - from_ns) + stray and not self._is_sparse(seen):
            return Reached.YES
        return Reached.PERHAPS if segments else Reached.NO

    def _is_sparse(self, ordered: Sequence[Burst]) -> bool:
        """Whether it may be a health check whose interval is longer than the time for which idle traffic was seen."""
        times = [burst.at_ns for burst in ordered]
        totals = [0, *accumulate(burst.segments for burst in ordered)]
        ends = (bisect_left(times, at_ns + self._idle_ns) for at_ns in times)
        return all(totals[end] - totals[begin] <= STRAY_SEGMENTS for begin, end in enumerate(ends))

    def _excess(self, bursts: Sequence[Burst], until_ns: int) -> float:
        start_ns = self.period.start_ns
        return self._segments(bursts, start_ns, until_ns) - self._expected(bursts, until_ns - start_ns)

    def _expected(self, bursts: Sequence[Burst], duration_ns: int) -> float:
        """The segments in so much time at the idle rate."""
        start_ns = self.period.start_ns
        return self._segments(bursts, start_ns - self._idle_ns, start_ns) * duration_ns / self._idle_ns

    @staticmethod
    def _segments(bursts: Iterable[Burst], after_ns: int, until_ns: int) -> int:
        return sum(burst.segments for burst in bursts if after_ns < burst.at_ns <= until_ns)
