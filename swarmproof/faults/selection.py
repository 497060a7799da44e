"""Which nodes a fault affects: `leader`, `follower of db`, `node 2`, `majority`, `all`, `random of app`, or a name."""

import random
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from swarmproof.targets.base import Member, Target
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.runtime.errors import NoSuchTarget
from swarmproof.targets.runtime.node import State
from swarmproof.targets.stores.systems import LEADER, RUNS_ELSEWHERE

_NODE = re.compile(r"(?:node\s*|n)?(\d+)")
_OF_A_CLUSTER = re.compile(
    r"(leader|follower|majority|halves|bridge|all|random|(?:node\s*|n)?\d+) of (\S+)", re.IGNORECASE
)
LEADER_SELECTORS = frozenset({"leader", "follower"})
CLUSTER_SELECTORS = LEADER_SELECTORS | {"majority", "halves", "bridge"}


class NotNow(Exception):
    """The target exists, but cannot be selected at the moment. The message completes "waited because ..."."""


class Choice(NamedTuple):
    """The nodes chosen for one injection, the reason for the choice, and their cluster (None for a single server)."""

    members: Sequence[Member]
    why: str
    cluster: ClusterTarget | None


class Service(NamedTuple):
    """What selectors need to know about a target, whether it is planned or running."""

    name: str
    nodes: Sequence[str]
    is_cluster: bool = False
    has_leader: bool = False
    companions: Sequence[str] = ()
    is_external: bool = False


def normal_target(text: str) -> str:
    """Normalize a selector: `node 2` and `2` become `n2`, `Leader` becomes `leader`, and names are unchanged."""
    words = " ".join(text.split())
    node = _NODE.fullmatch(words.lower())
    if node:
        return f"n{int(node[1])}"
    return words.lower() if words.lower() in CLUSTER_SELECTORS | {"all"} else words


def split_target(text: str) -> tuple[str, str | None]:
    """Split a selector: `leader of store` gives ("leader", "store"), and `leader` gives ("leader", None)."""
    wanted = normal_target(text)
    found = _OF_A_CLUSTER.fullmatch(wanted)
    return (normal_target(found[1]), found[2]) if found else (wanted, None)


def full_name(wanted: str, names: Mapping[str, Sequence[str]], cluster: str | None = None) -> str:
    """The process that `wanted` names: itself, or node N of the only cluster that has one (`n2` is `store-n2`).

    `names` has the nodes of each cluster, in order; `cluster` limits the search to one. Any other text is returned
    unchanged. Raises NoSuchTarget if several clusters have such a node, or the named one has none.
    """
    known = {name: nodes for name, nodes in names.items() if cluster in (None, name)}
    if cluster is None and any(wanted in nodes for nodes in known.values()):
        return wanted
    node = _NODE.fullmatch(wanted)
    number = int(node[1]) if node else 0
    fitting = {name: nodes[number - 1] for name, nodes in known.items() if 1 <= number <= len(nodes)}
    if cluster is not None and not fitting:
        raise NoSuchTarget(f"{cluster} has no {wanted}; its nodes are: {', '.join(known.get(cluster, ()))}")
    if len(fitting) > 1:
        forms = ", ".join(f"{wanted} of {name}" for name in fitting)
        raise NoSuchTarget(f"{wanted} is ambiguous; use one of: {forms}")
    return next(iter(fitting.values()), wanted)


def resolve(services: Sequence[Service], text: str) -> tuple[list[int], str | None]:
    """The positions of the services that `text` selects, and the node if it names one. Errors: NoSuchTarget."""
    wanted, name = split_target(text)
    clusters = {service.name: service.nodes for service in services if service.is_cluster}
    if wanted == "all" and name is None and not clusters:
        started = [place for place, one in enumerate(services) if not one.is_external]
        return started or list(range(len(services))), None
    homes = {node: place for place, one in enumerate(services) for node in (*one.nodes, *one.companions)}
    places = {service.name: place for place, service in enumerate(services)}
    if name is None and wanted not in homes and _NODE.fullmatch(wanted):  # a service may be called `node1`
        wanted = next((one for one in homes if normal_target(one) == wanted), wanted)
    if name is not None and wanted in ("all", "random"):
        return ([places[name]], None) if name in places else resolve(services, name)
    if wanted in CLUSTER_SELECTORS or wanted == "all":
        return [services.index(_cluster(services, wanted, name))], None
    groups = {one.name: one.nodes for one in services if not one.is_cluster and len(one.nodes) > 1}
    if name is None and wanted in groups and wanted not in homes:
        return [places[wanted]], None
    if name in groups:
        node = full_name(wanted, groups, name)
    elif name is not None:
        node = full_name(wanted, clusters, _cluster(services, wanted, name).name)
    else:
        singles = {service.name: service.nodes[0] for service in services if len(service.nodes) == 1}
        node = wanted if wanted in homes else singles.get(wanted) or full_name(wanted, clusters)
    if node in homes:
        return [homes[node]], node
    hint = f"; {node} is a cluster, so select one of its nodes or `all of {node}`" if node in clusters else ""
    raise NoSuchTarget(f"there is no {node!r} here; there are: {', '.join(homes) or 'no targets'}{hint}")


