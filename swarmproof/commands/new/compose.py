"""A first plan for a compose file: load on the service that clients use, which is killed once."""

import os
import re
from collections.abc import Collection
from pathlib import Path
from typing import Final, NamedTuple
from urllib.parse import urlsplit

from swarmproof.commands.new import plan
from swarmproof.commands.new.fault_time import fault_time
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.commands.new.run_time import timing_lines
from swarmproof.core.network.local_hosts import is_loopback
from swarmproof.protocols.host_forms import without_tls
from swarmproof.supervisor.plan.for_locustfile import toml_text
from swarmproof.systems.compose.cli import USUAL_NAMES, Model, read_model
from swarmproof.systems.compose.files import selection
from swarmproof.systems.compose.files.definition import COMPLETED, Definition, NotIsolatable, has_job_name, replicas
from swarmproof.systems.compose.member import DEBUGGER_PORTS

SUFFIXES: Final = (".yml", ".yaml")
HTTP_PORTS, HTTPS_PORTS = (80, 8080, 8000, 3000, 5000), (443, 8443)
#: Of databases, brokers, mail servers and debuggers.
OTHER_PORTS: Final = (
    *(22, 25, 53, 1025, 1433, 1883, 2181, 2345, 3306, 4222, 5005, 5432, 5672, 6379, 9042, 9092, 9229, 11211, 27017),
)
#: Images whose clients do not use HTTP, whichever port they publish.
_OTHER_IMAGES: Final = re.compile(
    r"(^|[/-])(kafka(-native)?|redpanda|zookeeper|logstash|fluentd|postgres(ql)?|postgis|mysql|mariadb|mongo(db)?|redis|valkey"
    r"|memcached|rabbitmq|nats|mosquitto|cassandra)([:@]|$)"
)
_TOOLS: Final = re.compile(r"adminer|pgadmin|phpmyadmin|mongo-express|grafana|prometheus|jaeger|kibana|mail|locust")

_PLAN: Final = """\
title = {title}

# Each run starts its own copy of these services: {services}.
[[target]]
kind = "compose"
{keys}
[load]
locustfile = {locustfile}
host = {host}  # a service, and its port inside the container
{timing}

[[fault]]
kind = "kill"
target = {service}
{at}
restart_after = "2s"
{partition}
[thresholds]
{limits}
"""
_PARTITION: Final = """
# Enable this if the load causes traffic between the two.
# [[fault]]
# kind = "partition"
# target = {dependency}
# from = {service}
# at = "20s"
# for = "3s"
"""
LOCUSTFILE: Final = '''\
from locust import HttpUser, between, task


class Visitor(HttpUser):
    wait_time = between(0.1, 0.5)

    @task
    def front_page(self):
        """Replace this with your clients' requests. Until then, any answer but a server error counts as good."""
        with self.client.get("/", timeout=5, allow_redirects=False, catch_response=True) as response:
            if 0 < response.status_code < 500:
                response.success()
'''


class _Port(NamedTuple):
    service: str
    inner: int
    published: str | None = None


def find_file(*folders: Path) -> Path | None:
    return next((folder / name for folder in folders for name in USUAL_NAMES if (folder / name).is_file()), None)


def texts_for(file: Path, locustfile: Path | None, host: str | None, output: Path) -> dict[Path, str]:
    """The plan, and a locustfile if there is none. Errors: NewFilesError."""
    return draft(file, locustfile, host, output)[0]


def draft(file: Path, locustfile: Path | None, host: str | None, output: Path) -> tuple[dict[Path, str], list[str]]:
    """As `texts_for`, and also the lines that the user should read."""
    folder, files = output.parent, _with_override(file)
    usual = [place / plan.USUAL_LOCUSTFILE for place in (folder, file.parent)]
    locustfile = locustfile or next(filter(Path.exists, usual), None)
    own_host = plan.host_in(locustfile) if locustfile else None
    try:
        model = read_model(file.parent, [one.name for one in files])
        fitted = _fit(model, file.parent.absolute(), host or own_host or "")
        services = fitted.services
        port, url = choose_host(services, host or own_host or "", must_match=bool(host))
    except ValueError as error:
        raise NewFilesError(f"{file}: {error}") from error
    if locustfile and "://" not in (host or ""):
        url = plan.url_for_classes(url, locustfile)
    if locustfile is None and not url.startswith("http"):
        raise NewFilesError(f"{file}: {port.service}:{port.inner} does not look like HTTP; give a locustfile for it")
    service, found = toml_text(port.service), find_file(folder)
    jobs = [name for name in services if name != port.service and _is_unawaited_job(name, services)]
    needs = services[port.service].get("depends_on", {})
    peers = [name for name, how in needs.items() if how.get("condition") != COMPLETED and name not in jobs]
    paths = ", ".join(toml_text(os.path.relpath(one.parent.resolve() / one.name, folder.resolve())) for one in files)
    keys = "" if found and found.samefile(file) else f"files = [{paths}]\n"
    keys += _key("exclude", sorted(fitted.excluded), "they cannot be isolated from your machine")
    keys += _key("empty", fitted.empty, "they cannot be copied")
    keys += _key("jobs", jobs, "the load starts when they have exited; remove any that keeps running")
    text = _PLAN.format(
        title=toml_text(f"{file.name}, {port.service} killed once"),
        services=", ".join(services),
        keys=keys,
        locustfile=toml_text(plan.seen_from(folder, locustfile or usual[0])),
        host=toml_text(url),
        at=fault_time(locustfile or usual[0]).line,
        timing=timing_lines(locustfile or usual[0]),
        service=service,
        partition=_PARTITION.format(service=service, dependency=toml_text(peers[0])) if peers else "",
        limits=plan.LIMITS[True],
    )
    notes = [f"{name} is left out: {problem}" for name, problem in fitted.excluded.items()]
    notes += [f"before the plan can run: {fitted.refusal}"] if fitted.refusal else []
    return {output: text} | ({} if locustfile else {usual[0]: LOCUSTFILE}), notes


