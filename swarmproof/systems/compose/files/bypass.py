"""The user's real stack, and the containers and commands that would reach it although `routing` is in place."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from swarmproof.systems.compose.cli import Model, read_whole_model
from swarmproof.systems.compose.files import policy
from swarmproof.systems.compose.files.refusal import Refusal

#: How a container addresses this machine.
GATEWAYS: Final = ("host.docker.internal", "host.containers.internal", "172.17.0.1")
_LOOPBACK: Final = r"(?:[\w.-]+\.)?localhost|127(?:\.\d+){3}|0\.0\.0\.0|\[::1?\]"
_DEFAULT_PORTS: Final = {
    **{"http": 80, "https": 443, "ws": 80, "wss": 443, "postgres": 5432, "postgresql": 5432},
    **{"amqp": 5672, "mongodb": 27017, "mysql": 3306, "nats": 4222, "redis": 6379},
}
_DOCKER: Final = re.compile(r"(?<![\w.-])docker(?P<compose>[- ]compose)? +(?P<rest>[^;&|\n]*)")


class RealAddress(NamedTuple):
    text: str
    service: str
    inner_port: int


class _Published(NamedTuple):
    """An entry of `ports`. `host` is empty for all addresses."""

    service: str
    protocol: str
    host: str
    ports: range
    inner: int


def published_by(service: str, port: Model) -> _Published:
    span = re.fullmatch(r"([1-9]\d*)(?:-(\d+))?", str(port.get("published")))  # otherwise the engine chooses one
    ports = range(int(span[1]), int(span[2] or span[1]) + 1) if span else range(0)
    host = port.get("host_ip", "").strip("[]")
    return _Published(
        service, port.get("protocol", "tcp"), "" if host in ("0.0.0.0", "::") else host, ports, int(port["target"])
    )


def _joined(settings: object) -> Iterator[str]:
    """`HOST:PORT` for each pair of variables such as DB_HOST and DB_PORT."""
    values = {name.upper(): value for name, value in settings.items()} if isinstance(settings, dict) else {}
    for name, host in values.items():
        if (prefix := re.sub(r"(HOST(NAME)?|SERVER|ADDR(ESS)?)$", "", name)) != name and f"{prefix}PORT" in values:
            yield f"{host}:{values[f'{prefix}PORT']}"


def read_real_models(folder: Path, files: Sequence[str], env: Mapping[str, str]) -> list[Model]:
    """The ways in which the user may have started the stack: the plan's overrides and `env` may be for tests only."""
    ways = [(folder, files, env)]
    if env or len(files) > 1:
        ways.append((folder, files[:1], {}))
    if files:
        ways.append(((folder / files[0]).parent, (), {}))
    models = []
    for way in ways:
        with suppress(ValueError):
            models.append(read_whole_model(*way))
    return models


class RealStack:
    """The names and ports of all services in these models, whether the plan selects them or not."""

    def __init__(self, models: Sequence[Model]) -> None:
        self.projects = {model["name"] for model in models if "name" in model}
        services = [item for model in models for item in model.get("services", {}).items()]
        published = (published_by(name, port) for name, entry in services for port in entry.get("ports", ()))
        self.published = [one for one in dict.fromkeys(published) if one.ports and one.protocol in ("tcp", "udp")]
        hosts = {one.host for one in self.published if one.host}
        spelled = [f"[{host}]" if ":" in host else host for host in hosts]
        self._hosts = [host for host in spelled if not re.fullmatch(_LOOPBACK, host)]
        self._numbered = {f"{project}-{name}" for project in self.projects for name, _ in services}
        self._names = {entry.get("container_name") for _, entry in services} | {
            (entry or {}).get("name")
            for model in models
            for section in ("networks", "volumes")
            for entry in model.get(section, {}).values()
        }

    def addresses_in(self, text: str) -> Iterator[RealAddress]:
        """As a program on this machine would use them."""
        return self._addresses(text, [_LOOPBACK, *map(re.escape, self._hosts)])

    def refusals(self, model: Model) -> Iterator[Refusal]:
        """Settings that make a container of the run connect to a published port of the real stack."""
        for name, entry in model["services"].items():
            aliases = re.findall(r"([\w.-]+)[=:]host-gateway", str(entry.get("extra_hosts")))
            hosts = [re.escape(host) for host in (*GATEWAYS, *aliases, *self._hosts)]
            for key in (key for key in entry if key not in policy.DROPPED):
                for text, service, port in self._addresses(json.dumps([entry[key], *_joined(entry[key])]), hosts):
                    why = f"has {text}, which is the real {service} (use {service}:{port})"
                    yield Refusal(f"services.{name}.{key} {why}", name)

    def check_command(self, text: str, *, knows_project: bool) -> None:
        """`knows_project`: it runs with the run's COMPOSE_PROJECT_NAME. Errors: ValueError."""
        for found in _DOCKER.finditer(text):
            words = [word.strip("\"'") for word in found["rest"].split()]
            if found["compose"]:
                if not (knows_project and words[:1] == ["exec"]):
                    raise ValueError(
                        "this Compose command would act on your real stack; use a service listed in `jobs`, a built-in "
                        "fault, or `docker compose exec` in the `init` or `leader` of the compose target"
                    )
                continue
            if words[:1] == ["exec"] and "{container}" in words:
                continue
            for name in (re.sub(r"^--[\w-]+=|:/(?!/).*", "", word) for word in words):
                stem, _, number = name.rpartition("-")
                if name in self._names or (stem in self._numbered and number.isdecimal()):
                    raise ValueError(f"{name} belongs to your real stack; `init` and `leader` have {{container}}")

    def _addresses(self, text: str, hosts: Sequence[str]) -> Iterator[RealAddress]:
        pattern = rf"(?:(\w+)://(?:[^\s/@]*@)?)?(?<![\w.])({'|'.join(hosts)})(?::(\d{{1,5}}))?(?![\w.:@-])"
        for scheme, host, given in re.findall(pattern, text.lower()):
            number = int(given or _DEFAULT_PORTS.get(scheme, 0))
            if found := next((one for one in self.published if number in one.ports), None):
                yield RealAddress(f"{host}:{number}", found.service, found.inner)
