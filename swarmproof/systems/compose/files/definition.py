"""The user's services, checked and summarized. The resolved file stays in memory."""

import math
import re
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from itertools import chain
from pathlib import Path
from typing import Final

from swarmproof.core.listing import some_clauses
from swarmproof.core.redaction import remember, remember_secret
from swarmproof.systems.compose.cli import Model, literal
from swarmproof.systems.compose.container import RestartPolicy
from swarmproof.systems.compose.files import builds, mounts, networks, policy
from swarmproof.systems.compose.files.bypass import RealStack
from swarmproof.systems.compose.files.refusal import Refusal

STARTED: Final = "service_started"
COMPLETED: Final = "service_completed_successfully"
_MAX_SECRET_CHARS: Final = 8 * 1024
_SHOWN_PROBLEMS: Final = 5
_JOB_NAME: Final = re.compile(
    r"(^|[-_.])(seed(er|s)?|migrat(e|ions?|or)|init(db)?|setup|bootstrap|prestart|fixtures?|configurator|create)($|[-_.])"
)
_LASTING_NAME: Final = re.compile(r"(^|[-_.])(worker|server|service|consumer|scheduler|daemon|api|web)s?\d*($|[-_.])")


class NotIsolatable(ValueError):
    """`problems`: each begins with its path in the file. `services`: those that have one, each with its first."""

    def __init__(self, problems: Sequence[Refusal], names: Collection[str]) -> None:
        self.problems = list(dict.fromkeys(problems))
        self.services: dict[str, str] = {}
        for problem in self.problems:
            if problem.service:
                self.services.setdefault(problem.service, problem)
        text = some_clauses(self.problems, _SHOWN_PROBLEMS)
        advice = "Change that in an override file (`files`), where `!reset` removes a setting"
        if 0 < len(self.services) < len(names):
            listed = ", ".join(f'"{name}"' for name in self.services)
            advice += f", or start without the services: exclude = [{listed}]"
        super().__init__(f"the compose file cannot be isolated from your real stack: {text}. {advice}")


class Service:
    def __init__(self, name: str, model: Model) -> None:
        entry = model["services"][name]
        self.name = name
        count = replicas(entry)
        #: Container name -> its service in the run's project. A port can only be pinned for a service of one replica.
        self.instances = {
            name if count == 1 else f"{name}{number}": name if number == 1 else f"{name}-replica-{number}"
            for number in range(1, count + 1)
        }
        self.needs: dict[str, str] = {
            other: how.get("condition", STARTED)
            for other, how in entry.get("depends_on", {}).items()
            if other in model["services"]
        }
        self.policy = _restart_policy(entry)
        dependents = [other.get("depends_on", {}).get(name) for other in model["services"].values()]
        #: Whether others depend on it, but all with `required: false`.
        self.is_optional = {how.get("required", True) for how in dependents if how} == {False}
        self.networks: list[str] = list(entry.get("networks", ()))
        self.can_publish = any(not (model["networks"][one] or {}).get("internal") for one in entry.get("networks", ()))
        ports = entry.get("ports", ()) if self.can_publish else ()
        #: (inner port, protocol) of what the file publishes.
        self.declared = list(dict.fromkeys((int(one["target"]), one.get("protocol", "tcp")) for one in ports))
        #: The same for the other ways of starting the file, such as without the plan's override files.
        self._declared_elsewhere: list[tuple[int, str]] = []
        #: The inner ports that the plan refers to.
        self.used: list[int] = []
        self.is_job = False

    @property
    def ports(self) -> list[tuple[int, str]]:
        """What the run publishes, those that the plan uses first."""
        used = [[one for one in self.declared if one[0] == port] or [(port, "tcp")] for port in self.used]
        return list(dict.fromkeys([*chain(*used), *self.declared, *self._declared_elsewhere]))

    def use_port(self, port: int) -> None:
        """Errors: ValueError."""
        if not 0 < port < 65536:
            raise ValueError("a port is a number from 1 to 65535")
        if not self.can_publish:
            raise ValueError(f"{self.name} cannot publish a port: it has a `network_mode`, or only internal networks")
        if port not in self.used:
            self.used.append(port)


