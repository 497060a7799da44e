"""Everything that a plugin needs to add a system, a fault or a workload. docs/guides/plugins.md has examples.

A system
    System, Scheme   the descriptor that the entry point names, and a URL scheme of its clients
    SimpleCluster    starts the nodes: `command` gets a NodeLayout, and may raise TargetError
    Store            one client connection: `connect` gets a Node; also Preflight, Standing and StoreOption
    StoreActivity    the result of the optional `activity` of a cluster: its connections and waits for locks
    DATA, CLOCK      capabilities: each node has a data folder; it reads the time through the C library
    LEADER           capability: one node leads, and `Store.standing` reports each node's role
    PEER_LINKS       capability: the nodes reach each other at `NodeLayout.peers`, so they can be partitioned

A fault
    Fault            `inject`, `evidence` and `heal`, which all get the Injection; its nodes are Members
    FaultWording     how results refer to it
    NoEffect         raised when the fault cannot be injected
    Option           a key of its [[fault]] table
    Recipe, Hold     how `explore` tries it, and for how long

A workload
    WorkloadSpec     the descriptor that the entry point names
    Workload         the tasks, and the final read with `read_at_all_nodes`
    Checker          `check` gets the Events and what is Asked, and returns Checks
    VALID, INVALID, UNKNOWN  the verdicts of a Check: the claim held, was violated, or could not be decided
    Losses, FinalReads, last_acknowledged  make the Check for lost writes
    HistoryError     raised for operations that the workload does not have

PluginError is what swarmproof raises when a plugin cannot be loaded or fails.

Names are imported on first use. Only StoreClient, the client that tasks get, imports Locust, which monkey-patches the
process. It is therefore not in `__all__`; for annotations, write `lazy from swarmproof.plugins import StoreClient`.
"""

lazy from swarmproof.core.registry import PluginError
lazy from swarmproof.faults.fault import Injection, NoEffect
lazy from swarmproof.faults.options import Option
lazy from swarmproof.faults.plugin import Fault
lazy from swarmproof.faults.recipes import Hold, Recipe
lazy from swarmproof.judge.checker import Asked, Checker
lazy from swarmproof.judge.data.loss_counts import FinalReads, Losses, last_acknowledged
lazy from swarmproof.judge.foreign.events import Event
lazy from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Check
lazy from swarmproof.records.histories.operations import HistoryError
lazy from swarmproof.records.run.fault_traits import FaultWording
lazy from swarmproof.records.store_activity import StoreActivity
lazy from swarmproof.records.workloads import WorkloadSpec
lazy from swarmproof.targets.base import Member
lazy from swarmproof.targets.runtime.errors import TargetError
lazy from swarmproof.targets.simple_cluster import NodeLayout, SimpleCluster
lazy from swarmproof.targets.stores.options import StoreOption
lazy from swarmproof.targets.stores.store import Node, NotDone, Preflight, Standing, Store
lazy from swarmproof.targets.stores.systems import CLOCK, DATA, LEADER, PEER_LINKS, Scheme, System
lazy from swarmproof.users.store.client import StoreClient as StoreClient  # noqa: PLC0414
lazy from swarmproof.users.store.workloads.base import Workload
lazy from swarmproof.users.store.workloads.final_reads import read_at_all_nodes

__all__ = [
    "CLOCK",
    "DATA",
    "INVALID",
    "LEADER",
    "PEER_LINKS",
    "UNKNOWN",
    "VALID",
    "Asked",
    "Check",
    "Checker",
    "Event",
    "Fault",
    "FaultWording",
    "FinalReads",
    "HistoryError",
    "Hold",
    "Injection",
    "Losses",
    "Member",
    "NoEffect",
    "Node",
    "NodeLayout",
    "NotDone",
    "Option",
    "PluginError",
    "Preflight",
    "Recipe",
    "Scheme",
    "SimpleCluster",
    "Standing",
    "Store",
    "StoreActivity",
    "StoreOption",
    "System",
    "TargetError",
    "Workload",
    "WorkloadSpec",
    "last_acknowledged",
    "read_at_all_nodes",
]


def __dir__() -> list[str]:
    return sorted(__all__)
