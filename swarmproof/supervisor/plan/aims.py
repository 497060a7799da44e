"""Applies faults to the target tables of a plan: the targets that each selects, and the settings that they need."""

from collections.abc import Sequence
from functools import cached_property
from typing import Final

from swarmproof.faults.schedule import FaultMistake, FaultSpec
from swarmproof.supervisor.plan.fault_table import FaultTable
from swarmproof.supervisor.plan.routes import routes_of
from swarmproof.targets.disks import STRICT
from swarmproof.targets.tables import TargetTable
lazy from swarmproof.faults.applicability import check_applicable
lazy from swarmproof.faults.needs import ResolvedFault, TargetProfile, Wiring, resolve_fault

#: More would not start on one machine, and checking their references would take long.
_MAX_PROCESSES: Final = 1_024


class Aims:
    """Resolves and checks faults against a list of target tables. Each fault is resolved once."""

    def __init__(self, targets: Sequence[TargetTable]) -> None:
        self._targets = targets
        self._faults: dict[FaultSpec, ResolvedFault] = {}

    @cached_property
    def routes(self) -> dict[str, set[str]]:
        return routes_of(self._targets)

    @cached_property
    def profiles(self) -> list[TargetProfile]:
        return [self._profile(table) for table in self._targets]

    def _profile(self, table: TargetTable) -> TargetProfile:
        nodes = table.names_among(self._targets)
        wiring = Wiring(
            has_port=bool({"port", "nodes"} & set(table.reference_fields)),
            networks=table.own_networks,
            instances=set(table.instance_fields),
            routes={node: self.routes[node] for node in nodes if node in self.routes},
        )
        is_cluster, companions = bool(table.cluster_size), table.companions
        return TargetProfile(
            target_name(table), table.kind, nodes, is_cluster, table.capabilities, True, companions, wiring
        )

    def resolve(self, spec: FaultSpec) -> ResolvedFault:
        if spec not in self._faults:
            self._faults[spec] = resolve_fault(spec, self.profiles)
        return self._faults[spec]

    def check_names(self) -> None:
        """Raise ValueError if there are too many processes, or two would have the same name."""
        names = [name for table in self._targets for name in (*table.names_among(self._targets), *table.companions)]
        if len(names) > _MAX_PROCESSES:
            raise ValueError(f"the targets have {len(names)} nodes and instances; a plan may have {_MAX_PROCESSES}")
        for name in names:
            if names.count(name) > 1:
                raise ValueError(f"two targets would have a process {name!r}; give one of them another `name`")

    def check(self, fault: FaultTable) -> None:
        """Raise FaultMistake if the fault selects nothing, or its targets do not support it."""
        spec = fault.spec()
        check_applicable(self.resolve(spec), self.profiles)
        if version := spec.version:
            try:
                for table in self.hit_by(fault):
                    table.check_version(version)
            except ValueError as error:
                raise FaultMistake(f"{spec.kind} {spec.target}: {error}") from error

    def hit_by(self, fault: FaultTable) -> Sequence[TargetTable]:
        """The targets that the fault selects; none if its `target` is only a label, as for a `command` fault."""
        resolved = self.resolve(fault.spec())
        return [table for table in self._targets if resolved.affects(target_name(table))]

    def links_for(self, fault: FaultTable) -> str | None:
        """The links that the fault acts on: "peers", "clients", or None if it does not affect the network."""
        return self.resolve(fault.spec()).links

    def source_of(self, spec: FaultSpec) -> TargetTable:
        """The target that the option `from` of a checked fault names."""
        source = self.resolve(spec).source
        return next(table for table, profile in zip(self._targets, self.profiles, strict=True) if profile is source)

    def with_links(self, faults: Sequence[FaultTable]) -> list[TargetTable]:
        """All targets, with `links` enabled where a fault needs them. The others are spared the cost of a proxy."""
        resolved = [self.resolve(fault.spec()) for fault in faults]
        return [
            with_links(table, {*table.link_kinds, *(one.links for one in faults_on(table, resolved) if one.links)})
            for table in self._targets
        ]

    def with_all_needed(self, faults: Sequence[FaultTable]) -> list[TargetTable]:
        """All targets, with `links`, `disk` and `clock` enabled where a fault needs them."""
        resolved = [self.resolve(fault.spec()) for fault in faults]
        tables = []
        for table in self.with_links(faults):
            disks = {fault.disks.get(target_name(table)) for fault in resolved}
            disk = {"disk": STRICT if STRICT in disks else True} if any(disks) else {}
            clock = table.clock or any(fault.needs_clock for fault in faults_on(table, resolved))
            tables.append(table.model_copy(update={**disk, "clock": clock}))
        return tables


def faults_on(table: TargetTable, faults: Sequence[ResolvedFault]) -> list[ResolvedFault]:
    return [fault for fault in faults if fault.affects(target_name(table))]


def with_links(table: TargetTable, kinds: set[str]) -> TargetTable:
    return table.model_copy(update={"links": len(kinds) == 2 or next(iter(kinds), False)})


def target_name(table: TargetTable) -> str:
    return table.name or table.kind
