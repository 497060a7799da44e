"""Prepares leader detection for clusters that a plan defines by commands or a compose file."""

from collections.abc import Sequence
from functools import partial
from pathlib import Path

from swarmproof.load.startup.launch import Launch
from swarmproof.supervisor.launcher.locust_process import LoadSpec, LocustFleet
from swarmproof.supervisor.launcher.scenarios import is_built_in
from swarmproof.supervisor.load_hosts import environment_for
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.supervisor.testbed import Testbed
from swarmproof.targets.runtime.node import NodeSpec
lazy from swarmproof.targets.own_cluster import OwnCluster


def prepare_own_clusters(testbed: Testbed, plan: Plan, files: Sequence[Path], launch: Launch, host: str) -> None:
    """Let each such cluster ask the locustfile's users for its leader, and note which fault needs a leader.

    Call this before the targets start. `files` are the locustfiles, and `host` is the users' `--host`.
    """

    def users_roles(cluster: OwnCluster) -> NodeSpec:
        addresses = cluster.references()["nodes"].split(",")
        is_loaded = any(address in host for address in addresses)
        nodes = [(member.host, member.port) for member in cluster.members]
        env = environment_for(plan.load.env, testbed.targets)
        hosts = {"host": host if is_loaded else cluster.address}
        load = LoadSpec(files[0], 1, hosts=hosts, options=plan.load.locust_options, launch=launch, files=files, env=env)
        fleet = LocustFleet(testbed.run, load, testbed.guard, testbed.say)
        directory = testbed.run.nodes_dir / cluster.name / "leader"
        return fleet.role_server(directory, addresses, nodes, is_loaded=is_loaded)

    for cluster in testbed.clusters:
        if not isinstance(cluster, OwnCluster):
            continue
        if not all(map(is_built_in, files)):
            cluster.users_roles = partial(users_roles, cluster)
        for fault in plan.resolved_faults():
            if fault.needs_leader and fault.affects(cluster.name):
                cluster.leader_needed_by = fault.spec.what
