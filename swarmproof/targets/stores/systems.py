"""The registry of systems under test. An entry point's name is the `kind` of a [[target]].

A descriptor refers to its classes as "package.module:Class", so that listing systems imports none of them.
"""

import re
from collections.abc import Mapping, Set
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

from swarmproof.core.registry import PluginError, Registry, check_items, check_references
from swarmproof.targets.stores.options import StoreOption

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
#: It runs in Kubernetes pods.
PODS: Final = "pods"
#: Its leader reports how many writes are in flight.
IN_FLIGHT: Final = "in flight"
#: Its nodes simulate the disk errors that a control file names.
DISK_FAULT_FILE: Final = "disk fault file"
#: Its log compaction is visible in its data folder.
COMPACTION: Final = "compaction"
#: The run does not start it, so faults can act only on the way there.
RUNS_ELSEWHERE: Final = "external"
#: Its clients are known to speak plain HTTP/1, or known not to. With neither, only a run can tell.
HTTP: Final = "http"
NOT_HTTP: Final = "not http"

#: Those of a typical primary with replicas.
REPLICATED: Final = frozenset({LEADER, DATA, CLOCK, PEER_LINKS})


@dataclass(frozen=True)
class Scheme:
    """A URL scheme, and the Store class that connects to it: `Scheme("memcached", "memplug:MemcachedStore")`."""

    #: The part of `--host` before `://`.
    name: str
    #: The Store subclass, as "module:Class".
    store: str
    #: The port of a node whose URL has none.
    port: int | None = None
    #: The module of the client library.
    library: str = ""
    #: The library's name for pip, if that differs.
    package: str = ""
    #: A regular expression for other spellings of the scheme.
    aliases: str = ""
    #: A regular expression for the spellings that select TLS.
    tls_aliases: str = ""
    #: The default port with TLS, if it differs.
    tls_port: int | None = None
    #: A RaftKvClient subclass that carries the load instead; `store` then does only preflight and cleanup.
    client: str = ""
    #: Whether a user name without a password is a token, which is then hidden in all output.
    token_login: bool = False
    #: Other spellings of URL parameters: maps (name, value) to the name under which the store gets that value.
    parameter_aliases: Mapping[tuple[str, str], str] = field(default_factory=dict)
    #: A NodeConnection subclass that reports a node's role, if `store` has no `standing`.
    connection: str = ""


@dataclass(frozen=True)
class System:
    """Describes a system under test. Its entry point's name in `swarmproof.systems` is the `kind` of a [[target]]."""

    #: The class that starts it, usually a SimpleCluster, as "module:Class". Not needed if `table` overrides `build`.
    target: str = ""
    #: The pydantic model of its [[target]] table. The default has `nodes`, `ports`, `arguments` and `settings`.
    table: str = "swarmproof.targets.tables:StoreTable"
    #: Decides which faults apply: DATA, CLOCK, LEADER, PEER_LINKS, or names that a plugin's faults require.
    capabilities: Set[str] = frozenset({DATA, CLOCK})
    #: The URL schemes of its clients. A SimpleCluster gives its nodes' addresses in the first.
    schemes: tuple[Scheme, ...] = ()
    #: The values of `{NAME.url}` and further references in plans, as formats of {host}, {port}, {nodes}, {address}.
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
    #: Its own implementations of faults, as "module:TABLE"; see `swarmproof.faults.variants`.
    faults: str = ""
    #: Whether its target sets a connection limit from the number of users.
    limits_connections: bool = False
    #: Whether it calls no other server. A fault on such a system explains no trouble at another one.
    is_standalone: bool = False


def _checked(kind: str, system: object) -> object:
    """Many commands read all descriptors, so a plugin's malformed one must not get that far. Errors: PluginError."""
    if not isinstance(system, System):
        return system
    for name, item in (("capabilities", str), ("schemes", Scheme), ("scenarios", str), ("options", StoreOption)):
        check_items(system, name, item)
    check_references(system, "target", "table")
    if not (isinstance(system.rank, int) and isinstance(system.references, Mapping)):
        raise PluginError("`rank` must be an integer, and `references` a mapping")
    re.compile(f"(?:{system.error_noise})")  # it is joined with those of the other systems
    for scheme in system.schemes:
        check_references(scheme, "store", "client", "connection")
        re.compile(scheme.aliases)
        re.compile(scheme.tls_aliases)
    return replace(system, capabilities=frozenset(system.capabilities), plans=system.plans and Path(system.plans))


SYSTEMS: Final = Registry("swarmproof.systems", System, _checked)


def kinds_with(*capabilities: str) -> tuple[str, ...]:
    """The kinds of target that have all of these capabilities."""
    return tuple(kind for kind, system in SYSTEMS.usable().items() if system.capabilities >= set(capabilities))