def _key(name: str, values: Collection[str], comment: str) -> str:
    return f"{name} = [{', '.join(map(toml_text, values))}]  # {comment}\n" if values else ""


def _is_unawaited_job(name: str, services: Model) -> bool:
    entry, needs = services[name], [other.get("depends_on", {}).get(name, {}) for other in services.values()]
    keeps_running = entry.get("ports") or entry.get("restart") in ("always", "unless-stopped")
    is_awaited = any(how.get("condition") in (COMPLETED, "service_healthy") for how in needs)
    return has_job_name(name) and not keeps_running and not is_awaited


class _Fitted(NamedTuple):
    """`excluded`: service -> its problem. `refusal`: what only the user can change; empty if the plan is accepted."""

    services: Model
    excluded: dict[str, str]
    empty: list[str]
    refusal: str


def _fit(model: Model, folder: Path, hint: str) -> _Fitted:
    """Applies the remedies that lose nothing which the remaining services need, until the file passes the checks."""
    excluded: dict[str, str] = {}
    empty: list[str] = []
    while True:
        rest = selection.without_services(model, excluded)
        services = {name: entry for name, entry in (rest.get("services") or {}).items() if replicas(entry)}
        try:
            images = selection.existing_images(rest, selection.engine_has_image)
            Definition(selection.with_images(rest, images), folder, {}, empty=empty)
        except NotIsolatable as refused:
            folders = {problem.empty for problem in refused.problems} - {"", ".", *empty}
            spare = [name for name in refused.services if _can_spare(name, services, hint)]
            if folders:
                empty += sorted(folders)
            elif spare:
                excluded[spare[0]] = refused.services[spare[0]]
            else:
                return _Fitted(services, excluded, empty, str(refused))
        else:
            return _Fitted(services, excluded, empty, "")


def _can_spare(name: str, services: Model, hint: str) -> bool:
    """Whether it is a tool for the engine, or a service that neither the load nor another service needs."""
    others = {other: entry for other, entry in services.items() if other != name}
    ports = [port for other, entry in others.items() for port in _ports_of(other, entry)]
    if not ports or any(name in selection.shared_with(entry) for entry in others.values()):
        return False
    if any(str(mount.get("source")).endswith("docker.sock") for mount in services[name].get("volumes", ())):
        return True
    is_needed = any(name in entry.get("depends_on", ()) for entry in others.values())
    return not is_needed and choose_host(services, hint, must_match=False)[0].service != name


def choose_host(services: Model, hint: str, *, must_match: bool) -> tuple[_Port, str]:
    """The port that the URL `hint` means, or else the likeliest one, and its URL in a plan. Errors: ValueError."""
    url = urlsplit(re.sub(r"[{}]", "", hint if "://" in hint else f"http://{hint}"))
    number = url.port or (443 if url.scheme == "https" else 80)
    ports = [port for name, service in services.items() for port in _ports_of(name, service)]
    meant = [_Port(name, number) for name in services if name.lower() == url.hostname]
    meant += [port for port in ports if port.published == str(number) and is_loopback(url.hostname or "")]
    if meant:
        port, scheme = meant[0], url.scheme if "://" in hint or _is_http(meant[0], services) else "tcp"
    elif must_match or not ports:
        problem = "--host is not the address of a service" if must_match else "no service publishes or exposes a port"
        raise ValueError(f"{problem}; use --host http://SERVICE:PORT with one of {', '.join(services)}")
    else:
        port = min(ports, key=lambda port: _rank(port, services))
        scheme = "https" if port.inner in HTTPS_PORTS else without_tls(url.scheme)
        scheme = scheme if "://" in hint or _is_http(port, services) else "tcp"
    return port, f"{scheme}://{{{port.service}:{port.inner}}}{url.path.rstrip('/')}"


def _rank(port: _Port, services: Model) -> tuple[bool, ...]:
    return (
        not _is_http(port, services),
        _is_tool(services[port.service]),
        port.published is None,
        port.inner in DEBUGGER_PORTS,
        any(port.service in other.get("depends_on", ()) for other in services.values() if _may_be_in_front(other)),
        port.inner not in HTTP_PORTS,
    )


def _is_http(port: _Port, services: Model) -> bool:
    """Whether it may be."""
    return port.inner not in OTHER_PORTS and not _OTHER_IMAGES.search(services[port.service].get("image", ""))


def _may_be_in_front(service: Model) -> bool:
    return bool(service.get("ports") or service.get("expose")) and not _is_tool(service)


def _is_tool(service: Model) -> bool:
    return bool(_TOOLS.search(service.get("image", "")))


def _ports_of(name: str, service: Model) -> list[_Port]:
    published = [one for one in service.get("ports", ()) if one.get("protocol", "tcp") == "tcp"]
    exposed = [re.fullmatch(r"(\d+)(-\d+)?(/tcp)?", str(one)) for one in service.get("expose", ())]
    return [
        *(_Port(name, one["target"], str(one.get("published", ""))) for one in published),
        *(_Port(name, int(found[1])) for found in exposed if found),
    ]


def _with_override(file: Path) -> list[Path]:
    """Compose adds the override file by itself only when no file is named."""
    overrides = [file.with_name(name.replace(".", ".override.")) for name in USUAL_NAMES if file.name in USUAL_NAMES]
    return [file, *filter(Path.is_file, overrides)][:2]
