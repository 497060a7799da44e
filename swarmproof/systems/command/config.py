"""Its [[target]] table."""

from collections.abc import Callable, Mapping, Set
from functools import partial
from pathlib import Path
from typing import Annotated, Literal, Self

from pydantic import BeforeValidator, Field, PrivateAttr, field_validator, model_validator

from swarmproof.systems.command.cluster import CommandCluster
from swarmproof.systems.command.files import Template, check_use, read_templates
from swarmproof.systems.command.node_lists import NODES, OTHERS, check_patterns, has_list, listed_ports, port_keys
from swarmproof.systems.command.placeholders import instance_names, uses_own_port
from swarmproof.systems.command.readiness import RUNNING, is_own_probe, parse_ready
from swarmproof.systems.command.steps import STEP_WITHIN_S
from swarmproof.systems.command.target import CommandTarget
from swarmproof.targets.base import Context, Target
from swarmproof.targets.command_lines import check_program, split_commands, split_words
from swarmproof.targets.own_cluster import ELECTED_WITHIN_S, LeaderKey
from swarmproof.targets.references import keys_in
from swarmproof.targets.rollouts import Version
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.stores.systems import DATA, HTTP, LEADER, NOT_HTTP, PEER_LINKS
from swarmproof.targets.tables import DataTable, Duration, Environment, PathText, Port

Commands = Annotated[list[list[PathText]], BeforeValidator(split_commands)]


