"""Gives clusters of the user's own programs what they need from the load and the faults to find their leaders."""

import json
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.selection import LEADER_SELECTORS, hit_by, split_target
from swarmproof.fleet._startup.launch import Launch
from swarmproof.launcher.locust_process import Load, LocustFleet
from swarmproof.launcher.scenarios import is_built_in
from swarmproof.plan.schema import Plan
from swarmproof.running.load_hosts import environment_for
from swarmproof.running.supervisor import Supervisor
from swarmproof.runtime.errors import NoSuchTarget
from swarmproof.runtime.node import NodeSpec
from swarmproof.stores.systems import LEADER
from swarmproof.targets.own_cluster import OwnCluster
from swarmproof.targets.role_server import TASK


def prepare_own_clusters(supervisor: Supervisor, plan: Plan, files: Sequence[Path], launch: Launch, host: str) -> None:
    """Call it before the targets start. `files`: the locustfiles. `host`: what the users will get."""

    def users_roles(cluster: OwnCluster) -> NodeSpec:
        addresses = cluster.references()["nodes"].split(",")
        is_loaded = any(address in host for address in addresses)
        nodes = [(member.host, member.port) for member in cluster.members]
        task = json.dumps({"addresses": addresses, "is_loaded": is_loaded, "nodes": nodes})
        env = environment_for(plan.load.env, supervisor.targets) | {TASK: task}
        hosts = {"host": host if is_loaded else cluster.address}
        load = Load(files[0], 1, hosts=hosts, options=plan.load.locust_options, launch=launch, files=files, env=env)
        fleet = LocustFleet(supervisor.run, load, supervisor.guard, supervisor.say)
        return fleet.role_server(supervisor.run.nodes_dir / cluster.name / "leader")

    for cluster in supervisor.clusters:
        if not isinstance(cluster, OwnCluster):
            continue
        if not all(map(is_built_in, files)):
            cluster.users_roles = partial(users_roles, cluster)
        for spec in plan.faults():
            fault = CATALOGUE[spec.kind]
            if fault.hits_members and (LEADER in fault.requires or split_target(spec.selection)[0] in LEADER_SELECTORS):
                with suppress(NoSuchTarget):
                    if cluster in hit_by(spec.selection, supervisor.targets):
                        cluster.leader_needed_by = spec.what
