"""The base classes of [[target]] tables. Each system has its own subclass, found through the registry."""

from collections.abc import Iterator, Mapping, Sequence, Set
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path
from typing import Annotated, Any, Final, Literal, Self

from pydantic import (
    AfterValidator,
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Field,
    SerializeAsAny,
    TypeAdapter,
    model_validator,
)
from pydantic_core import PydanticKnownError

from swarmproof.core.registry import PluginError, load_class
from swarmproof.records.periods import parse_duration_s
from swarmproof.targets.base import Context, FaultUse, Target
from swarmproof.targets.cluster import node_names
from swarmproof.targets.disks import JOURNAL, Names
from swarmproof.targets.disks import STRICT as STRICT_NAMES
from swarmproof.targets.network.link_names import CLIENTS, PEERS
from swarmproof.targets.runtime.home import with_home
from swarmproof.targets.stores.systems import PEER_LINKS, SYSTEMS
lazy from swarmproof.targets.rollouts import Version

# Every table of a plan rejects unknown keys.
#: A plan uses few of the tables, so each builds its validator at first use.
STRICT = ConfigDict(extra="forbid", frozen=True, defer_build=True)
Duration = Annotated[float, BeforeValidator(parse_duration_s)]
Port = Annotated[int, Field(ge=1, le=65535)]
# A path, or what may be one: `~/` is the home folder.
PathText = Annotated[str, AfterValidator(with_home)]


def environment(variables: dict[str, str]) -> dict[str, str]:
    for name, value in variables.items():
        if not name or "=" in name or "\0" in name + value:
            raise ValueError(f"{name!r} cannot be set: a variable needs a name without `=`, and no NUL character")
    return variables


Environment = Annotated[dict[str, PathText], AfterValidator(environment)]


def _as_number(value: object) -> object:
    """`nodes = "3"` means 3, as `users = "20"` means 20."""
    return int(value) if isinstance(value, str) and value.strip().isdecimal() else value


OneThreeOrFive = Annotated[Literal[1, 3, 5], BeforeValidator(_as_number)]


