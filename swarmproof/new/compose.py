"""A first plan for a compose file: load on the service that clients use, which is killed once."""

import os
import re
from pathlib import Path
from typing import Final, NamedTuple
from urllib.parse import urlsplit

from swarmproof.new import plan
from swarmproof.new.protocol import NewFilesError
from swarmproof.plan.for_locustfile import toml_text
from swarmproof.systems.compose.cli import USUAL_NAMES, Model, read_model

SUFFIXES: Final = (".yml", ".yaml")
_HTTP_PORTS, _HTTPS_PORTS = (80, 8080, 8000, 3000, 5000), (443, 8443)
#: Of databases, brokers, mail servers and debuggers.
_OTHER_PORTS: Final = (22, 25, 1025, 1433, 1883, 2181, 3306, 4222, 5432, 5672, 6379, 9042, 9092, 9229, 11211, 27017)
_TOOLS: Final = re.compile(r"adminer|pgadmin|phpmyadmin|mongo-express|grafana|prometheus|jaeger|kibana|mail|locust")

_PLAN: Final = """\
title = {title}

# Each run starts its own copy of these services: {services}.
[[target]]
kind = "compose"
{files}
[load]
locustfile = {locustfile}
host = {host}  # a service, and its port inside the container
users = 20
run_time = "30s"

[[fault]]
kind = "kill"
target = {service}
at = "10s"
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
_LOCUSTFILE: Final = '''\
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
    folder, files = output.parent, _with_override(file)
    usual = [place / plan.USUAL_LOCUSTFILE for place in (folder, file.parent)]
    locustfile = locustfile or next(filter(Path.exists, usual), None)
    own_host = plan.host_in(locustfile) if locustfile else None
    try:
        services = read_model(file.parent, [one.name for one in files]).get("services") or {}
        port, url = choose_host(services, host or own_host or "", must_match=bool(host))
    except ValueError as error:
        raise NewFilesError(f"{file}: {error}") from error
    if locustfile is None and (port.inner in _OTHER_PORTS or not url.startswith("http")):
        raise NewFilesError(f"{file}: {port.service}:{port.inner} does not look like HTTP; give a locustfile for it")
    service, found = toml_text(port.service), find_file(folder)
    needs = services[port.service].get("depends_on", {})
    peers = [name for name, how in needs.items() if how.get("condition") != "service_completed_successfully"]
    paths = ", ".join(toml_text(os.path.relpath(one.parent.resolve() / one.name, folder.resolve())) for one in files)
    text = _PLAN.format(
        title=toml_text(f"{file.name}, {port.service} killed once"),
        services=", ".join(services),
        files="" if found and found.samefile(file) else f"files = [{paths}]\n",
        locustfile=toml_text(plan.seen_from(folder, locustfile or usual[0])),
        host=toml_text(url),
        service=service,
        partition=_PARTITION.format(service=service, dependency=toml_text(peers[0])) if peers else "",
        limits=plan.LIMITS[True],
    )
    return {output: text} | ({} if locustfile else {usual[0]: _LOCUSTFILE})


def choose_host(services: Model, hint: str, *, must_match: bool) -> tuple[_Port, str]:
    """The port that the URL `hint` means, or else the likeliest one, and its URL in a plan. Errors: ValueError."""
    url = urlsplit(re.sub(r"[{}]", "", hint if "://" in hint else f"http://{hint}"))
    number = url.port or (443 if url.scheme == "https" else 80)
    ports = [port for name, service in services.items() for port in _ports_of(name, service)]
    meant = [_Port(name, number) for name in services if name.lower() == url.hostname]
    meant += [port for port in ports if port.published == str(number) and url.hostname in plan.THIS_MACHINE]
    if meant:
        port, scheme = meant[0], url.scheme
    elif must_match or not ports:
        problem = "--host is not the address of a service" if must_match else "no service publishes or exposes a port"
        raise ValueError(f"{problem}; use --host http://SERVICE:PORT with one of {', '.join(services)}")
    else:
        port = min(ports, key=lambda port: _rank(port, services))
        scheme = "https" if port.inner in _HTTPS_PORTS else {"https": "http", "wss": "ws"}.get(url.scheme, url.scheme)
    return port, f"{scheme}://{{{port.service}:{port.inner}}}{url.path.rstrip('/')}"


def _rank(port: _Port, services: Model) -> tuple[bool, ...]:
    return (
        port.inner in _OTHER_PORTS,
        _is_tool(services[port.service]),
        port.published is None,
        any(port.service in other.get("depends_on", ()) for other in services.values() if not _is_tool(other)),
        port.inner not in _HTTP_PORTS,
    )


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
