"""Its [[target]] table, and the tables that it adds to the plan: one for each service."""

from collections.abc import Iterator, Mapping, Sequence, Set
from contextlib import contextmanager
from pathlib import Path
from typing import Literal, Self
from weakref import WeakValueDictionary

from pydantic import Field, PrivateAttr, model_validator

from swarmproof.systems.command.config import Commands
from swarmproof.systems.command.node_lists import check_patterns
from swarmproof.systems.command.steps import STEP_WITHIN_S
from swarmproof.systems.compose import routing
from swarmproof.systems.compose.cli import Model, read_model, read_variables
from swarmproof.systems.compose.cluster import ClusterSettings, ComposeCluster
from swarmproof.systems.compose.files import networks, selection
from swarmproof.systems.compose.files.bypass import read_real_models
from swarmproof.systems.compose.files.definition import Definition, Service
from swarmproof.systems.compose.files.isolation import differences
from swarmproof.systems.compose.stack import Stack
from swarmproof.systems.compose.target import ServiceTarget
from swarmproof.targets.base import Context, FaultUse, Target
from swarmproof.targets.own_cluster import ELECTED_WITHIN_S, LeaderKey
from swarmproof.targets.rollouts import Version
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.stores.systems import LEADER, PEER_LINKS
from swarmproof.targets.tables import Duration, Environment, PathText, Port, TargetTableBase

#: The tables of one compose file share a stack within each supervisor.
_stacks: WeakValueDictionary[tuple[Definition, Guard], Stack] = WeakValueDictionary()