class TargetTableBase(BaseModel):
    """`links`: its connections go through links that faults can change; faults that need them ask for them."""

    model_config = STRICT

    kind: str
    name: str | None = Field(None, pattern=r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$")
    """Its name in faults, references and logs; `kind` by default. Needed when two targets have one kind."""
    depends_on: list[str] | None = None
    """Targets that must be ready before it starts."""
    links: bool | Literal["peers", "clients"] = False
    """Proxy client traffic, peer traffic, or both (`true`). Automatic if a planned fault needs it."""

    clock: bool = False
    """Allow clock skew faults. Automatic if a planned fault needs it."""

    def build(self, context: Context) -> Target:
        """The target, not started yet. Errors: TargetError."""
        raise PluginError(f"{type(self).__name__} must define build(context)")

    def reference_servers(self) -> list[str]:
        """The module of each reference server that its target starts. The main job imports them early."""
        return []

    def templates(self) -> list[tuple[str, str]]:
        """(key, text) for each text that may contain references. Its target replaces them in `resolve`."""
        return []

    def read_files(self, folder: Path) -> None:
        """Read `file_templates`, relative to the plan's folder. Errors: ValueError."""

    def parts(self) -> Sequence[TargetTableBase]:
        """Further targets that its files define, such as the services of a compose file."""
        return ()

    @property
    def has_inner_ports(self) -> bool:
        """Whether `{NAME:PORT}` refers to it."""
        return False

    def publish(self, name: str, port: int) -> None:
        """The plan uses `{name:port}`, so its target must have that key in `references()`. Errors: ValueError."""

    def check_address(self, text: str) -> None:
        """Errors: ValueError if an address in this text would miss the target."""

    def check_command(self, text: str, kind: str) -> None:
        """Errors: ValueError if this command, of a target or fault of that kind, would miss the target."""

    def check_unrouted(self, command: str) -> None:
        """Errors: ValueError if this command, whose connections are not redirected, would miss the target."""

    def preflight_faults(self, faults: Sequence[FaultUse]) -> list[str]:
        """Check that the plan may run, changing nothing, and return what it will touch. Errors: TargetError."""
        return []

    def check_version(self, version: Version) -> None:
        """Errors: ValueError if a restart cannot deploy this version, which has a change or a migration."""
        raise ValueError(
            f"`{[*version.changes, 'migrate'][0]}` does not apply to a target of kind {self.kind}; "
            "only your own commands, compose services and Kubernetes workloads can be deployed"
        )

    def early_environment(self) -> dict[str, str]:
        """Variables that keep a locustfile from the user's real system before the run exists. Errors: TargetError."""
        return {}

    def shared_by_runs(self, context: Context) -> AbstractContextManager[Mapping[str, str]]:
        """Prepares what all runs of a search can share. Yields environment variables for them. Errors: TargetError."""
        return nullcontext({})

    def file_templates(self) -> list[tuple[str, str]]:
        """(path, text) for each file that may contain references."""
        return []

    def relative_to(self, folder: Path) -> Self:
        """The table with its relative paths resolved against the plan's folder."""
        return self

    def with_load_options(self, options: Mapping[str, object]) -> Self:
        """The table adjusted to the options that the user has given to the load, such as {"ack": "framed"}."""
        return self

    def why_uneven(self) -> str | None:
        """For pods, whose load is not measured: the setting that may leave some idle, or "". None for other members."""
        return None

    def warnings(self, faults: Mapping[str, str]) -> list[str]:
        """Shown before the run. `faults`: kind -> description of the first fault of that kind on this target."""
        return []

    @property
    def capabilities(self) -> Set[str]:
        """What faults can require of it; see `swarmproof.targets.stores.systems`."""
        return SYSTEMS[self.kind].capabilities

    @property
    def outside_address(self) -> tuple[str, int] | None:
        """The host and port of a service that the plan does not start."""
        return None

    @property
    def own_networks(self) -> Set[str]:
        """The container networks that it is on. Network faults act between targets that share one."""
        return frozenset()

    @property
    def callees(self) -> Set[str]:
        """The targets that it seems to call without a reference. `explore` tries faults on those ways."""
        return frozenset()

    @property
    def reference_fields(self) -> tuple[str, ...]:
        """The keys of its target's `references()`."""
        return ("url", "host", "port")

    @property
    def cluster_size(self) -> int | None:
        """The number of its nodes; None if it is not a cluster."""
        return None

    @property
    def proxies_peers(self) -> bool:
        """Whether the link proxy can carry the traffic between its nodes."""
        return PEER_LINKS in self.capabilities

    def names_among(self, tables: Sequence[TargetTableBase]) -> list[str]:
        """The names of its processes in a plan with these targets."""
        if self.cluster_size is None:
            return self.member_names
        has_others = sum(table.cluster_size is not None for table in tables) > 1
        return node_names(self.name or self.kind, self.cluster_size, "" if has_others else self.kind)

    @property
    def member_names(self) -> list[str]:
        """The names of its processes. Not for clusters, where they depend on the rest of the plan."""
        return [self.name or self.kind]

    @property
    def instance_fields(self) -> Mapping[str, tuple[str, ...]]:
        """`reference_fields` for each instance that references can name."""
        return {}

    @property
    def disk_names(self) -> Names | None:
        """How the disks forget names on which its data lies; None: it lies on that of the machine."""
        return None

    @property
    def link_kinds(self) -> frozenset[str]:
        """Which of its connections: {"peers", "clients"}."""
        if isinstance(self.links, bool):
            return frozenset({PEERS, CLIENTS}) if self.links else frozenset()
        return frozenset({self.links})

    @property
    def companions(self) -> list[str]:
        """Processes that are started beside it, which faults can hit by name."""
        return []


class DataTable(TargetTableBase):
    """What all targets have that keep data."""

    disk: bool | Literal["strict"] = False
    """Keep its data on a simulated disk. Automatic if a planned fault needs it."""

    @property
    def disk_names(self) -> Names | None:
        if self.disk == STRICT_NAMES:
            return STRICT_NAMES
        return JOURNAL if self.disk else None


class ClusterTable(DataTable):
    """What all replicated stores have. `ports` are the nodes' client ports."""

    nodes: int = Field(3, ge=1, le=64)
    """How many nodes the cluster has."""
    ports: list[Port] | None = None
    """The nodes' client ports, one for each; free ports by default."""
    arguments: list[PathText] = []
    """Extra arguments for each node's command line."""

    @model_validator(mode="after")
    def _one_port_per_node(self) -> ClusterTable:
        if self.ports is not None and len(self.ports) != self.nodes:
            raise ValueError(f"ports must hold {self.nodes} numbers, one per node, not {len(self.ports)}")
        if self.ports is not None and len(set(self.ports)) != self.nodes:
            raise ValueError("ports must be different from each other")
        return self

    @property
    def cluster_size(self) -> int:
        return self.nodes

    @property
    def reference_fields(self) -> tuple[str, ...]:
        return (*super().reference_fields, "address", "nodes", *sorted(SYSTEMS[self.kind].references.keys() - {"url"}))

    def build(self, context: Context, **options: Any) -> Target:
        target_class = load_class(SYSTEMS[self.kind].target, Target)
        if getattr(target_class, "kind", None) not in SYSTEMS:  # the entry point's name says it
            target_class = type(target_class.__name__, (target_class,), {"kind": self.kind})
        target: Target = target_class(
            self.nodes,
            context,
            name=self.name or self.kind,
            ports=self.ports,
            arguments=self.arguments,
            links=self.link_kinds,
            **options,
        )
        return target


class StoreTable(ClusterTable):
    """A cluster with a configuration of its own."""

    settings: dict[str, str | int | float | bool] = {}
    """Configuration parameters for each node, under the store's own names."""

    def build(self, context: Context, **options: Any) -> Target:
        return super().build(context, settings=self.settings, **options)


class QuorumTable(ClusterTable):
    nodes: OneThreeOrFive = 3


class QuorumStoreTable(StoreTable):
    nodes: OneThreeOrFive = 3


class _Tables(Mapping[str, type[TargetTableBase]]):
    def __getitem__(self, kind: str) -> type[TargetTableBase]:
        system = SYSTEMS[kind]
        with SYSTEMS.blaming(kind):
            table: type[TargetTableBase] = load_class(system.table, TargetTableBase)
        return table

    def __contains__(self, kind: object) -> bool:
        return kind in SYSTEMS

    def __iter__(self) -> Iterator[str]:
        return iter(SYSTEMS)

    def __len__(self) -> int:
        return len(SYSTEMS)


#: The table of each kind of target, imported on first use.
TABLES: Final[Mapping[str, type[TargetTableBase]]] = _Tables()


def _by_kind(value: object) -> object:
    """Validates like a discriminated union, with the same errors, but imports only the kind that is named."""
    if isinstance(value, TargetTableBase):
        return value
    if not isinstance(value, Mapping):
        raise PydanticKnownError("dict_type")
    if "kind" not in value:
        raise PydanticKnownError("union_tag_not_found", {"discriminator": "kind"})
    kind = str(value["kind"])
    if kind not in TABLES:
        details = {"discriminator": "kind", "tag": kind, "expected_tags": ", ".join(TABLES)}
        raise PydanticKnownError("union_tag_invalid", details)
    try:
        table: Any = TABLES[kind]
    except PluginError as error:
        raise ValueError(str(error)) from error
    return TypeAdapter(dict[str, table]).validate_python({kind: value})[kind]


TargetTable = Annotated[SerializeAsAny[TargetTableBase], BeforeValidator(_by_kind)]
