"""The nodes that a failover has hidden: users leave a node that fails, and do not try it again."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.delivery.account import ClassLoad, classes_of
from swarmproof.judge.kinds import ABANDONED_NODE
from swarmproof.judge.outages.baseline import Counts
from swarmproof.judge.outages.decision.background_errors import are_background
from swarmproof.judge.outages.detection import RELAPSE_S
from swarmproof.judge.traffic.addresses import Addresses
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.latency import FAILED, OK, UNKNOWN
from swarmproof.records.run.observations import Observation, tolerate_options
from swarmproof.records.run.traffic import address_of, host_and_port


@dataclass(slots=True)
class NodeLoad:
    """What all user classes together did at one address."""

    address: str
    succeeded: int = 0
    failed: int = 0
    connections: int = 0
    failed_attempts: int = 0
    #: The seconds of its last successful and its last failed request; 0 without one.
    success_s: int = 0
    failure_s: int = 0


def nodes_of(classes: Sequence[ClassLoad]) -> list[NodeLoad]:
    """Return the nodes in the order of the hosts' lists."""
    nodes: dict[str, NodeLoad] = {}
    for recorded in (user_class.recorded for user_class in classes):
        for address, counts in recorded.nodes.items():
            node = nodes.setdefault(address, NodeLoad(address))
            node.succeeded += counts[OK]
            node.failed += counts[FAILED] + counts[UNKNOWN]
            node.success_s = max(node.success_s, recorded.node_success_s[address])
            node.failure_s = max(node.failure_s, recorded.node_failure_s[address])
        for address, counts in recorded.node_attempts.items():
            node = nodes.setdefault(address, NodeLoad(address))
            node.connections += counts[OK]
            node.failed_attempts += counts[FAILED]
    return list(nodes.values())


def advice_for_failing_nodes(case: Case) -> str:
    """Return the next step if all nodes of the host's list but one failed requests without a fault; otherwise ""."""
    nodes = nodes_of(classes_of(case.latency)) if case.latency and not case.faults else []
    working = [node.address for node in nodes if node.succeeded and not node.failed]
    if len(working) != 1:
        return ""
    usual = Counts(sum(node.succeeded for node in nodes if not node.failed), 0)
    if all(are_background(Counts(node.succeeded, node.failed), usual) for node in nodes):
        return ""
    return f"only {working[0]} answered without errors; if it is the leader, define `leader_hint` in the user class"


class Nodes:
    """The nodes of hosts that list several addresses."""

    def __init__(self, case: Case, classes: Sequence[ClassLoad]) -> None:
        self._case = case
        self._all = nodes_of(classes)
        senders = [user_class for user_class in classes if not user_class.is_holding]
        self._requested = nodes_of(senders)
        accounts = (user_class.recorded.connections for user_class in senders)
        self._has_lost_connections = any(account.drops or account.abandoned for account in accounts)
        #: By address, the member that listens there, if that is known.
        self.names = dict(_members_at(case, self._all))
        #: By member, the second of its last fault.
        self._fault_s = {
            name: fault.requested_ns // NS_PER_S for fault in case.faults if fault.took_effect for name in fault.members
        }

    def observations(self) -> Iterator[Observation]:
        """Report the nodes without a fault that admitted nobody, or never served a request again after a failure."""
        closed = [node for node in self._all if node.failed_attempts and not node.connections]
        for node in closed if any(node.connections for node in self._all) else ():
            if not self._may_be_victim(node):
                what = f"accepted no connection in {plural(node.failed_attempts, 'attempt')}"
                yield self._observation(node, what, "check that node's address, and see its log")
        abandoned = self._abandoned()
        serving = [node for node in self._requested if node.success_s and node not in abandoned]
        for node in (node for node in abandoned if node not in closed):
            what = "failed its last requests and served none afterwards" if node.success_s else "failed every request"
            # A request without a reply ends its connection, so these failures were replies.
            if len(serving) == 1 and not self._has_lost_connections:
                leader = self._name(serving[0])
                what += f"; only {leader} answered without errors (if it is the leader, define `leader_hint`)"
            yield self._observation(node, what)

    def recovery_doubts(self) -> Iterator[tuple[float, Message]]:
        """Yield for how long after a fault another node failed at least, if that ended only because the users left."""
        for node in self._abandoned():
            impacts = [impact for impact in self._case.impacts if impact.first <= node.failure_s]
            if not (impacts and 0 < node.success_s <= impacts[-1].deadline_s):
                continue
            after_s = node.failure_s - impacts[-1].begin_s
            found = self._observation(node, f"failed a request after over {int(after_s)} s, and served none afterwards")
            if not Accounting(self._case).explanation(found):
                tolerance = tolerate_options("failures", [found.subject])
                step = f"see that node's log; if its users may move on, add {tolerance}"
                yield after_s, Message(found.text, step)

    def unchecked(self) -> Iterator[str]:
        for node in self._requested:
            name = self._name(node)
            if not node.succeeded:
                yield f"the node {name}: it served no request"
            elif name in self._fault_s and node.success_s <= self._fault_s[name] + 1:
                yield f"whether the node {name} serves requests after its fault: no user returned to it"

    def _abandoned(self) -> list[NodeLoad]:
        end_s = self._case.latency.span().end_s if self._case.latency else 0.0
        failed_last = (node for node in self._requested if node.failure_s and node.success_s <= node.failure_s)
        return [
            node for node in failed_last if node.success_s + 1 + RELAPSE_S < end_s and not self._may_be_victim(node)
        ]

    def _may_be_victim(self, node: NodeLoad) -> bool:
        return self.names[node.address] in self._fault_s if node.address in self.names else bool(self._fault_s)

    def _name(self, node: NodeLoad) -> str:
        return self.names.get(node.address, node.address)

    def _observation(self, node: NodeLoad, what: str, next_step: str = "") -> Observation:
        name = self._name(node)
        return Observation(ABANDONED_NODE, name, f"the node {name}, which had no fault, {what}", next_step=next_step)


def _members_at(case: Case, nodes: Sequence[NodeLoad]) -> Iterator[tuple[str, str]]:
    if case.traffic is None:
        return
    addresses = Addresses(case.traffic)
    for node in nodes:
        host, port = host_and_port(node.address)
        if port.isdecimal() and (name := addresses.member_at(address_of(host, int(port)))):
            yield node.address, name