class ComposeTable(TargetTableBase):
    """The services of a compose file, in a project of their own. `{SERVICE:PORT}` is the address of an inner port."""

    kind: Literal["compose"]
    file: PathText | None = None
    """The compose file, relative to the plan. Default: the one beside the plan, with its override file."""
    files: list[PathText] = Field([], max_length=64)
    """Several compose files; later ones override earlier ones."""
    profiles: list[str] = Field([])
    """The profiles to enable."""
    services: list[str] = Field([])
    """Start only these services and their dependencies."""
    exclude: list[str] = Field([])
    """Do not start these services, even if others depend on them."""
    build_images: bool | None = None
    """For services with `image` and `build`: `true` builds, `false` prefers the image. Default: build if possible."""
    jobs: list[str] = Field([])
    """One-shot services that must exit with code 0 before the load starts."""
    empty: list[PathText] = Field([])
    """Bind-mounted folders, relative to the compose file, that start empty instead of as a copy."""
    env: Environment = Field({})
    """Values for the `${VARIABLES}` of the compose file."""
    ready_within: Duration = Field(120.0, gt=0)
    """How long each container may take from its start until it is ready."""
    nodes: list[str] = Field([], max_length=25)
    """The services that form a cluster, for selectors such as `leader`. That target is called `cluster`."""
    port: Port | None = None
    """With `nodes`: the inner port for clients. Default: the first that each of them publishes."""
    host: str = "tcp://{nodes}"
    """With `nodes`: the cluster's address for clients."""
    init: Commands = Field([])
    """With `nodes`: a command, or several, to run once on this machine when all services are ready."""
    init_within: Duration = Field(STEP_WITHIN_S, gt=0)
    """Timeout of each `init` command."""
    leader: LeaderKey = None
    """With `nodes`: `"log:REGEX"`, a command that exits with 0 at the leader, or `false`. Default: ask the nodes."""
    leader_within: Duration = Field(ELECTED_WITHIN_S, gt=0)
    """How long to wait for the first leader."""

    _knows_all_services: bool = PrivateAttr(True)
    _built_by_default: list[str] = PrivateAttr([])
    _not_built: dict[str, str] = PrivateAttr({})
    _cluster: ClusterSettings | None = PrivateAttr(None)
    _definition: Definition | None = PrivateAttr(None)

    @model_validator(mode="after")
    def _consistent(self) -> Self:
        if self.file and self.files:
            raise ValueError("give `file` or `files`, not both")
        if self.clock or self.links:
            raise ValueError("`clock` and `links` do not apply to containers")
        if chosen := sorted(self.env.keys() & {"DOCKER_HOST", "DOCKER_CONTEXT"}):
            raise ValueError(f"env cannot select the engine; set {chosen[0]} in your shell")
        for key in () if self.nodes else ("port", "host", "init", "init_within", "leader", "leader_within"):
            if getattr(self, key) != type(self).model_fields[key].default:
                raise ValueError(f'`{key}` applies to a cluster; name its services, such as nodes = ["db1", "db2"]')
        if len(set(self.nodes)) < len(self.nodes):
            raise ValueError("`nodes` names a service twice")
        if "{nodes" not in self.host:
            raise ValueError('`host` must list the nodes, as in "redis://{nodes}"')
        check_patterns("host", self.host)
        return self

    @property
    def definition(self) -> Definition:
        self.read_files(Path())  # a table that is not part of a plan has not read them yet
        assert self._definition is not None
        return self._definition

    def read_files(self, folder: Path) -> None:
        if self._definition is None:
            files = [self.file] if self.file else self.files
            model = read_model(folder, files, self.profiles, self.env, self.services)
            whole = read_model(folder, files, self.profiles, self.env) if self.services and self.profiles else model
            known = {name for entry in whole.get("services", {}).values() for name in entry.get("profiles", ())}
            if unknown := sorted(set(self.profiles) - known - {"*"}):
                raise ValueError(f"profiles: no service has the profile {unknown[0]!r}")
            home = ((folder / files[0]).parent if files else folder).absolute()
            real = read_real_models(folder, files, self.env)
            self._knows_all_services = bool(real)
            real = [model, *real]
            model = self._selected(model, {name for one in real for name in one.get("services", {})})
            model = networks.with_external_settings(model)
            variables = read_variables(home, self.env, model)
            self._definition = Definition(
                model, home, {**self.env, **variables}, self.jobs, empty=self.empty, real_models=real
            )
            ports = self._definition.client_ports(self.nodes, self.port)
            self._cluster = ClusterSettings(
                ports, self.host, self.init, self.init_within, self.leader, self.leader_within, folder.absolute()
            )

    def _selected(self, model: Model, known: Set[str]) -> Model:
        """Without the excluded services, and without the builds that are not needed."""
        if unknown := sorted(set(self.exclude) - known):
            raise ValueError(
                f"exclude: the compose file has no service {unknown[0]!r}; it has: {', '.join(sorted(known))}"
            )
        if both := sorted(set(self.exclude) & {*self.services, *self.jobs, *self.nodes}):
            raise ValueError(f"exclude: {both[0]} is also in `services`, `jobs` or `nodes`")
        model = selection.without_services(model, self.exclude)
        images = selection.choose_images(model, self.build_images, selection.engine_has_image)
        self._built_by_default, self._not_built = images.built_by_default, images.not_built
        return images.model

    @property
    def cluster(self) -> ClusterSettings:
        assert self._cluster is not None
        return self._cluster

    def parts(self) -> Sequence[TargetTableBase]:
        services = {name: one for name, one in self.definition.services.items() if not one.is_job}
        nodes = [services.pop(name) for name in self.nodes]
        cluster = [NodesTable.of(self, f"{self.name}-cluster" if self.name else "cluster", nodes)] if nodes else []
        return [*cluster, *(ServiceTable.of(self, name, [one]) for name, one in services.items())]

    @property
    def member_names(self) -> list[str]:
        return []

    @property
    def reference_fields(self) -> tuple[str, ...]:
        return ()

    def check_address(self, text: str) -> None:
        """Routing keeps it from the real stack in any case. This awaits the port, or says early that it is closed."""
        for address, name, inner in self.definition.real.addresses_in(text):
            if not (service := self.definition.services.get(name)):
                raise ValueError(
                    f"{address} is the address of {name} in your real stack, and the plan does not start {name}; "
                    "see `profiles`, `services` and `exclude`"
                )
            service.use_port(inner)

    def check_unrouted(self, command: str) -> None:
        for address, name, inner in self.definition.real.addresses_in(command):
            raise ValueError(
                f"this command would reach {name} of your real stack at {address}, since the ports of command faults "
                f"and of sudo do not lead to the run; use a built-in fault, or {{{name}:{inner}}}"
            )

    def early_environment(self) -> dict[str, str]:
        return routing.environment_before_the_run(self.definition)

    @contextmanager
    def shared_by_runs(self, context: Context) -> Iterator[Mapping[str, str]]:
        if not any("build" in entry for entry in self.definition.model["services"].values()):
            yield {}
            return
        stack = self.build(context)
        try:
            yield stack.build_for_runs()
        finally:
            stack.stop()

    def check_command(self, text: str, kind: str) -> None:
        self.definition.real.check_command(text, knows_project=kind == self.kind)

    def warnings(self, faults: Mapping[str, str]) -> list[str]:
        found = list(differences(self.definition))
        for name, reason in self._not_built.items():
            found.append(f"{name} uses an existing image if there is one, which may be older than its source: {reason}")
        if not self._knows_all_services:
            found.append("`docker compose --profile '*' config` fails, so only selected services' ports are routed")
        return found

    def preflight_faults(self, faults: Sequence[FaultUse]) -> list[str]:
        if names := ", ".join(name for name in self.definition.services if name in self._built_by_default):
            return [f"{names}: will build the current source; to test the `image` instead, set build_images = false"]
        return []

    def build(self, context: Context) -> Stack:
        key = (self.definition, context.guard)
        stack = _stacks.get(key) or Stack(self.name or self.kind, self.definition, context, self.ready_within)
        return _stacks.setdefault(key, stack)


