"""The registry of systems under test. An entry point's name is the `kind` of a [[target]].

A descriptor refers to its classes as "package.module:Class", so that listing systems imports none of them.
"""

from collections.abc import Mapping, Set
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from swarmproof.registry import Registry
from swarmproof.stores.options import StoreOption

# Capabilities, which faults require. Plugins may define more.
#: One node leads, and each node reports its role.
LEADER: Final = "leader"
#: Each node has a data folder.
DATA: Final = "data"
#: It reads the time through the C library, so its clock can be skewed.
CLOCK: Final = "clock"
#: Traffic between its nodes can be routed through links.
PEER_LINKS: Final = "peer links"
#: Each of its processes can run in a network namespace.
NAMESPACES: Final = "namespaces"
#: A link fault that does not say which links it means applies to those of the clients.
CLIENT_LINKS_FIRST: Final = "client links first"
#: Clients, or peers, exchange length-prefixed frames.
FRAMES: Final = "frames"
PEER_FRAMES: Final = "peer frames"
#: Its network faults act on IP packets, not on proxied connections.
PACKETS: Final = "packets"
#: It runs in containers, whose CPU time can be limited.
CPU_QUOTA: Final = "cpu quota"
#: Its leader reports how many writes are in flight.
IN_FLIGHT: Final = "in flight"
#: Its nodes simulate the disk errors that a control file names.
DISK_FAULT_FILE: Final = "disk fault file"
#: Its log compaction is visible in its data folder.
COMPACTION: Final = "compaction"

#: Those of a typical primary with replicas.
REPLICATED: Final = frozenset({LEADER, DATA, CLOCK, PEER_LINKS})


@dataclass(frozen=True)
class Scheme:
    """A URL scheme, and the Store class that connects to it."""

    name: str
    store: str
    port: int | None = None
    #: The client library's module, and its name for pip if that differs.
    library: str = ""
    package: str = ""
    #: Regular expressions for other spellings, without and with TLS.
    aliases: str = ""
    tls_aliases: str = ""
    tls_port: int | None = None
    #: A RaftKvClient subclass that carries the load instead; `store` then does only preflight and cleanup.
    client: str = ""
    #: A login without a password is a token, and so a secret.
    token_login: bool = False
    #: (parameter, value) -> the parameter that it stands for.
    parameter_aliases: Mapping[tuple[str, str], str] = field(default_factory=dict)
    #: A NodeConnection subclass that reports a node's role, if `store` has no `standing`.
    connection: str = ""


@dataclass(frozen=True)
class System:
    """One kind of target."""

    #: The Target class, for tables that do not override `build`.
    target: str = ""
    #: The model of its [[target]] table.
    table: str = "swarmproof.targets.tables:StoreTable"
    capabilities: Set[str] = frozenset({DATA, CLOCK})
    schemes: tuple[Scheme, ...] = ()
    #: Of a cluster: `url` and further references, as formats of {host}, {port}, {nodes} and {address}.
    references: Mapping[str, str] = field(default_factory=dict)
    #: A folder of plans, which can then be run by name.
    plans: Path | None = None
    #: The built-in scenarios that can load it; "scenario:option" where one has several hosts.
    scenarios: tuple[str, ...] = ("store_kv",)
    #: Where several targets suit a scenario, the lowest rank is loaded.
    rank: int = 0
    #: The first word of its clients' operation names; "" if unknown.
    protocol: str = "kv"
    #: Whether `swarmproof up` without arguments starts it.
    starts_by_default: bool = False
    #: The load options that it adds. Systems may share one.
    options: tuple[StoreOption, ...] = ()
    #: A regular expression for boilerplate to remove from its client library's error messages.
    error_noise: str = ""
    #: Whether `swarmproof up KIND` is not enough to start it.
    needs_plan: bool = False


SYSTEMS: Final = Registry("swarmproof.systems", System)


def kinds_with(*capabilities: str) -> tuple[str, ...]:
    """The kinds of target that have all of these."""
    return tuple(kind for kind, system in SYSTEMS.usable().items() if system.capabilities >= set(capabilities))
