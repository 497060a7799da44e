"""The final reads of stores, as the supervisor sees them: what is to be read, and which nodes the results are about."""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, Final

from swarmproof.core.details import wants_details
from swarmproof.records.histories.writers import Written, store_names, written_in
from swarmproof.records.periods import show_s
from swarmproof.records.run.existing_clusters import UNSUPPORTED, read_clusters
from swarmproof.records.run.run_info import FinalRead
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.text.printer import Printer
from swarmproof.supervisor.launcher.locust_process import LocustFleet
from swarmproof.supervisor.reads.read_job import read_stores
from swarmproof.supervisor.reads.store_nodes import members_at, nodes_left_out, with_all_nodes
from swarmproof.supervisor.testbed import Testbed
from swarmproof.targets.base import Target
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.leader_watch import LEADER
from swarmproof.targets.runtime.process import State

ALL_BACK_WITHIN_S: Final = 30.0
LAST_WRITE_WITHIN_S: Final = 15.0
REPLICATED_WITHIN_S: Final = 5.0


def read_back(
    testbed: Testbed,
    fleet: LocustFleet,
    run: RunDirectory,
    say: Callable[[str], None],
    late: dict[str, list[str]] | None = None,
    *,
    read: Callable[[Sequence[Written]], list[dict[str, Any]]] | None = None,
) -> dict[str, Any]:
    """Have all stores read, print the results, and return `final_reads` of run.json. The faults must be healed.

    `late` is the result of `wait_for_clusters`. `read` does the reading; by default a new Locust process does.
    Raises HistoryError or OSError.
    """
    late = wait_for_clusters(testbed, say) if late is None else late
    stores = written_in(run)
    homes = [_cluster_of(store, testbed.clusters) for store in stores]
    for store, cluster in zip(stores, homes, strict=True):
        # Only a leader shows what replicas must have.
        store.settled = cluster is not None and cluster.has_leader and cluster.tracks_replicas
        if cluster and store.writer and store.has_only_built_in_keys:
            store.writer = store.writer._replace(host=with_all_nodes(store.writer.host, cluster))
    hosts = [store.writer.host for store in stores if store.writer]
    must_clean = any(one.is_pending for one in read_clusters(run))  # the process of the final reads does that, too
    answers = (read or partial(read_stores, fleet, run))(stores) if stores or must_clean else []
    reads: dict[str, Any] = {}
    for name, store, cluster, answer in zip(store_names(stores), stores, homes, answers, strict=True):
        found = FinalRead.from_json(answer)
        if store.writer and not found.damaged:  # rewriting a user class's malformed answer would hide it from the judge
            nodes = members_at(store.writer.host, testbed.targets)
            names = _node_names(store, nodes, testbed.targets)
            found = _renamed(found, names)
            # Stored names tell the judge that the history's numbers are not those of the cluster.
            if names and not (cluster and nodes == [member.name for member in cluster.members]):
                found |= FinalRead(node_names={plain[1:]: node for plain, node in names.items()})
            if cluster:
                found = _with_cluster_state(found, store, nodes, cluster, late[cluster.name])
            if left_out := nodes_left_out(store.writer.host, hosts, testbed.targets):
                why = "is not in the users' host; list all nodes in [load] host"
                found |= FinalRead(unread={**found.unread, **dict.fromkeys(left_out, why)})
        elsewhere = [
            other for other, home in zip(stores, homes, strict=True) if cluster and home not in (None, cluster)
        ]
        if shared := {workload for other in elsewhere for workload in store.overlap(other)}:
            found |= FinalRead(shared_workloads=sorted(shared))
        wanted = cluster.name if cluster and cluster.name not in reads else name
        reads[wanted if wanted not in reads else f"{wanted}-{len(reads) + 1}"] = found.to_json()
    for name, entry in reads.items():
        for line in describe(entry):
            say(f"{name}: {line}" if len(reads) > 1 else line)
    return reads


def in_words(keys: int, nodes: int) -> str:
    """Return a console line such as `final read of 40 keys at 1 node`."""
    return f"final read of {keys} key{'s' * (keys != 1)} at {nodes} node{'s' * (nodes != 1)}"


def describe(found: Mapping[str, Any]) -> list[str]:
    """Return the console lines for one entry of `final_reads` in run.json. What went well is a detail."""
    read = FinalRead.from_json(found)
    lines = [] if read.problem is None else [f"no final read: {read.problem}"]
    lines += [f"final read: {node} {why}" for node, why in read.unread.items()]
    lines += [f"final read: {node} {read.why_late(node).removesuffix(' before the final reads')}" for node in read.late]
    if wants_details() and (reached := sum(answered > 0 for answered in read.nodes.values())):
        lines.append(in_words(read.keys or 0, reached))
    return lines