def hit_by(text: str, targets: Sequence[Target]) -> Sequence[Target]:
    """The running targets that `text` selects. Errors: NoSuchTarget."""
    return [targets[place] for place in resolve([_service(target) for target in targets], text)[0]]


def cluster_for(text: str, targets: Sequence[Target]) -> ClusterTarget | None:
    """The cluster that `text` selects, or else the only cluster."""
    clusters = [target for target in targets if isinstance(target, ClusterTarget)]
    with suppress(NoSuchTarget):  # the target of a command fault may be only a label
        clusters = [cluster for cluster in clusters if cluster in hit_by(text, targets)] or clusters
    return clusters[0] if len(clusters) == 1 else None


def candidates(targets: Sequence[Target], text: str) -> list[Member]:
    """The process that `text` names, or else all among which it selects. Errors: NoSuchTarget."""
    places, node = resolve([_service(target) for target in targets], text)
    return [member for place in places for member in targets[place].select_members(node)]


def choose(targets: Sequence[Target], text: str, rng: random.Random) -> Choice:
    """Choose the nodes for the selector `text`. Raises NotNow if that may work later, NoSuchTarget if it cannot."""
    (wanted, name), hit, members = split_target(text), hit_by(text, targets), candidates(targets, text)
    cluster = next((target for target in hit if isinstance(target, ClusterTarget)), None)
    if wanted == "all":
        return Choice(members, "all nodes were selected", cluster)
    if wanted == "random" and name is not None:
        running = [member for member in members if member.process.state is State.RUNNING]
        if not running:
            raise NotNow(f"no process of {name} was running")
        return Choice([rng.choice(running)], f"chosen at random from {name}", cluster)
    if wanted in CLUSTER_SELECTORS and cluster is not None:
        return (_choose_by_role if cluster.has_leader else _choose_at_random)(cluster, wanted, rng)
    return Choice(members, "selected by name", cluster)


def _choose_at_random(cluster: ClusterTarget, wanted: str, rng: random.Random) -> Choice:
    size = len(cluster.members)
    count = {"bridge": 1, "halves": size // 2, "majority": size // 2 + 1}[wanted]
    chosen = sorted(rng.sample(list(cluster.members), count), key=lambda member: member.node_id)
    return Choice(chosen, f"{wanted}: {count} of {size} nodes, chosen at random", cluster)


def _choose_by_role(cluster: ClusterTarget, wanted: str, rng: random.Random) -> Choice:
    found = cluster.leader()
    if found is None:
        raise NotNow(cluster.why_leader_is_unknown())
    leader = cluster.member_of(found.node)
    followers = [member for member in cluster.members if member is not leader and member.process.pid is not None]
    if wanted == "leader":
        return Choice([leader], f"{leader.name} led term {found.term}", cluster)
    if wanted == "follower":
        if not followers:
            raise NotNow("the cluster had no follower")
        return Choice([rng.choice(followers)], f"chosen at random from the followers of {leader.name}", cluster)
    if wanted == "bridge":  # a leader as the bridge would still reach every node
        if len(followers) < 2:
            raise NotNow("fewer than two followers were running")
        return Choice([rng.choice(followers)], f"bridge chosen at random from the followers of {leader.name}", cluster)
    if wanted == "halves":
        why = f"the smaller half, chosen at random; {leader.name} led term {found.term}"
        return _choose_at_random(cluster, wanted, rng)._replace(why=why)
    count = len(cluster.members) // 2 + 1
    if len(followers) < count - 1:
        raise NotNow("fewer than a majority were running")
    why = f"{count} of {len(cluster.members)}: the leader {leader.name} and others chosen at random"
    return Choice([leader, *rng.sample(followers, count - 1)], why, cluster)


def _service(target: Target) -> Service:
    nodes = [member.name for member in target.selectable_members]
    has_leader, is_external = LEADER in target.capabilities, RUNS_ELSEWHERE in target.capabilities
    return Service(target.name, nodes, isinstance(target, ClusterTarget), has_leader, is_external=is_external)


def _cluster(services: Sequence[Service], wanted: str, name: str | None) -> Service:
    """The cluster with this name, or the only one to which `wanted` applies. Errors: NoSuchTarget."""
    clusters = [service for service in services if service.is_cluster]
    named = [cluster for cluster in clusters if name in (None, cluster.name)]
    fitting = [cluster for cluster in named if cluster.has_leader or wanted not in LEADER_SELECTORS]
    if len(fitting) == 1:
        return fitting[0]
    forms = ", ".join(f"{wanted} of {cluster.name}" for cluster in fitting or clusters)
    if fitting:
        raise NoSuchTarget(f"{wanted} is ambiguous; use one of: {forms}")
    if named:
        raise NoSuchTarget(f"{named[0].name} has no leader; select `node N`, `majority` or `all`")
    if clusters:
        raise NoSuchTarget(f"there is no cluster {name!r}; use one of: {forms}")
    nodes = ", ".join(node for service in services for node in service.nodes)
    raise NoSuchTarget(f"{wanted} requires a cluster; the targets are: {nodes or 'none'}")
