"""Which targets of a plan its faults hit, whether that can be done, and what it needs: links, disks, clocks."""

from collections.abc import Sequence
from typing import Final

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.fault import has_own_network
from swarmproof.faults.preconditions import Victim, check_fit, needed_disk, needed_links, no_route
from swarmproof.faults.schedule import FaultMistake, FaultSpec
from swarmproof.faults.selection import Service, resolve
from swarmproof.plan.fault_table import FaultTable
from swarmproof.plan.routes import routes_of
from swarmproof.runtime.errors import NoSuchTarget
from swarmproof.stores.systems import CLOCK, LEADER
from swarmproof.targets.disks import STRICT
from swarmproof.targets.tables import TargetTable

#: More would not start on one machine, and checking their references would take long.
_MAX_PROCESSES: Final = 1_024


class Aims:
    """The targets of a plan, as its faults see them."""

    def __init__(self, targets: Sequence[TargetTable]) -> None:
        self._targets = targets
        self._clusters = [table for table in targets if table.cluster_size]
        self._services = [self._service(table) for table in targets]

    def check_names(self) -> None:
        """Errors: ValueError if there are too many processes, or two would have the same name."""
        names = [name for service in self._services for name in (*service.nodes, *service.companions)]
        if len(names) > _MAX_PROCESSES:
            raise ValueError(f"the targets have {len(names)} nodes and instances; a plan may have {_MAX_PROCESSES}")
        for name in names:
            if names.count(name) > 1:
                raise ValueError(f"two targets would have a process {name!r}; give one of them another `name`")

    def check(self, fault: FaultTable) -> None:
        """Errors: FaultMistake if the fault selects nothing, or its targets do not support it."""
        if not CATALOGUE[fault.kind].hits_members:
            return
        if not self._targets:
            raise FaultMistake(
                f"{fault.kind} {fault.target}: the plan starts no server; add a [[target]] with its command, as "
                "`swarmproof new plan` does"
            )
        try:
            _, node = resolve(self._services, fault.spec().selection)
        except NoSuchTarget as error:
            raise FaultMistake(f"{fault.kind} {fault.target}: {error}") from error
        hit = self.hit_by(fault)
        clusters = [table for table in hit if table.cluster_size] or self._clusters
        check_fit(fault.spec(), [_victim(table) for table in hit], _victim(clusters[0]) if len(clusters) == 1 else None)
        if node is not None and node in hit[0].companions:
            self._check_companion(fault, node)
        if self.links_for(fault) and all(has_own_network(table.capabilities) for table in hit):
            self._check_neighbours(fault.spec(), hit, node)
            return
        if self.links_for(fault) and not any({"port", "nodes"} & set(table.reference_fields) for table in hit):
            raise FaultMistake(
                f"{fault.kind} {fault.target}: {_name(hit[0])} has no known port; for the connections that it makes, "
                f"name the other service as the target and add from={_name(hit[0])}"
            )
        if fault.spec().source:
            self._check_source(fault.spec(), hit[0], node)

    def hit_by(self, fault: FaultTable) -> Sequence[TargetTable]:
        """The targets that it selects; none if its `target` is only a label, as for a `command` fault."""
        try:
            return [self._targets[place] for place in resolve(self._services, fault.spec().selection)[0]]
        except NoSuchTarget:
            return []

    def with_links(self, faults: Sequence[FaultTable]) -> list[TargetTable]:
        """The targets, those with links that have a fault which needs them. Nobody else pays for a proxy."""
        needs = [(links, self.hit_by(fault)) for fault in faults if (links := self.links_for(fault))]
        tables = []
        for table in self._targets:
            wanted = table.link_kinds | {links for links, hit in needs if table in hit}
            tables.append(table.model_copy(update={"links": len(wanted) == 2 or next(iter(wanted), False)}))
        return tables

    def with_all_needed(self, faults: Sequence[FaultTable]) -> list[TargetTable]:
        """The same, with disks and clocks where a fault needs them."""
        hits = [(fault, self.hit_by(fault)) for fault in faults]
        tables = []
        for table, linked in zip(self._targets, self.with_links(faults), strict=True):
            own = [fault for fault, hit in hits if table in hit]
            disks = {needed_disk(fault.spec(), _victim(table)) for fault in own}
            disk = {"disk": STRICT if STRICT in disks else True} if any(disks) else {}
            clock = table.clock or any(CLOCK in CATALOGUE[fault.kind].requires for fault in own)
            tables.append(linked.model_copy(update={**disk, "clock": clock}))
        return tables

    def _service(self, table: TargetTable) -> Service:
        if not table.cluster_size:
            return Service(_name(table), table.member_names, companions=table.companions)
        nodes = table.names_among(self._targets)
        return Service(_name(table), nodes, True, LEADER in table.capabilities, table.companions)

    def links_for(self, fault: FaultTable) -> str | None:
        """Which links a fault acts on; None for most."""
        return needed_links(fault.spec(), [_victim(table) for table in self.hit_by(fault)])

    def source_of(self, spec: FaultSpec) -> TargetTable:
        """The target that the `from` of a checked fault names."""
        return self._targets[resolve(self._services, f"all of {spec.source}")[0][0]]

    def _resolve_source(self, spec: FaultSpec) -> tuple[int, str | None]:
        try:
            (place, *_), instance = resolve(self._services, f"all of {spec.source}")
        except NoSuchTarget as error:
            raise FaultMistake(f"{spec.what}: {error}") from error
        return place, instance

    def _check_neighbours(self, spec: FaultSpec, hit: Sequence[TargetTable], node: str | None) -> None:
        """Errors: FaultMistake unless the selected containers share a network with the other side."""
        others = [table for table in self._targets if hit != [table] or len(table.member_names) > 1]
        if spec.source:
            place, instance = self._resolve_source(spec)
            others = [self._targets[place]]
            if others == hit and (instance == node or len(hit[0].member_names) == 1):
                raise FaultMistake(f"{spec.what}: `from` must name another service than {spec.source}")
        if not any(table.own_networks & other.own_networks for table in hit for other in others):
            raise FaultMistake(
                f"{spec.what}: {node or _name(hit[0])} shares no network of its compose file with "
                f"{spec.source or 'another service'}; network faults act only between such services"
            )

    def _check_source(self, spec: FaultSpec, table: TargetTable, node: str | None) -> None:
        """Errors: FaultMistake unless the source gets the address of `node`, or of any node of `table`."""
        place, instance = self._resolve_source(spec)
        if self._targets[place] is table:
            raise FaultMistake(f"{spec.what}: `from` must name another service than {_name(table)}")
        referred = routes_of(self._targets).get(instance or self._services[place].nodes[0], set())
        if referred.isdisjoint([_name(table), *([node] if node else table.instance_fields)]):
            raise FaultMistake(no_route(spec, _victim(table)))

    def _check_companion(self, fault: FaultTable, name: str) -> None:
        """Errors: FaultMistake. A companion process has neither the links nor the capabilities of its cluster."""
        if lacking := ["links"] if self.links_for(fault) else CATALOGUE[fault.kind].requires:
            raise FaultMistake(f"{fault.kind} {name}: {name} is not a node of the cluster, and has no {lacking[0]}")


def _name(table: TargetTable) -> str:
    return table.name or table.kind


def _victim(table: TargetTable) -> Victim:
    nodes = table.cluster_size or len(table.member_names)
    return Victim(table.kind, nodes, name=_name(table), capabilities=table.capabilities)
