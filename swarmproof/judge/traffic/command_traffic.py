"""Keeps the traffic of the plan's own commands, such as smoke tests and migrations, from counting as load.

Their connections are too short to have a known caller, and a service may pass their requests on. So while one of them
runs, only the users' own connections count.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.traffic.reach import LATE_NS
from swarmproof.records.run.deploys import MIGRATION, Period
from swarmproof.records.run.faults import QUIET_FROM_S, QUIET_UNTIL_S, FaultRecord
from swarmproof.records.run.traffic import LOAD, Burst, Flow, Traffic

#: With less time between the commands, the absence of traffic shows nothing.
_MIN_CLEAR_NS: Final = NS_PER_S
#: The kernel dates a segment by its timer ticks, so it may seem older than its command.
_TICK_NS: Final = 10_000_000


class CommandPeriods:
    """When the commands of these faults may have caused traffic. One that did not end lasts until `end_ns`."""

    def __init__(self, faults: Iterable[FaultRecord], end_ns: int) -> None:
        periods = (period for fault in faults for period in _periods_of(fault, end_ns))
        self._periods = sorted((begin - _TICK_NS, end + LATE_NS) for begin, end in periods)

    def cover(self, from_ns: int, to_ns: int) -> bool:
        """Whether they leave too little of this period to observe the load in it."""
        clear_ns, at_ns = 0, from_ns
        for begin, end in self._periods:
            if begin < to_ns and end > at_ns:
                clear_ns, at_ns = clear_ns + max(begin - at_ns, 0), end
        return at_ns > from_ns and clear_ns + max(to_ns - at_ns, 0) < _MIN_CLEAR_NS

    def removed_from(self, traffic: Traffic) -> Traffic:
        flows = [
            one
            if one.caller == LOAD
            else Flow(one.caller, one.address, self._clear(one.sent), self._clear(one.received))
            for one in traffic.flows
        ]
        return replace(traffic, flows=flows)

    def _clear(self, bursts: list[Burst]) -> list[Burst]:
        return [one for one in bursts if not any(begin <= one.at_ns <= end for begin, end in self._periods)]


def _periods_of(fault: FaultRecord, end_ns: int) -> Iterator[Period]:
    if fault.deploy and (migration := fault.deploy.phase(MIGRATION)):
        yield migration.from_ns, migration.to_ns or end_ns
    if fault.kind != "command" or not fault.chosen:
        return
    begin_ns, healed_ns = fault.requested_ns, fault.healed_ns or end_ns
    if (quiet_s := fault.figures.get(QUIET_FROM_S)) is None:
        yield begin_ns, healed_ns
        return
    yield begin_ns, begin_ns + int(quiet_s * NS_PER_S)
    if (until_s := fault.figures.get(QUIET_UNTIL_S)) is not None:
        yield begin_ns + int(until_s * NS_PER_S), healed_ns
