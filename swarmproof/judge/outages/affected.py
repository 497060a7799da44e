"""Which operations a fault can be felt in: those of the clients of its target, not of other servers in the run."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from swarmproof.core.network.local_hosts import leads_to_loopback
from swarmproof.core.registry import Registry
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.run_info import RunInfo, TargetInfo

#: The protocol whose operations are written down one by one, in the history.
WITH_HISTORY: Final = "kv"
COMMAND: Final = "command"

#: The judge does not import the targets, so it reads their descriptors without knowing the type.
_SYSTEMS: Final = Registry("swarmproof.systems", object)
_PORT: Final = re.compile(r":(\d{1,5})(?=[,/?]|$)")


class Affected(NamedTuple):
    """Names of operations in the latencies; none when nobody can say which. `in_history`: the history has them all."""

    operations: tuple[str, ...]
    in_history: bool


class Clients:
    """Who talks to whom in a run, from its run.json and the `names` of all operations that ended in it."""

    def __init__(self, facts: Mapping[str, Any], names: Sequence[str]) -> None:
        self._names = tuple(names)
        info = RunInfo.from_json(facts)
        self._targets, self._tables = info.targets, info.stored_plan.target
        self._addressed = {target.name for target in self._listening_at(info.load.host or "")}
        clusters = {target.name for target in self._targets if target.cluster}
        clusters = clusters if len(clusters) > 1 else set()
        written = clusters.intersection(info.final_reads)
        self._loaded = self._addressed | written if self._addressed else set()
        #: Of several clusters, the names of those that the users did not address. The history is not about them.
        self.other_clusters = clusters - self._addressed - written
        # A cluster may be in use if the plan fixes its ports, a target depends on it, or `[load] env` refers to it.
        self._unused = self.other_clusters - {table.name or table.kind for table in self._tables if table.ports}
        self._unused -= {name for target in self._targets for name in target.depends_on}
        self._unused -= {target.name for target in self._targets if target.in_load_env}

    def is_elsewhere(self, fault: FaultRecord) -> bool:
        """Whether it hit only `other_clusters`."""
        nodes = {name for target in self._targets if target.name in self.other_clusters for name in _members(target)}
        return bool(fault.members) and nodes.issuperset(fault.members)

    def is_behind_a_service(self, fault: FaultRecord) -> bool:
        """Whether the users address another target, and so reach what it hit only through that."""
        return bool(self._addressed) and not any(target.name in self._addressed for target in self._hit_by(fault))

    def is_on_the_way(self, fault: FaultRecord) -> bool:
        """Whether the users address what it hit, or a target that depends on that, directly or through others."""
        names = set(self._addressed)
        for _ in self._targets:
            names |= {name for target in self._targets if target.name in names for name in target.depends_on}
        return any(target.name in names for target in self._hit_by(fault))

    def hit_all_behind(self, fault: FaultRecord, addresses: Iterable[str]) -> bool:
        """Whether it hit every member of a target that has the port of one of these addresses."""
        return any(
            (target.member_names_at(fault.requested_ns) or {target.name}) <= set(fault.members)
            for target in self._listening_at(",".join(addresses))
        )

    def ended_all_pods(self, fault: FaultRecord, addresses: Collection[str]) -> bool:
        """Whether it ended every pod behind these addresses. Unlike a process, a pod can vanish without a reset."""
        entered = [target for target in self._targets if any(map(target.is_entered_at, addresses))]
        pods = {name for target in entered for name in target.member_names_at(fault.requested_ns)}
        return fault.ends_nodes and bool(pods) and pods <= set(fault.members)

    def is_target(self, address: str) -> bool:
        """Whether a `host:port` is known to belong to a target."""
        if leads_to_loopback(address.rpartition(":")[0].strip("[]")):
            return any(self._listening_at(address)) or any(target.is_entered_at(address) for target in self._targets)
        return any(
            target.is_entered_at(address) or address in re.split("[/,@]", target.address) for target in self._targets
        )

    def misses(self, fault: FaultRecord) -> bool:
        """Whether it hit only clusters that neither the users nor another target use."""
        hit = self._hit_by(fault)
        return bool(hit) and all(target.name in self._unused for target in hit)

    def affected_by(self, fault: FaultRecord) -> Affected:
        """The operations of the clients of those that were hit."""
        if not self._targets:  # nobody says what there was: the history, if there is one, is what faults are about
            return Affected(self._of(WITH_HISTORY) or self._names, True)
        hit = self._hit_by(fault)
        may_hit_anything = fault.traits.runs_command or fault.traits.is_spike
        if may_hit_anything and not hit:
            return Affected(self._names, self._names == self._of(WITH_HISTORY))
        hit = [target for target in hit if target.name not in self._unused]
        found = {name for target in hit for name in self._operations_of(target)}
        operations = tuple(name for name in self._names if name in found)
        if operations:
            return Affected(operations, found.issubset(self._of(WITH_HISTORY)))
        return Affected((), bool(hit) and all(_protocol(target) == WITH_HISTORY for target in hit))

    def _hit_by(self, fault: FaultRecord) -> list[TargetInfo]:
        return [target for target in self._targets if _members(target).intersection(fault.members)]

    def _listening_at(self, addresses: str) -> Iterator[TargetInfo]:
        for target in self._targets:
            probes = (str(table.ready) for table in self._tables if (table.name or table.kind) == target.name)
            probed = (probe for probe in probes if re.match(r"tcp:|http:\d", probe))  # `log:80` is no address
            if _ports(",".join([target.address, *target.published, *probed])) & _ports(addresses):
                yield target

    def _operations_of(self, target: TargetInfo) -> Sequence[str]:
        if target.name in self._loaded:
            return self._names
        if loaded := [other for other in self._targets if other.name in self._loaded]:
            # One address for all users. Anything may be behind an application; our own servers call nobody.
            return self._names if any(other.kind == COMMAND or other.depends_on for other in (target, *loaded)) else ()
        others = [other for other in self._targets if other is not target and other.name not in self._unused]
        theirs = {name for protocol in map(_protocol, others) if protocol for name in self._of(protocol)}
        return [name for name in self._names if name not in theirs]

    def _of(self, protocol: str) -> tuple[str, ...]:
        return tuple(name for name in self._names if name.startswith(f"{protocol} "))


def _members(target: TargetInfo) -> set[str]:
    return {member.name for member in target.members} or {target.name}  # an external one has none


def _protocol(target: TargetInfo) -> str:
    if target.protocol is not None:
        return target.protocol
    return getattr(_SYSTEMS.get(target.kind), "protocol", "")  # older runs do not record it


def _ports(text: str) -> frozenset[int]:
    return frozenset(int(port) for port in _PORT.findall(text))
