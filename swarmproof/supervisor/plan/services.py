"""The analysis of a plan's targets, which is made once and shared by all copies of the plan with these targets."""

import operator
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from swarmproof.faults.schedule import FaultSpec
from swarmproof.supervisor.plan.aims import Aims
from swarmproof.supervisor.plan.graph import DependencyGraph
from swarmproof.targets.tables import TargetTable
lazy from swarmproof.faults.needs import ResolvedFault, Wiring


@dataclass(frozen=True)
class Services:
    """Target tables with their dependencies (`graph`), and the faults' view of them (`aims`)."""

    # It is derived from a plan, so it takes no part when pydantic compares two plans.
    tables: tuple[TargetTable, ...] = field(compare=False)
    graph: DependencyGraph = field(compare=False)
    aims: Aims = field(compare=False)

    @classmethod
    def of(cls, tables: Sequence[TargetTable]) -> Services:
        """Analyse the tables. Raises PlacedError for an unknown reference or a dependency cycle."""
        tables = tuple(tables)
        return cls(tables, DependencyGraph(tables), Aims(tables))

    def describes(self, tables: Sequence[TargetTable]) -> bool:
        """Whether it was made from these table objects."""
        return len(tables) == len(self.tables) and all(map(operator.is_, tables, self.tables))

    def resolve(self, spec: FaultSpec) -> ResolvedFault:
        """The targets that a fault selects, and the links, disks and clocks that it needs."""
        return self.aims.resolve(spec)

    @property
    def routes(self) -> Mapping[str, set[str]]:
        """For each process with references, the targets and instances whose address it is given."""
        return self.aims.routes

    @property
    def wiring(self) -> Mapping[str, Wiring]:
        """By target name, how the plan connects it to the other targets."""
        return {profile.name: profile.wiring for profile in self.aims.profiles if profile.wiring}