class ServiceTable(TargetTableBase):
    """One service. It is derived from the compose file, and never written in a plan."""

    _whole: ComposeTable = PrivateAttr()
    _services: Sequence[Service] = PrivateAttr()

    @classmethod
    def of(cls, whole: ComposeTable, name: str, services: Sequence[Service]) -> Self:
        table = cls.model_construct(kind=whole.kind, name=name, depends_on=[whole.name or whole.kind])
        table._whole, table._services = whole, services
        return table

    @property
    def member_names(self) -> list[str]:
        return [name for service in self._services for name in service.instances]

    @property
    def reference_fields(self) -> tuple[str, ...]:
        return ()

    @property
    def instance_fields(self) -> Mapping[str, tuple[str, ...]]:
        return {name: () for name in self.member_names if name != self.name}

    @property
    def has_inner_ports(self) -> bool:
        return True

    @property
    def own_networks(self) -> Set[str]:
        return {f"{self._whole.name}/{network}" for service in self._services for network in service.networks}

    def publish(self, name: str, port: int) -> None:
        service = next((one for one in self._services if name in one.instances), None)
        if service is None:
            example = f"{{{self.member_names[0]}:{port}}}"
            raise ValueError(f"{name} has several containers; use a proxy in front of them, or one, such as {example}")
        service.use_port(port)

    def check_version(self, version: Version) -> None:
        if version.container:
            raise ValueError("`container` applies to Kubernetes; the fault's target names the service")
        definition, name = self._whole.definition, self._services[0].name
        inside = [*version.command, *(() if version.migrates_locally else version.migration)]
        entry = {"environment": dict(version.env), "command": inside}
        entry["extra_hosts"] = definition.model["services"][name].get("extra_hosts", [])
        for refusal in definition.real.refusals({"services": {name: entry}}):
            raise ValueError(refusal)

    def build(self, context: Context) -> Target:
        return ServiceTarget(self._services[0].name, self._stack(context))

    def _stack(self, context: Context) -> Stack:
        stack = self._whole.build(context)
        stack.has_network_faults |= bool(self.link_kinds)
        return stack


class NodesTable(ServiceTable):
    """The services named in `nodes`."""

    @property
    def cluster_size(self) -> int:
        return len(self.member_names)

    def names_among(self, tables: Sequence[TargetTableBase]) -> list[str]:
        return self.member_names

    @property
    def capabilities(self) -> Set[str]:
        return super().capabilities | ({PEER_LINKS} if self._whole.leader is False else {PEER_LINKS, LEADER})

    @property
    def reference_fields(self) -> tuple[str, ...]:
        return ("url", "address", "host", "port", "nodes")

    def templates(self) -> list[tuple[str, str]]:
        leader = self._whole.leader
        words = leader if isinstance(leader, list) else [leader] if isinstance(leader, str) else []
        return [*(("init", word) for step in self._whole.init for word in step), *(("leader", word) for word in words)]

    def build(self, context: Context) -> Target:
        return ComposeCluster(self.name or self.kind, self._stack(context), context, self._whole.cluster)
