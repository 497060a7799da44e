"""Which targets of a plan its faults hit, whether that can be done, and what it needs: links, disks, clocks."""

from collections.abc import Sequence
from typing import Any

from swarmproof.faults.catalogue import CATALOGUE, SELECTORS
from swarmproof.faults.commands import COMMAND
from swarmproof.faults.fault import CLUSTER_KINDS
from swarmproof.faults.preconditions import Victim, check_fit, needed_disk, needed_links
from swarmproof.faults.schedule import FaultMistake
from swarmproof.faults.selection import CLUSTER_SELECTORS, full_name, split_target
from swarmproof.plan.fault_table import FaultTable
from swarmproof.targets.cluster import node_names
from swarmproof.targets.disks import STRICT, Names
from swarmproof.targets.tables import ClusterTable, CommandTable, TargetTable


class Aims:
    """The targets of a plan, as its faults see them."""

    def __init__(self, targets: Sequence[TargetTable]) -> None:
        self._targets = targets
        self._clusters = [table for table in targets if isinstance(table, ClusterTable)]
        self._singles = [table for table in targets if not isinstance(table, ClusterTable)]
        self._nodes = {
            _name(table): node_names(_name(table), table.nodes, table.kind)
            for table in targets
            if isinstance(table, ClusterTable)
        }

    def check_names(self) -> None:
        """Errors: ValueError when two clusters, or two processes of one name, would start."""
        if len(self._clusters) > 1:
            raise ValueError(
                f"a run has one history, so it can have one cluster, not {' and '.join(map(_name, self._clusters))}; "
                "give each a plan of its own, and see them side by side with `swarmproof compare`"
            )
        names = self._processes()
        for name in names:
            if names.count(name) > 1:
                raise ValueError(f"two targets would have a process {name!r}; give one of them another `name`")

    def check(self, fault: FaultTable) -> None:
        """Whether it has something to hit, and can be done to that. Errors: FaultMistake."""
        if fault.kind == COMMAND:
            return
        wanted, cluster = split_target(fault.target)
        what = f"{fault.kind} {wanted}"
        if cluster is not None and cluster not in self._nodes:
            raise FaultMistake(f"{what} of {cluster}: there is no cluster {cluster!r} here")
        if wanted in CLUSTER_SELECTORS and not self._clusters:
            raise FaultMistake(f"{what} needs a [[target]] of kind {' or '.join(CLUSTER_KINDS)}")
        if wanted not in CLUSTER_SELECTORS and wanted != "all" and not self.hit_by(fault):
            names = self._processes()
            if not names:
                raise FaultMistake(
                    f"{what} has nothing to hit: no server is started here; name its command in a [[target]], as "
                    "`swarmproof new plan` does"
                )
            words = ", ".join([*(SELECTORS if self._clusters else ["all"]), *names])
            raise FaultMistake(f"{what} has nothing to hit; the targets here are: {words}")
        cluster_hit = _victim(self._clusters[0]) if self._clusters else None
        check_fit(fault.spec(), [_victim(table) for table in self.hit_by(fault)], cluster_hit)
        if any(wanted in table.companions for table in self._clusters):
            self._check_companion(fault, wanted)

    def hit_by(self, fault: FaultTable) -> Sequence[TargetTable]:
        """The targets that it hits."""
        wanted, _ = split_target(fault.target)
        if wanted in CLUSTER_SELECTORS:
            return self._clusters[:1]
        if wanted == "all":
            return self._clusters[:1] or self._targets
        if alone := [table for table in self._singles if wanted == _name(table)]:
            return alone
        if helped := [table for table in self._clusters if wanted in table.companions]:
            return helped
        node = full_name(wanted, self._nodes)
        return [table for table in self._clusters if node in self._nodes[_name(table)]] or [
            table for table in self._clusters if table.nodes == 1 and wanted == _name(table)
        ]

    def with_links(self, faults: Sequence[FaultTable]) -> list[TargetTable]:
        """The targets, those with links that have a fault which needs them. Nobody else pays for a proxy."""
        needed: dict[int, set[str]] = {}
        for fault in faults:
            if links := self._links_for(fault):
                for table in self.hit_by(fault):
                    needed.setdefault(id(table), set()).add(links)
        tables: list[TargetTable] = []
        for table in self._targets:
            wanted = table.link_kinds | needed.get(id(table), set())
            value: Any = True if len(wanted) == 2 else next(iter(wanted), False)
            tables.append(table.model_copy(update={"links": value}))
        return tables

    def with_all_needed(self, faults: Sequence[FaultTable]) -> list[TargetTable]:
        """The same, with disks and clocks where a fault needs them."""
        disks: dict[int, set[Names]] = {}
        clocks: set[int] = set()
        for fault in faults:
            for table in self.hit_by(fault):
                if CATALOGUE[fault.kind].needs_clock:
                    clocks.add(id(table))
                if names := needed_disk(fault.spec(), _victim(table)):
                    disks.setdefault(id(table), set()).add(names)
        tables: list[TargetTable] = []
        for table, linked in zip(self._targets, self.with_links(faults), strict=True):
            wanted = disks.get(id(table), set())
            disk = {"disk": STRICT if STRICT in wanted else True} if wanted else {}
            clock = {"clock": True} if id(table) in clocks else {}
            tables.append(linked.model_copy(update={**disk, **clock}))
        return tables

    def _processes(self) -> list[str]:
        """The names of all that would start."""
        names = [_name(table) for table in self._singles]
        names += [name for nodes in self._nodes.values() for name in nodes]
        return names + [name for table in self._clusters for name in table.companions]

    def _links_for(self, fault: FaultTable) -> str | None:
        """Which links a fault acts on; None for most."""
        return needed_links(fault.spec(), [_victim(table) for table in self.hit_by(fault)])

    def _check_companion(self, fault: FaultTable, name: str) -> None:
        """Errors: FaultMistake for what only nodes can suffer, such as Sentinels, which are none."""
        kind = CATALOGUE[fault.kind]
        if self._links_for(fault):
            raise FaultMistake(f"{fault.kind} {name}: there are no links before {name}")
        if kind.needs_clock:
            raise FaultMistake(f"{fault.kind} {name}: only the nodes of a cluster have clocks that can be set")
        if kind.needs_data:
            raise FaultMistake(f"{fault.kind} {name}: {name} keeps no data of the load")


def _name(table: TargetTable) -> str:
    return table.name or table.kind


def _victim(table: TargetTable) -> Victim:
    has_data = table.data is not None if isinstance(table, CommandTable) else isinstance(table, ClusterTable)
    return Victim(table.kind, table.nodes if isinstance(table, ClusterTable) else 1, has_data, _name(table))