class Definition:
    """Errors: ValueError, which lists everything that cannot be isolated."""

    def __init__(
        self,
        model: Model,
        folder: Path,
        env: Mapping[str, str],
        jobs: Collection[str] = (),
        *,
        empty: Collection[str] = (),
        real_models: Sequence[Model] = (),
    ) -> None:
        self.real = RealStack([model, *real_models])
        self.built_tags = builds.built_tags(model, self.real.projects)
        model = {**model, "services": {name: one for name, one in model.get("services", {}).items() if replicas(one)}}
        self.model, self.folder, self.env = model, folder, env
        self.empty = mounts.empty_folders(model, folder, empty)
        if refused := [
            *policy.refusals(model),
            *networks.refusals(model),
            *mounts.refusals(model, folder, self.empty),
            *builds.refusals(model, self.built_tags),
            *self.real.refusals(model),
        ]:
            raise NotIsolatable(refused, model["services"])
        _remember_secrets(model, env)
        self.copied = mounts.replaced_folders(model, self.empty)
        self.services = {name: Service(name, model) for name in model["services"]}
        if not self.services:
            raise ValueError("the compose file has no service to start; does it need `profiles`?")
        awaited = [name for one in self.services.values() for name, how in one.needs.items() if how == COMPLETED]
        for name in (*jobs, *awaited):
            self.service(name, "jobs").is_job = True
        for name in jobs:
            self.services[name].is_optional = False
        for published in self.real.published:
            if (service := self.services.get(published.service)) and service.can_publish:
                service._declared_elsewhere.append((published.inner, published.protocol))
        names = [name for one in self.services.values() for name in {*one.instances, *one.instances.values()}]
        if twice := sorted(name for name in names if names.count(name) > 1):
            raise ValueError(f"{twice[0]} is the name of both a service and a replica; rename the service")

    def client_ports(self, nodes: Collection[str], port: int | None) -> dict[str, int]:
        """For each container of these services, the inner port that is published for the cluster's clients."""
        ports: dict[str, int] = {}
        for service in (self.service(name, "nodes") for name in nodes):
            if service.is_job:
                raise ValueError(f"nodes: {service.name} is a one-shot job")
            if not port and not service.declared:
                raise ValueError(f"nodes: {service.name} publishes no port; set `port` to the one on which it listens")
            service.use_port(inner := port or service.declared[0][0])
            ports |= dict.fromkeys(service.instances, inner)
        return ports

    def service(self, name: str, key: str) -> Service:
        if name not in self.services:
            raise ValueError(f"{key}: the compose file has no service {name!r}; it has: {', '.join(self.services)}")
        return self.services[name]


def has_job_name(service: str) -> bool:
    return bool(_JOB_NAME.search(service.lower())) and not _LASTING_NAME.search(service.lower())


def replicas(entry: Model) -> int:
    return int(entry.get("scale", (entry.get("deploy") or {}).get("replicas", 1)))


def _restart_policy(entry: Model) -> RestartPolicy:
    condition, _, attempts = str(entry.get("restart", "no")).partition(":")
    if given := (entry.get("deploy") or {}).get("restart_policy"):
        condition, attempts = given.get("condition", "any"), given.get("max_attempts")
    if condition not in ("always", "any", "on-failure", "unless-stopped"):
        return RestartPolicy()
    return RestartPolicy(int(attempts or 0) or math.inf, after_success=condition != "on-failure")


def _content(entry: Model, env: Mapping[str, str]) -> str:
    """Of a secret or config."""
    with suppress(KeyError, OSError), open(literal(entry["file"]), errors="replace") as file:
        return file.read(_MAX_SECRET_CHARS)
    return env.get(entry.get("environment", ""), literal(entry.get("content", "")))


def _remember_secrets(model: Model, env: Mapping[str, str]) -> None:
    for entry in model["services"].values():
        build, processes = entry.get("build", {}), [entry, *entry.get("post_start", ()), *entry.get("pre_stop", ())]
        for variables in (build.get("args"), *(one.get("environment") for one in processes)):
            remember({"env": {name: literal(value) for name, value in (variables or {}).items() if value}})
        commands = [one.get(key) for one in processes for key in ("command", "entrypoint")]
        for words in (*commands, entry.get("healthcheck", {}).get("test")):
            remember([literal(word) for word in words or ()])
        for text in (
            build.get("context"),
            build.get("dockerfile_inline"),
            *build.get("additional_contexts", {}).values(),
        ):
            remember(literal(text or ""))
    for entry in model.get("configs", {}).values():
        remember(_content(entry, env))
    for entry in model.get("secrets", {}).values():
        remember(text := _content(entry, env))
        for line in text.splitlines():
            remember_secret(line.strip())
