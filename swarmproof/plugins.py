"""Everything that a plugin needs to add a system, a fault or a workload. docs/project/extending.md has examples.

A system
    System, Scheme   the descriptor that the entry point names, and a URL scheme of its clients
    SimpleCluster    starts the nodes: `command` gets a NodeLayout, and may raise TargetError
    Store            one client connection: `connect` gets a Node; also NotDone, Preflight, Standing and StoreOption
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

Names are imported on first use. None of them imports Locust, which would monkey-patch the process. For annotations,
import `StoreClient`, the client that tasks get, under `if TYPE_CHECKING`.
"""

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from swarmproof.core.registry import PluginError
    from swarmproof.faults.fault import Injection, NoEffect
    from swarmproof.faults.options import Option
    from swarmproof.faults.plugin import Fault
    from swarmproof.faults.recipes import Hold, Recipe
    from swarmproof.judge.checker import Asked, Checker
    from swarmproof.judge.data.loss_counts import FinalReads, Losses, last_acknowledged
    from swarmproof.judge.foreign.events import Event
    from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Check
    from swarmproof.records.histories.operations import HistoryError
    from swarmproof.records.run.fault_traits import FaultWording
    from swarmproof.records.workloads import WorkloadSpec
    from swarmproof.targets.base import Member
    from swarmproof.targets.runtime.errors import TargetError
    from swarmproof.targets.simple_cluster import NodeLayout, SimpleCluster
    from swarmproof.targets.stores.activity import StoreActivity
    from swarmproof.targets.stores.options import StoreOption
    from swarmproof.targets.stores.store import Node, NotDone, Preflight, Standing, Store
    from swarmproof.targets.stores.systems import CLOCK, DATA, LEADER, PEER_LINKS, Scheme, System
    from swarmproof.users.store.client import StoreClient as StoreClient  # noqa: PLC0414
    from swarmproof.users.store.workloads.base import Workload
    from swarmproof.users.store.workloads.final_reads import read_at_all_nodes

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

NAMES_BY_MODULE = {
    "faults.plugin": "Fault",
    "faults.recipes": "Hold Recipe",
    "faults.fault": "Injection NoEffect",
    "faults.options": "Option",
    "judge.checker": "Asked Checker",
    "judge.foreign.events": "Event",
    "judge.data.loss_counts": "FinalReads Losses last_acknowledged",
    "judge.verdict": "INVALID UNKNOWN VALID Check",
    "records.histories.operations": "HistoryError",
    "records.run.fault_traits": "FaultWording",
    "records.workloads": "WorkloadSpec",
    "core.registry": "PluginError",
    "targets.runtime.errors": "TargetError",
    "targets.stores.activity": "StoreActivity",
    "targets.stores.options": "StoreOption",
    "targets.stores.store": "Node NotDone Preflight Standing Store",
    "targets.stores.systems": "CLOCK DATA LEADER PEER_LINKS Scheme System",
    "targets.base": "Member",
    "targets.simple_cluster": "NodeLayout SimpleCluster",
    "users.store.workloads.base": "Workload",
    "users.store.workloads.final_reads": "read_at_all_nodes",
}

if not TYPE_CHECKING:  # so that type checkers report a misspelt name

    def __getattr__(name: str) -> Any:
        for module, names in NAMES_BY_MODULE.items():
            if name in names.split():
                return getattr(import_module(f"swarmproof.{module}"), name)
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def __dir__() -> list[str]:
    return sorted(__all__)
