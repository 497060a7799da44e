"""From a plan's [[target]] tables (or names on the command line) to targets that can be started."""

from collections.abc import Collection, Sequence

from pydantic import ValidationError

from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.routes import routes_of
from swarmproof.targets.base import Context, Target
from swarmproof.targets.clocks import refuse_without_clocks
from swarmproof.targets.disks import refuse_without_disks
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.stores.systems import NAMESPACES, PACKETS, SYSTEMS
from swarmproof.targets.tables import TABLES, ClusterTable, TargetTable
lazy from swarmproof.targets.service_links import ServiceLinks

_BY_RANK = sorted(SYSTEMS.usable(), key=lambda kind: SYSTEMS[kind].rank)
_NEED_PLAN = [kind for kind in _BY_RANK if SYSTEMS[kind].needs_plan]
#: The kinds that `swarmproof up` starts by default, and those that it starts only when they are named.
EVERYTHING = tuple(kind for kind in _BY_RANK if SYSTEMS[kind].starts_by_default)
ON_REQUEST = tuple(kind for kind in SYSTEMS if kind not in (*EVERYTHING, *_NEED_PLAN))


def build_targets(tables: Sequence[TargetTable], context: Context, isolated: Collection[str] = ()) -> list[Target]:
    """Create the targets, each followed by its companions, without starting them. Raises TargetError.

    Those named in `isolated` get network namespaces.
    """
    context = context._replace(has_other_clusters=sum(table.cluster_size is not None for table in tables) > 1)
    if context.link_control is not None:
        context = context._replace(seen_by=ServiceLinks(context.link_control, routes_of(tables)).seen_by)
    on_loopback = context._replace(hub=None)
    targets = [build(table, context if (table.name or table.kind) in isolated else on_loopback) for table in tables]
    return [one for target in targets for one in (target, *target.companions)]


def table_for(word: str) -> TargetTable:
    """A target from the command line: `envelope`, `envelope:9000` (port), `raft:5` (nodes). Errors: PlanError."""
    kind, colon, number = word.partition(":")
    kind = kind if kind in SYSTEMS else kind.replace("-", "_")
    if kind not in EVERYTHING + ON_REQUEST:
        raise PlanError(
            f"there is no target {word!r}; there are: {', '.join(EVERYTHING + ON_REQUEST)} "
            "(envelope:9000 sets the port, raft:5 the number of nodes)"
        )
    if colon and not number.isdecimal():
        raise PlanError(f"in {word!r} a number must follow the colon")
    key = "nodes" if issubclass(TABLES[kind], ClusterTable) else "port"
    if colon and key == "port" and not 0 < int(number) < 65536:
        raise PlanError(f"{word!r}: a port is a number from 1 to 65535")
    try:
        return TABLES[kind].model_validate({"kind": kind, **({key: int(number)} if colon else {})})
    except ValidationError as error:
        first = error.errors()[0]
        if first["loc"] == ("nodes",) and first["type"] == "literal_error":
            raise PlanError(f"{word!r}: a cluster has {first['ctx']['expected']} nodes") from None
        raise PlanError(": ".join([repr(word), *map(str, first["loc"]), first["msg"]])) from None


def build(table: TargetTable, context: Context) -> Target:
    if table.disk_names is not None:
        refuse_without_disks(table.name or table.kind)
        context = context._replace(disk=table.disk_names)
    if table.clock:
        refuse_without_clocks(table.name or table.kind, table.kind)
        context = context._replace(clock=True)
    with SYSTEMS.blaming(table.kind, passing=(TargetError,)):
        target = table.build(context)
        target.capabilities = table.capabilities
        if not hasattr(target, "kind"):
            target.kind = table.kind
    if context.hub is not None:
        target.packet_network = context.hub
    elif NAMESPACES in table.capabilities:
        target.capabilities = table.capabilities - {PACKETS}
    return target
