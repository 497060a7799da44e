"""The supervisor's part in the final reads: wait for the cluster, then have everything read by the class that wrote it.

Keys that a built-in client wrote to the plan's cluster are read by the supervisor, which has the same client. That
saves starting a process.
"""

from collections.abc import Callable, Sequence
from typing import Any, Final

from swarmproof.launcher.locust_process import LocustFleet
from swarmproof.records.existing_clusters import UNSUPPORTED, read_clusters
from swarmproof.records.periods import show_s
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.workloads import KEYS
from swarmproof.records.writers import Written, store_names, written_in
from swarmproof.report.printer import Printer
from swarmproof.running.final_reads import describe, read_everything
from swarmproof.running.own_reads import read_stores
from swarmproof.running.store_nodes import is_same_database, members_at, nodes_left_out
from swarmproof.running.supervisor import Supervisor
from swarmproof.targets.base import Target
from swarmproof.targets.cluster import ClusterTarget

ALL_BACK_WITHIN_S: Final = 30.0
LAST_WRITE_WITHIN_S: Final = 15.0
REPLICATED_WITHIN_S: Final = 5.0


def read_back(
    supervisor: Supervisor, fleet: LocustFleet, run: RunDirectory, say: Callable[[str], None]
) -> dict[str, Any]:
    """`final_reads` of run.json. Call it when all faults are healed. Errors: HistoryError, OSError."""
    cluster = next(iter(supervisor.clusters), None)  # there is one at most: a run has one history
    late = _wait_for(cluster, supervisor, say) if cluster else []
    stores = written_in(run)
    hosts = [store.writer.host for store in stores if store.writer]
    reads: dict[str, Any] = {}
    if cluster and (keys := _take_keys(cluster, stores)):
        reads[cluster.name] = read_everything(cluster, keys, supervisor.history)
        _add_late(reads[cluster.name], late, cluster.outdated_readers(late))
    stores = [store for store in stores if store.names]
    for store in stores:
        store.settled = cluster is not None and _is_at(cluster, store)
    must_clean = any(one.is_pending for one in read_clusters(run))  # the process of the final reads does that, too
    answers = read_stores(fleet, run, stores) if stores or must_clean else []
    for name, store, found in zip(store_names(stores), stores, answers, strict=True):
        if store.writer:
            nodes = members_at(store.writer.host, supervisor.targets)
            _name_nodes(found, store, nodes, supervisor.targets)
            if cluster and store.settled:
                outdated = {cluster.member_of(number).name for number in cluster.outdated_readers(late)}
                _add_late(found, late, [number for number, node in enumerate(nodes, 1) if node in outdated])
            for node in nodes_left_out(store.writer.host, hosts, supervisor.targets):
                found.setdefault("unread", {})[node] = "is not in the users' host; list all nodes in [load] host"
        wanted = cluster.name if cluster and store.settled and cluster.name not in reads else name
        reads[wanted if wanted not in reads else f"{wanted}-{len(reads) + 1}"] = found
    for name, found in reads.items():
        for line in describe(found):
            say(f"{name}: {line}" if len(reads) > 1 else line)
    return reads


def print_preflight(run: RunDirectory, printer: Printer) -> None:
    """What Locust found at existing clusters before the load."""
    for cluster in read_clusters(run):
        for line in cluster.preflight_lines():
            printer.say(line)
        for line in cluster.warnings:
            printer.warn(line)


def print_cleanup(run: RunDirectory, printer: Printer) -> None:
    """What became of the run's data in existing clusters."""
    for cluster in read_clusters(run):
        if cluster.cleanup != UNSUPPORTED:
            (printer.warn if cluster.removed is None else printer.say)(cluster.cleanup_line())


def _wait_for(cluster: ClusterTarget, supervisor: Supervisor, say: Callable[[str], None]) -> list[str]:
    """Wait until all nodes are back and have replicated one more write; the names of those that have not."""
    if silent := cluster.wait_until_all_answer(ALL_BACK_WITHIN_S, skip_the_dead=True):
        say(f"not back within {show_s(ALL_BACK_WITHIN_S)}: {', '.join(silent)}")
    supervisor.last_write(cluster, LAST_WRITE_WITHIN_S)
    return cluster.wait_until_all_answer(REPLICATED_WITHIN_S, skip_the_dead=True)


def _is_at(cluster: ClusterTarget, store: Written) -> bool:
    return store.writer is None or all(members_at(store.writer.host, [cluster]))


def _take_keys(cluster: ClusterTarget, stores: Sequence[Written]) -> list[str]:
    """Remove from `stores` the keys that the supervisor's client can read, and return them."""
    keys: set[str] = set()
    for store in stores:
        writer = store.writer
        same_client = writer is None or (writer.built_in and is_same_database(writer.host, cluster))
        if same_client and _is_at(cluster, store) and not store.isolated:
            keys.update(store.names.pop(KEYS, ()))
    return sorted(keys)


def _add_late(found: dict[str, Any], late: Sequence[str], outdated: Sequence[int]) -> None:
    if outdated:
        found["late"] = sorted({*found.get("late", ()), *late})
        found["outdated_nodes"] = sorted({*found.get("outdated_nodes", ()), *outdated})


def _name_nodes(found: dict[str, Any], store: Written, nodes: Sequence[str], targets: Sequence[Target]) -> None:
    """Users number nodes by their place in the host. Call them as the plan does, whose n1 may be something else."""
    taken = {member.name for target in targets for member in target.members}
    names = {}
    for number, (host, port) in enumerate(store.writer.host.addresses if store.writer else (), 1):
        plain = f"n{number}"
        node = nodes[number - 1] if nodes.count(nodes[number - 1]) == 1 else ""
        names[plain] = node or (f"{host}:{port}" if plain in taken else plain)
    if all(plain == name for plain, name in names.items()):
        return
    found["node_names"] = {plain[1:]: name for plain, name in names.items()}
    for field in found.keys() & {"nodes", "unread"}:
        found[field] = {names.get(node, node): value for node, value in found[field].items()}
    if "late" in found:
        found["late"] = [names.get(node, node) for node in found["late"]]