class CommandTable(DataTable):
    """Any program. Placeholders are replaced in command, env, ready, host, before, init, leader and files."""

    kind: Literal["command"]
    command: str | list[str]
    """The program with its arguments. `{port}`, `{data}` and references such as `{NAME.url}` are replaced."""
    ready: str = "tcp"
    """`"tcp"`, `"tcp:HOST:PORT"`, `"http:PORT"` (any response), `"http://HOST:PORT/PATH"` (a status below 400),
    `"log:REGEX"`, or `"running"` (default without a port)."""
    port: Port | None = None
    """The port that `{port}` stands for; a free one by default."""
    host: str | None = None
    """The address for clients. Default: its loopback port, with a [scheme](stores.md#default-schemes)."""
    env: Environment = Field({})
    """Additional environment variables. `{port}`, `{data}` and references such as `{NAME.url}` are replaced."""
    cwd: PathText | None = None
    """Working directory; the plan's folder by default."""
    ready_within: Duration = 30.0
    """Timeout of the readiness probe. Unless it is set, a restart under a load without a run time may take 120 s."""
    data: PathText | None = None
    """An existing data folder, relative to `cwd`. Disk faults need this key or `{data}`, and first copy it."""
    instances: int | None = Field(None, ge=1, le=64)
    """Run this many copies, named `NAME1`, `NAME2` and so on, each with its own `{port}` and `{data}`."""
    before: Commands = Field([])
    """A command, or several, to run once before the first start. Each must exit with code 0."""
    before_within: Duration = Field(STEP_WITHIN_S, gt=0)
    """Timeout of each `before` command."""
    files: list[PathText] = Field([], max_length=64)
    """Text files, relative to the plan. The folder `{files}` has copies of them with all placeholders replaced."""
    nodes: int | None = Field(None, ge=1, le=25)
    """Run it as a [cluster](../guides/clusters.md) of this many nodes, named `n1`, `n2` and so on."""
    init: Commands = Field([])
    """With `nodes`: a command, or several, to run once when all nodes are ready. Each must exit with code 0."""
    init_within: Duration = Field(STEP_WITHIN_S, gt=0)
    """Timeout of each `init` command."""
    leader: LeaderKey = None
    """With `nodes`: `"log:REGEX"`, a command that exits with 0 at the leader, or `false`. Default: ask the nodes."""
    leader_within: Duration = Field(ELECTED_WITHIN_S, gt=0)
    """How long to wait for the first leader."""

    _templates: list[Template] | None = PrivateAttr(None)

    @field_validator("command")
    @classmethod
    def _needs_no_shell(cls, command: str | list[str]) -> str | list[str]:
        check_program(command.split() if isinstance(command, str) else command)
        return command

    @field_validator("ready")
    @classmethod
    def _is_a_probe(cls, ready: str) -> str:
        """One with placeholders can be parsed only when the targets have their addresses."""
        if "{" not in ready:
            try:
                parse_ready(ready, 0)
            except TargetError as error:
                raise ValueError(str(error).replace(f"ready = {ready!r}", "it", 1)) from None  # the place names the key
        return ready

    @model_validator(mode="after")
    def _cluster_keys_fit(self) -> Self:
        if self.nodes is None:
            for key in ("init", "init_within", "leader", "leader_within"):
                if getattr(self, key) != type(self).model_fields[key].default:
                    raise ValueError(f"`{key}` applies to a cluster; add `nodes`, such as nodes = 3")
            if has_list(self.host or ""):  # in the other keys, such braces may be meant for the program
                raise ValueError("`host` lists the nodes of a cluster; add `nodes`, or write 127.0.0.1:{port} instead")
        elif self.instances is not None:
            raise ValueError("use `nodes` for a cluster or `instances` for independent copies, not both")
        else:
            for key, text in self.templates():
                check_patterns(key, text)
        return self

    @model_validator(mode="after")
    def _instances_do_not_collide(self) -> Self:
        if len(self.member_names) == 1:
            return self
        if self.port is not None:
            several = f"{self.nodes} nodes" if self.nodes else f"{self.instances} instances"
            raise ValueError(f"{several} cannot share port {self.port}; remove `port`, use {{port}}")
        if (
            self.ready != "tcp"
            and is_own_probe(self._name, self.ready)
            and not port_keys([self.ready])
            and not _varies(self.ready, "port")
        ):
            raise ValueError("`ready` would probe the same address for every instance; use {port} in it")
        if self.disk and self._shares_data:
            raise ValueError("instances cannot share a simulated disk; use {n} in `data`, or {data} without that key")
        for key in keys_in(*(word for step in self.before for word in step)):
            if key == "port" or (key == "data" and not self._shares_data):
                raise ValueError(f"`before` runs once for all instances, but each has its own {{{key}}}")
        return self

    @property
    def member_names(self) -> list[str]:
        return self.names_among([self]) if self.nodes else instance_names(self._name, self.instances)

    @property
    def cluster_size(self) -> int | None:
        return self.nodes

    @property
    def proxies_peers(self) -> bool:
        """Only if the nodes learn their peers' ports from `{others}` alone. `{nodes}` may name the client ports."""
        passed = [text for key, text in self.templates() if key in ("command", "env")]
        proxied = listed_ports(OTHERS, [*passed, *(file.text for file in self._files())])
        texts = [text.replace(f"{{{self._name}.nodes", "{nodes") for text in self._inputs("leader")]
        return bool(self.nodes and proxied) and listed_ports(NODES, texts) <= {"port"} - proxied

    @property
    def capabilities(self) -> Set[str]:
        has_data = self.data is not None or "data" in keys_in(*self._inputs())
        offered = set(super().capabilities)
        offered |= self._protocol()
        if self.nodes:
            offered |= {PEER_LINKS} if self.leader is False else {PEER_LINKS, LEADER}
        return offered - (set() if has_data and not self._shares_data else {DATA})

    @property
    def reference_fields(self) -> tuple[str, ...]:
        if self.nodes:
            return (*super().reference_fields, "address", "nodes", "urls")
        fields = self._address_fields()
        lists = [name for name, needed in (("urls", "url"), ("nodes", "port")) if needed in fields]
        return (*(fields if len(self.member_names) == 1 else ()), *lists)

    @property
    def instance_fields(self) -> Mapping[str, tuple[str, ...]]:
        return dict.fromkeys(self.member_names, self._address_fields()) if self.instances else {}

    def templates(self) -> list[tuple[str, str]]:
        try:
            words = split_words(self.command)
        except ValueError:  # reported when the target is built
            words = [str(self.command)]
        texts = {"command": words, "env": [*self.env.values()], "ready": [self.ready], "host": [self.host or ""]}
        texts["before"] = [word for step in self.before for word in step]
        texts["init"] = [word for step in self.init for word in step]
        if isinstance(self.leader, str | list):
            texts["leader"] = [self.leader] if isinstance(self.leader, str) else self.leader
        return [(key, text) for key, values in texts.items() for text in values]

    def check_version(self, version: Version) -> None:
        if version.image or version.container:
            key = "image" if version.image else "container"
            raise ValueError(f"`{key}` does not apply to a command; give the new version's `command` or `env`")
        texts = [text for _, text in version.texts()]
        if "files" in keys_in(*texts) and not self.files:
            raise ValueError(f"{self._name} has no `files`, so there is no {{files}}")
        if self.nodes:
            for key, text in version.texts():
                check_patterns(key, text)
            if added := port_keys(texts) - port_keys(self._inputs()) - {"port"}:
                raise ValueError(f"{{{min(added)}}} is not one of the ports of {self._name}; use it in its `env` too")

    def read_files(self, folder: Path) -> None:
        if self.files and self._templates is None:
            self._templates = read_templates(self.files, folder)
            check_use(self._templates, [text for _, text in self.templates()])
            for template in self._templates if self.nodes else ():
                check_patterns(template.source, template.text)

    def file_templates(self) -> list[tuple[str, str]]:
        return [(template.source, template.text) for template in self._files()]

    def relative_to(self, folder: Path) -> Self:
        self.read_files(folder)
        return self.model_copy(update={"cwd": str((folder / (self.cwd or "")).resolve())})

    @property
    def _name(self) -> str:
        return self.name or self.kind

    @property
    def _shares_data(self) -> bool:
        return len(self.member_names) > 1 and self.data is not None and not _varies(self.data, "data")

    def _protocol(self) -> set[str]:
        """What the address for its clients shows about their protocol."""
        scheme, has_scheme, _ = (self.host or "").lower().partition("://")
        if not self.host:
            return {HTTP} if self.ready.startswith(("http:", f"{{{self._name}.url}}")) else set()
        if not has_scheme or scheme in ("tcp", "ws"):
            return set()
        return {HTTP if scheme == "http" else NOT_HTTP}

    def _files(self) -> list[Template]:
        self.read_files(Path())  # a table that is not part of a plan has not read them yet
        return self._templates or []

    def _inputs(self, *without: str) -> list[str]:
        texts = [text for key, text in self.templates() if key not in ("host", *without)]
        return [*texts, *(file.text for file in self._files())]

    def _is_given_port(self) -> bool:
        return bool(self.port or self.nodes) or uses_own_port(self._name, self._inputs())

    def _probe(self) -> str:
        return self.ready if "ready" in self.model_fields_set or self.host or self._is_given_port() else RUNNING

    def _address_fields(self) -> tuple[str, ...]:
        if self._is_given_port() or is_own_probe(self._name, self._probe()):
            return super().reference_fields
        return ("url",) if self.host else ()

    def build(self, context: Context) -> Target:
        if "ready_within" in self.model_fields_set:
            context = context._replace(load_can_wait=lambda: False)
        create: Callable[..., Target] = CommandTarget
        if self.nodes:
            create = partial(
                CommandCluster,
                nodes=self.nodes,
                init=self.init,
                init_within_s=self.init_within,
                leader=self.leader,
                leader_within_s=self.leader_within,
                other_texts=[text for key, text in self.templates() if key in ("init", "leader", "host")],
            )
        return create(
            self.command,
            context,
            name=self._name,
            ready=self._probe(),
            port=self.port,
            host=self.host,
            env=self.env or None,
            cwd=Path(self.cwd) if self.cwd else None,
            ready_within_s=self.ready_within,
            links=self.link_kinds,
            data=self.data,
            instances=self.instances,
            before=self.before,
            before_within_s=self.before_within,
            files=self._files(),
        )


def _varies(text: str, key: str) -> bool:
    """Whether the text differs between instances."""
    return not {"n", "name", key}.isdisjoint(keys_in(text))
