"""The nodes that a failover has hidden: users leave a node that fails, and do not try it again."""

from collections.abc import Iterator, Sequence

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.checks.load.account import ClassLoad
from swarmproof.judge.observations.rules import ABANDONED_NODE
from swarmproof.judge.outages.detection import RELAPSE_S
from swarmproof.records.run.observations import Observation


class Nodes:
    """The nodes of hosts that list several addresses."""

    def __init__(self, case: Case, classes: Sequence[ClassLoad]) -> None:
        members = case.traffic.members if case.traffic else ()
        self._names = {address: member.name for member in members for address in member.addresses}
        self._end_s = case.latency.span().end_s if case.latency else 0.0
        #: By member, the second of its last fault.
        self._fault_s = {
            name: fault.requested_ns // NS_PER_S for fault in case.faults if fault.took_effect for name in fault.members
        }
        #: By address, the seconds of its last success and its last failure; 0 without one.
        self._last_s: dict[str, tuple[int, int]] = {}
        for recorded in (user_class.recorded for user_class in classes if not user_class.is_holding):
            for address in recorded.nodes:
                success_s, failure_s = self._last_s.get(address, (0, 0))
                self._last_s[address] = (
                    max(success_s, recorded.node_success_s[address]),
                    max(failure_s, recorded.node_failure_s[address]),
                )

    def observations(self) -> Iterator[Observation]:
        """Report the nodes without a fault that never served a request again after a failure."""
        for address, (success_s, failure_s) in sorted(self._last_s.items()):
            name = self._names.get(address, address)
            may_be_victim = name in self._fault_s or (self._fault_s and address not in self._names)
            if failure_s and success_s <= failure_s and success_s + 1 + RELAPSE_S < self._end_s and not may_be_victim:
                what = "failed its last requests and served none afterwards" if success_s else "failed every request"
                yield Observation(ABANDONED_NODE, name, f"the node {name}, which had no fault, {what}")

    def unchecked(self) -> Iterator[str]:
        for address, (success_s, _) in sorted(self._last_s.items()):
            name = self._names.get(address, address)
            if not success_s:
                yield f"the node {name}: it served no request"
            elif success_s <= self._fault_s.get(name, -1) + 1:
                yield f"whether the node {name} serves requests after its fault: no user returned to it"
