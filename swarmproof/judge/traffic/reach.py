"""Follows the load through the recorded traffic: which members it reached, directly or through other members.

A member is reached if the users connected to it, or if its traffic with a reached member rose above the idle traffic
before the load. It is unreached only if no traffic and no unobservable channel could have brought it load.

Connections alone cannot decide that, because health checks use them too and short ones have no known caller. Nor can
outages: a run need not have a fault, and a sound application hides the death of its cache, replica or worker.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from enum import IntEnum
from itertools import accumulate
from typing import Final

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.traffic.addresses import Addresses
from swarmproof.records.run import traffic as recorded
from swarmproof.records.run.deploys import MIGRATION, Period
from swarmproof.records.run.faults import QUIET_FROM_S, QUIET_UNTIL_S, FaultRecord
from swarmproof.records.run.traffic import LOAD, UNIDENTIFIED, Burst, Flow, Listener, Traffic, host_and_port

#: Idle traffic is measured for so long before the load, or before the script's setups.
_IDLE_NS: Final = 5 * NS_PER_S
#: A segment is dated by the kernel's timer ticks, or, if its connection is closed, when the report is read.
_EARLY_NS, _LATE_NS = 10_000_000, 300_000_000
#: Traffic has risen if it is more than so many times the idle traffic.
_RISE: Final = 2
#: Segments that a slow health check may add to it, having been missed while idle.
_STRAY_SEGMENTS: Final = 2
#: Traffic stands for the load if it has this share of the requests, or this rate: a busy port is only sampled.
_MIN_SHARE, _AMPLE_PER_S = 0.1, 10
#: Beyond these, bursts may have been merged or sampled, so that a short period seems silent.
_EXACT_BURSTS, _BUSY_CONNECTIONS = 400, 50


class Reached(IntEnum):
    NO = 0
    PERHAPS = 1
    YES = 2


class Reach:
    """The way of the load according to the socket tables of this machine."""

    def __init__(self, case: Case, traffic: Traffic) -> None:
        self._case, self._traffic = case, traffic
        self._start_ns, self._end_ns = start_ns, end_ns = case.info.load.start_ns or 0, case.info.load.end_ns or 0
        self._idle_until_ns = traffic.setup_ns if traffic.from_ns < traffic.setup_ns < start_ns else start_ns
        self._idle_ns = max(1, min(_IDLE_NS, self._idle_until_ns - traffic.from_ns))
        # After a fault, the supervisor's helpers ask more questions than they do when idle.
        fault_ns = min([end_ns, *(fault.requested_ns for fault in case.faults)])
        self._calm_until_ns = fault_ns if fault_ns - start_ns >= NS_PER_S else end_ns + _LATE_NS
        periods = (period for fault in case.faults for period in _commands_of(fault, traffic.to_ns))
        self._commands = joined((begin - _EARLY_NS, end + _LATE_NS) for begin, end in periods)
        self._flows = [flow if flow.caller == LOAD else self._without_commands(flow) for flow in traffic.flows]
        #: Why missing traffic shows nothing, or "".
        self.unobserved = traffic.unobserved
        if self._commands_fill(start_ns, end_ns):
            self.unobserved = traffic.unobserved or "the plan's commands ran throughout the load"
        self.members = {member.name: member for member in traffic.members}
        self._addresses = Addresses(traffic)
        #: By member; those that leave the plan are under "".
        self._incoming: dict[str, list[Flow]] = {name: [] for name in ("", *self.members)}
        for flow in self._flows:
            self._incoming[self._addresses.member_at(flow.address) or ""].append(flow)
        #: The users' connections by member, and their other destinations, the most frequent first.
        self._direct, self.elsewhere = self._destinations()
        self.reached = self._follow()

    def _destinations(self) -> tuple[Counter[str], list[str]]:
        used, start_ns, end_ns = self._case.destinations, self._start_ns, self._end_ns
        after_setup_ns = start_ns + min(NS_PER_S, (end_ns - start_ns) // 2)  # the `test_start` listeners of workers
        for flow in self._flows:
            if flow.caller == LOAD and _segments([*flow.sent, *flow.received], after_setup_ns, end_ns):
                used[flow.address] += 1
        direct, elsewhere = Counter[str](), list[str]()
        ports = {host_and_port(address)[1] for address in self._addresses.bound}
        for address, count in used.most_common():
            if name := self._addresses.member_at(address):
                direct[name] += count
            # A client of `localhost` tries both address families, and a member may listen on only one.
            elif not (name is None and self._addresses.is_local(address) and host_and_port(address)[1] in ports):
                elsewhere.append(address)
        return direct, elsewhere

    def is_local(self, address: str) -> bool:
        return self._addresses.is_local(address)

    def entry_members(self) -> set[str]:
        """Return the members that the users connected to; none if they may have had another way in."""
        used = set(+self._direct)
        others = (member for name, member in self.members.items() if name not in used)
        # Replicas can share an address, and a client outside Python may have made connections that nobody saw.
        is_shared = any(self._addresses.bound[address] in used for member in others for address in member.addresses)
        return set() if self.elsewhere or is_shared or not self._case.destinations else used

    def got_only_strays(self, target: str, successes: int) -> bool:
        """Whether the users sent it only a few requests, such as logins, and used another server of this machine."""
        used = [name for name in +self._direct if self.members[name].target == target]
        if (
            not used
            or self._traffic.overflow_ns > self._start_ns
            or not any(map(self._addresses.is_local, self.elsewhere))
        ):
            return False
        most = max(_segments(self._bursts(name), self._start_ns, self._traffic.to_ns) for name in used)
        is_hidden = any(self.members[name].hidden for name in used)
        return most < self._enough(_MIN_SHARE * (successes // len(used))) and not is_hidden

    def outside_calls(self) -> list[Flow]:
        """Return the flows in which reached members sent data out of the plan during the load."""
        flows = (flow for flow in self._incoming[""] if self.reached.get(flow.caller) == Reached.YES)
        return [flow for flow in flows if _segments(flow.sent, self._start_ns, self._end_ns + _LATE_NS)]

    def during(self, name: str, from_ns: int, to_ns: int | None, end_ns: int) -> tuple[Reached, bool]:
        """Whether a member had load in a period, by default until `end_ns`, and whether all of it would have shown."""
        period, flows = (from_ns + _LATE_NS, to_ns or end_ns + _LATE_NS), self._incoming[name]
        level = self._level(self._bursts(name, [UNIDENTIFIED]), *period)
        for flow in flows:
            if flow.caller == LOAD and _segments(flow.sent, *period):
                level = Reached.YES
            elif flow.caller in self.reached:
                caller = max(self.reached[flow.caller], Reached.PERHAPS)
                level = max(level, min(caller, self._level(flow.sent, *period, stray=0)))
        # The users' short connections have no known caller, and a worker may have a port for health checks.
        fetched = (self._level(flow.received, *period) for flow in self._flows if flow.caller == name)
        may_be_load = level == Reached.PERHAPS and (self._direct[name] or Reached.YES in fetched)
        is_sampled = any(
            len(flow.sent) > _EXACT_BURSTS or any(burst.connections > _BUSY_CONNECTIONS for burst in flow.sent)
            for flow in flows
            if flow.sent and flow.sent[-1].at_ns > from_ns
        )
        is_hidden = self.members[name].hidden or self._commands_fill(from_ns, to_ns or end_ns)
        return level, not (may_be_load or is_sampled or is_hidden)

    def is_server(self, target: str) -> bool:
        """Whether anybody ever sent it data. A worker is sent nothing."""
        names = {self._addresses.member_at(flow.address) for flow in self._traffic.flows if flow.sent}
        return any(self.members[name].target == target for name in names if name)

    def leads_to_member(self, server: str, requests: int, is_redirected: bool) -> bool:
        """Whether this server is a member, or may have passed these requests on to one, as a gateway or broker does."""
        enough, until_ns = self._enough(requests / 2), self._end_ns + _LATE_NS
        # A gateway to which a target redirects would pass the request back to where the users began.
        for name in self._direct if is_redirected else self.members:
            bursts = [burst for burst in self._bursts(name, [UNIDENTIFIED]) if self._start_ns < burst.at_ns <= until_ns]
            of_users = self._direct[name] / max(1, sum(burst.connections for burst in bursts))
            if sum(burst.segments for burst in bursts) * (1 - of_users) >= enough:
                return True
        fetched = (flow.received for flow in self._flows if flow.caller in self.members and flow.address == server)
        return bool(self._addresses.member_at(server)) or any(
            self._excess(bursts, until_ns) >= enough for bursts in fetched
        )

    def _follow(self) -> dict[str, Reached]:
        """Spread the load from where it entered. A way carries no more of it than its source has."""
        reached: dict[str, Reached] = {}
        ways: list[tuple[str, str, Reached]] = []
        whole, hit = (self._start_ns, self._traffic.to_ns), self._case.hit_members
        clusters = {target.name for target in self._case.info.targets if target.cluster}
        probed = clusters & {member.target for member in self.members.values() if member.name in hit}
        for name, member in self.members.items():
            until_ns = self._calm_until_ns if member.target in probed else self._end_ns + _LATE_NS
            reached[name] = Reached.YES if self._direct[name] else self._from_outside(member, until_ns)
            # Traffic without a known caller may come from any other member.
            level = self._level(self._bursts(name, [UNIDENTIFIED]), self._start_ns, until_ns)
            level = max(level, Reached.PERHAPS) if member.hidden or not member.addresses else level
            ways += [(other, name, level) for other in self.members]
            for flow in self._incoming[name]:
                if flow.caller in self.members:
                    ways.append((flow.caller, name, self._level(flow.sent, *whole, stray=0)))
                    ways.append((name, flow.caller, self._level(flow.received, *whole)))  # to a replica or worker
        for _ in self.members:
            for source, name, level in ways:
                reached[name] = max(reached[name], min(reached[source], level))
        return reached

    def _from_outside(self, member: Listener, until_ns: int) -> Reached:
        """Whether the load entered here unseen, as through a gateway or from a client outside Python."""
        traffic, start_ns, calm_ns = self._traffic, self._start_ns, self._calm_until_ns
        # A member without a port may get its work in any way, such as through files.
        strangers = [UNIDENTIFIED, *(name for name, other in self.members.items() if not other.addresses)]
        bursts = self._bursts(member.name, [LOAD, *strangers])
        calm_share = (calm_ns - start_ns) / max(1, self._end_ns - start_ns)
        if self._excess(bursts, calm_ns) > self._enough(_MIN_SHARE * self._case.load_size) * calm_share:
            return self._level(bursts, start_ns, calm_ns)
        is_hidden = recorded.NOT_LOCAL in member.hidden or (recorded.BY_UDP in member.hidden and traffic.load_uses_udp)
        if is_hidden or self.unobserved or traffic.overflow_ns > start_ns:
            return Reached.PERHAPS
        # Less evidence will do if the users went nowhere else. A final read may have redated their connection's data.
        seen = _segments(self._bursts(member.name, strangers), start_ns + _LATE_NS, min(until_ns, self._end_ns))
        of_users = (flow for flow in self._incoming[member.name] if flow.caller == LOAD)
        late = (burst for flow in of_users for burst in flow.sent if burst.at_ns > self._end_ns)
        is_redated = any(burst.segments > _STRAY_SEGMENTS * max(1, burst.connections) for burst in late)
        return Reached.PERHAPS if (member.hidden or seen or is_redated) and not self.elsewhere else Reached.NO

    def _level(self, bursts: Sequence[Burst], from_ns: int, until_ns: int, stray: int = _STRAY_SEGMENTS) -> Reached:
        """YES if the traffic rose above the idle traffic, PERHAPS if it only went on."""
        seen = sorted(burst for burst in bursts if from_ns < burst.at_ns <= until_ns)
        times, totals = [burst.at_ns for burst in seen], [0, *accumulate(burst.segments for burst in seen)]
        # Sparse traffic may be a health check whose interval is longer than the idle period.
        ends = (bisect_left(times, at_ns + self._idle_ns) for at_ns in times)
        is_dense = any(totals[end] - totals[begin] > _STRAY_SEGMENTS for begin, end in enumerate(ends))
        if is_dense and totals[-1] > _RISE * self._idle_segments(bursts, until_ns - from_ns) + stray:
            return Reached.YES
        return Reached.PERHAPS if totals[-1] else Reached.NO

    def _excess(self, bursts: Sequence[Burst], until_ns: int) -> float:
        return _segments(bursts, self._start_ns, until_ns) - self._idle_segments(bursts, until_ns - self._start_ns)

    def _idle_segments(self, bursts: Sequence[Burst], duration_ns: int) -> float:
        return _segments(bursts, self._idle_until_ns - self._idle_ns, self._idle_until_ns) * duration_ns / self._idle_ns

    def _enough(self, requests: float) -> float:
        """How many segments must be seen during the load to account for so many requests."""
        return min(requests, _AMPLE_PER_S * (self._end_ns - self._start_ns) / NS_PER_S)

    def _bursts(self, name: str, callers: Collection[str] | None = None) -> list[Burst]:
        flows = (flow for flow in self._incoming[name] if callers is None or flow.caller in callers)
        return [burst for flow in flows for burst in (flow.sent or flow.received)]

    def _without_commands(self, flow: Flow) -> Flow:
        """A smoke test or migration is no load, and a service may pass its requests on."""
        sent, received = (
            [burst for burst in bursts if not any(begin <= burst.at_ns <= end for begin, end in self._commands)]
            for bursts in (flow.sent, flow.received)
        )
        return Flow(flow.caller, flow.address, sent, received)

    def _commands_fill(self, from_ns: int, to_ns: int) -> bool:
        """Whether the plan's commands leave less than a second of this period to observe the load in."""
        taken_ns = sum(max(0, min(end, to_ns) - max(begin, from_ns)) for begin, end in self._commands)
        return taken_ns > 0 and to_ns - from_ns - taken_ns < NS_PER_S


def _segments(bursts: Iterable[Burst], after_ns: int, until_ns: int) -> int:
    return sum(burst.segments for burst in bursts if after_ns < burst.at_ns <= until_ns)


def _commands_of(fault: FaultRecord, end_ns: int) -> Iterator[Period]:
    """Yield the periods in which a fault ran a command. One that did not end lasts until `end_ns`."""
    if fault.deploy and (migration := fault.deploy.phase(MIGRATION)):
        yield migration.from_ns, migration.to_ns or end_ns
    if fault.traits.runs_command and fault.chosen and not fault.is_mark:
        begin_ns, healed_ns, quiet_s = fault.requested_ns, fault.healed_ns or end_ns, fault.figures.get(QUIET_FROM_S)
        yield begin_ns, healed_ns if quiet_s is None else begin_ns + int(quiet_s * NS_PER_S)
        if (until_s := fault.figures.get(QUIET_UNTIL_S)) is not None:
            yield begin_ns + int(until_s * NS_PER_S), healed_ns
