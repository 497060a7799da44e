"""Which operations a fault can be felt in: those of the clients of its target, not of other servers in the run."""

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final, NamedTuple

from swarmproof.core.registry import Registry
from swarmproof.records.measurements.roles import is_connection_attempt  # noqa: F401  (it was released here)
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


class _Target(NamedTuple):
    name: str
    kind: str
    members: frozenset[str]
    ports: frozenset[int]
    is_cluster: bool
    #: Whether it may be in use: a target depends on it, `[load] env` refers to it, or the plan fixes its ports.
    is_shared: bool
    dependencies: Sequence[str]
    #: The first word of its clients' operation names; "" if unknown, as for a command.
    protocol: str


class Clients:
    """Who talks to whom in a run, from its run.json and the `names` of all operations that ended in it."""

    def __init__(self, facts: Mapping[str, Any], names: Sequence[str]) -> None:
        self._names = tuple(names)
        info = RunInfo.from_json(facts)
        self._targets = _targets_in(info)
        ports = _ports(info.load.host or "")
        self._loaded = [target for target in self._targets if target.ports & ports]
        self._addressed = tuple(self._loaded)
        clusters = [target for target in self._targets if target.is_cluster]
        #: Of several clusters, the names of those that the users did not address. The history is not about them.
        self.other_clusters: set[str] = set()
        if len(clusters) > 1:
            written = [one for one in clusters if one.name in info.final_reads]
            self._loaded += written if self._loaded else []
            self.other_clusters = {one.name for one in clusters if one not in (*self._loaded, *written)}
        self._other_nodes = {name for one in clusters if one.name in self.other_clusters for name in one.members}

    def is_elsewhere(self, fault: FaultRecord) -> bool:
        """Whether it hit only `other_clusters`."""
        return bool(fault.members) and self._other_nodes.issuperset(fault.members)

    def is_behind_a_service(self, fault: FaultRecord) -> bool:
        """Whether the users address another target, and so reach what it hit only through that."""
        return bool(self._addressed) and not any(target in self._addressed for target in self._hit_by(fault))

    def is_on_the_way(self, fault: FaultRecord) -> bool:
        """Whether the users address what it hit, or a target that depends on that, directly or through others."""
        names = {target.name for target in self._addressed}
        for _ in self._targets:
            names |= {name for target in self._targets if target.name in names for name in target.dependencies}
        return any(target.name in names for target in self._hit_by(fault))

    def hit_all_behind(self, fault: FaultRecord, addresses: Iterable[str]) -> bool:
        """Whether it hit every member of a target that has the port of one of these addresses."""
        chosen, ports = set(fault.members), _ports(",".join(addresses))
        return any(target.members <= chosen and target.ports & ports for target in self._targets)

    def misses(self, fault: FaultRecord) -> bool:
        """Whether it hit only clusters that neither the users nor another target use."""
        hit = self._hit_by(fault)
        return bool(hit) and all(map(self._is_unused, hit))

    def affected_by(self, fault: FaultRecord) -> Affected:
        """The operations of the clients of those that were hit."""
        if not self._targets:  # nobody says what there was: the history, if there is one, is what faults are about
            of_history = self._of(WITH_HISTORY)
            return Affected(of_history or self._names, True)
        hit = self._hit_by(fault)
        if fault.kind == COMMAND and not hit:  # it may have done anything to anybody
            return Affected(self._names, self._names == self._of(WITH_HISTORY))
        hit = [target for target in hit if not self._is_unused(target)]
        found = {name for target in hit for name in self._operations_of(target)}
        operations = tuple(name for name in self._names if name in found)
        if operations:
            return Affected(operations, operations == self._of(WITH_HISTORY, operations))
        return Affected((), bool(hit) and all(target.protocol == WITH_HISTORY for target in hit))

    def _hit_by(self, fault: FaultRecord) -> list[_Target]:
        chosen = set(fault.members)
        return [target for target in self._targets if target.members & chosen]

    def _is_unused(self, target: _Target) -> bool:
        return target.name in self.other_clusters and not target.is_shared

    def _operations_of(self, target: _Target) -> Sequence[str]:
        if len(self._targets) == 1:
            return self._names
        if loaded := self._loaded:
            # One address for all users. Anything may be behind an application; our own servers call nobody.
            is_used = target in loaded or any(
                other.kind == COMMAND or other.dependencies for other in (target, *loaded)
            )
            return self._names if is_used else ()
        others = [other for other in self._targets if other is not target and not self._is_unused(other)]
        theirs = {name for other in others if other.protocol for name in self._of(other.protocol)}
        return [name for name in self._names if name not in theirs]

    def _of(self, protocol: str, names: Sequence[str] | None = None) -> tuple[str, ...]:
        return tuple(name for name in (self._names if names is None else names) if name.startswith(f"{protocol} "))


def _targets_in(info: RunInfo) -> list[_Target]:
    tables = info.stored_plan.target
    ready = {table.name or table.kind: str(table.ready or "") for table in tables}
    ready = {name: probe for name, probe in ready.items() if probe.startswith("tcp:")}  # `log:80` is no address
    shared = {table.name or table.kind for table in tables if table.ports}
    shared.update(name for one in info.targets for name in one.depends_on)
    return [
        _Target(
            target.name,
            target.kind,
            frozenset([member.name for member in target.members] or [target.name]),  # an external one has none
            _ports(",".join([target.address, *target.published])) | _ports(ready.get(target.name, "")),
            protocol=_protocol(target),
            is_cluster=target.cluster,
            is_shared=target.name in shared or target.in_load_env,
            dependencies=target.depends_on,
        )
        for target in info.targets
    ]


def _protocol(target: TargetInfo) -> str:
    if target.protocol is not None:
        return target.protocol
    return getattr(_SYSTEMS.get(target.kind), "protocol", "")  # older runs do not record it


def _ports(text: str) -> frozenset[int]:
    return frozenset(int(port) for port in _PORT.findall(text))