def wait_for_clusters(testbed: Testbed, say: Callable[[str], None]) -> dict[str, list[str]]:
    """Wait until all nodes have rejoined and caught up. Returns, by cluster, the nodes that have not in time."""
    return {cluster.name: _wait_for(cluster, testbed, say) for cluster in testbed.clusters}


def print_preflight(run: RunDirectory, printer: Printer, started: Sequence[ClusterTarget] = ()) -> None:
    """Print what Locust found out about existing clusters before the load; about `started` ones, only as a detail."""
    for cluster in read_clusters(run):
        if started and all(members_at(cluster.writer.host, started)) and not wants_details():
            continue
        for line in cluster.preflight_lines():
            printer.say(line)
        for line in cluster.warnings:
            printer.warn(line)


def print_cleanup(run: RunDirectory, printer: Printer) -> None:
    """Print whether the run's data was removed from existing clusters."""
    for cluster in read_clusters(run):
        if cluster.evicted:
            printer.warn(cluster.eviction_line())
        if cluster.cleanup != UNSUPPORTED:
            (printer.warn if cluster.removed is None else printer.say)(cluster.cleanup_line())


def _wait_for(cluster: ClusterTarget, testbed: Testbed, say: Callable[[str], None]) -> list[str]:
    """Wait until all nodes are back and have replicated one more write. Returns the names of the late ones."""
    if silent := cluster.wait_until_all_answer(ALL_BACK_WITHIN_S, skip_the_dead=True):
        say(f"not recovered within {show_s(ALL_BACK_WITHIN_S)}: {', '.join(silent)}")
    testbed.last_write(cluster, LAST_WRITE_WITHIN_S)
    return cluster.wait_until_all_answer(REPLICATED_WITHIN_S, skip_the_dead=True)


def _cluster_of(store: Written, clusters: Sequence[ClusterTarget]) -> ClusterTarget | None:
    """Return the cluster that has all of the store's addresses, if there is one."""
    return next((one for one in clusters if store.writer and all(members_at(store.writer.host, [one]))), None)


def _with_cluster_state(
    found: FinalRead, store: Written, nodes: Sequence[str], cluster: ClusterTarget, late: Sequence[str]
) -> FinalRead:
    """Add what only the supervisor knows about the nodes that were read."""
    answered, unread = dict(found.nodes), dict(found.unread)
    for member in cluster.members:
        if member.name in unread:
            if store.has_only_built_in_keys:  # every node serves these, so a refusal is missing evidence
                answered.setdefault(member.name, 0)
            if member.process.state is State.EXITED:
                unread[member.name] = "is not running"
    found |= FinalRead(nodes=answered, unread=unread).without_empty()
    behind = {cluster.member_of(number).name for number in cluster.outdated_readers(late)}
    if outdated := [number for number, node in enumerate(nodes, 1) if node in behind]:
        found |= FinalRead(late=sorted({*found.late, *late}), outdated_nodes=sorted({*found.outdated_nodes, *outdated}))
    leaders = _leaders_of(cluster)
    if not found.leaders and set(leaders) & set(found.late):
        found |= FinalRead(leaders=leaders)
    return found


def _leaders_of(cluster: ClusterTarget) -> list[str]:
    """Return the nodes that say that they lead, the one with the highest term first."""
    if cluster.watch is None or not cluster.has_leader:
        return []
    seen = {member.name: cluster.watch.status(member.node_id) for member in cluster.members}
    terms = {name: status.term for name, status in seen.items() if status is not None and status.role == LEADER}
    return sorted(terms, key=lambda name: -terms[name])


def _node_names(store: Written, nodes: Sequence[str], targets: Sequence[Target]) -> dict[str, str]:
    """Map each position in the users' host (n1, n2, ...) to the node's name in the plan; {} if all are the same."""
    taken = {member.name for target in targets for member in target.members}
    names = {}
    for number, (host, port) in enumerate(store.writer.host.addresses if store.writer else (), 1):
        plain = f"n{number}"
        node = nodes[number - 1] if nodes.count(nodes[number - 1]) == 1 else ""
        names[plain] = node or (f"{host}:{port}" if plain in taken else plain)
    return {} if all(plain == name for plain, name in names.items()) else names


def _renamed(found: FinalRead, names: Mapping[str, str]) -> FinalRead:
    renamed = FinalRead(
        nodes={names.get(node, node): count for node, count in found.nodes.items()},
        unread={names.get(node, node): why for node, why in found.unread.items()},
        late=[names.get(node, node) for node in found.late],
        leaders=[names.get(node, node) for node in found.leaders],
    )
    return found | renamed.without_empty()
