"""Derives the run's own project from the user's, so that the two share nothing that can be changed."""

from collections.abc import Iterator, Mapping
from copy import deepcopy
from typing import Final

from swarmproof.systems.compose.cli import Model
from swarmproof.systems.compose.files import networks, policy
from swarmproof.systems.compose.files.builds import short_name
from swarmproof.systems.compose.files.bypass import GATEWAYS
from swarmproof.systems.compose.files.definition import STARTED, Definition, Service
from swarmproof.systems.compose.files.mounts import source_of
from swarmproof.targets.base import LOOPBACK

#: Container name -> inner port -> port on loopback.
Ports = Mapping[str, Mapping[int, int]]

_LOGGING: Final = {"driver": "json-file", "options": {"max-size": "10m"}}
_HOST_NAMES: Final = ("host-gateway", *GATEWAYS)


def copy_volume(number: int) -> str:
    return f"swarmproof-copy-{number}"


def isolate(definition: Definition, project: str, labels: Mapping[str, str], ports: Ports) -> Model:
    """A complete compose file. Every name in it begins with `project`, and every object has the labels."""
    model = definition.model

    def own(name: str) -> Model:
        return {"name": f"{project}_{name}", "labels": dict(labels)}

    volumes = {name: own(name) | _volume(entry or {}) for name, entry in model.get("volumes", {}).items()}
    volumes |= {copy_volume(number): own(copy_volume(number)) for number in range(len(definition.copied))}
    images, services = _built_images(definition, project), {}
    for service in definition.services.values():
        for number, (instance, key) in enumerate(service.instances.items(), 1):
            entry = services[key] = _service(definition, service, number, ports[instance])
            entry["labels"] = _opt_outs(model["services"][service.name]) | dict(labels)
            entry["image"] = images.get(service.name) or entry["image"]
            if (build := entry.pop("build", None)) and key == service.name:
                entry["build"] = _without(build, policy.BUILD_DROPPED) | {"labels": dict(labels)}
    return {
        "name": project,
        "services": services,
        "networks": {
            name: own(name) | networks.settings_for_copy(entry or {})
            for name, entry in model.get("networks", {}).items()
        },
        "volumes": volumes,
        **{section: model[section] for section in ("configs", "secrets") if section in model},
    }


def differences(definition: Definition) -> Iterator[str]:
    """Where isolation may change how the services behave, and where it ends."""
    model = definition.model
    for name, entry in model.get("volumes", {}).items():
        if entry and not _volume(entry) and (entry.get("external") or entry.get("driver_opts")):
            yield f"the volume {name} is replaced by an empty one for this run"
    for name, entry in model.get("networks", {}).items():
        if entry and any(entry.get(key) for key in ("external", "ipam", "enable_ipv6")):
            yield f"the network {name} is replaced by a private IPv4 network with another subnet"
    yield from split_folders(definition)
    for name, entry in model["services"].items():
        for mount in (one for one in entry.get("volumes", ()) if one["type"] == "bind"):
            source = source_of(mount)
            if source not in definition.copied and not mount.get("read_only"):
                yield f"{name} gets {source} read-only; if it must write to it, mount its folder"
        if entry.get("cgroup_parent"):
            yield f"{name} runs outside its cgroup_parent, whose limits it would share with the real stack"
        if any(host in str(entry) for host in _HOST_NAMES):
            yield f"{name} is configured to connect to this machine; what it reaches there is not isolated"


def split_folders(definition: Definition) -> Iterator[str]:
    """Describe each mount of a folder within a copied one. Files written to one of the two are missing in the other."""
    for name, entry in definition.model["services"].items():
        for source in (source_of(one) for one in entry.get("volumes", ()) if one["type"] == "bind"):
            if not source.is_file() and (outer := [one for one in definition.copied if one in source.parents]):
                yield f"{name} mounts {source}, which is not shared with the run's copy of {outer[0]}"


def _built_images(definition: Definition, project: str) -> dict[str, str]:
    """Service -> image, also for a service that names the image which another one builds."""
    services = definition.model["services"]
    built = {name: f"{project}-{number}" for number, name in enumerate(services) if "build" in services[name]}
    by_tag = {tag: image for name, image in built.items() for tag in definition.built_tags[name]}
    used = {name: by_tag.get(short_name(entry.get("image", "")), "") for name, entry in services.items()}
    return used | built


def _service(definition: Definition, service: Service, number: int, ports: Mapping[int, int]) -> Model:
    given = deepcopy(definition.model["services"][service.name])
    entry: Model = _without(given, policy.DROPPED) | {"logging": _LOGGING, "pull_policy": "never"}
    entry["deploy"] = {"resources": (given.get("deploy") or {}).get("resources", {})}
    entry["depends_on"] = {name: {"condition": STARTED} for name in service.needs}  # `Stack` awaits the conditions
    entry["volumes"] = [_mount(definition, mount) for mount in given.get("volumes", ())]
    entry["ports"] = [
        {"host_ip": LOOPBACK, "published": str(ports[port]), "target": port, "protocol": protocol}
        for port, protocol in service.ports
    ]
    container = given.get("container_name") or f"{definition.model.get('name')}-{service.name}-{number}"
    for name, endpoint in entry.get("networks", {}).items():
        aliases = [service.name, container, *(endpoint or {}).get("aliases", ())]
        if network := (definition.model["networks"][name] or {}).get("name"):  # the engine resolves NAME.NETWORK too
            aliases += [f"{alias}.{network}" for alias in aliases]
        entry["networks"][name] = {**(endpoint or {}), "aliases": list(dict.fromkeys(aliases))}
    return entry


def _mount(definition: Definition, mount: Model) -> Model:
    if mount["type"] != "bind":
        options = (definition.model.get("volumes", {}).get(mount.get("source")) or {}).get("driver_opts", {})
        return mount | ({"read_only": True} if "ro" in options.get("o", "").split(",") else {})
    source = source_of(mount)
    if source in definition.copied:
        volume = {"type": "volume", "source": copy_volume(definition.copied.index(source)), "volume": {"nocopy": True}}
        return volume | {"target": mount["target"], "read_only": bool(mount.get("read_only"))}
    # Without its options: `z` would relabel the user's files, and propagation would pass mounts to this machine.
    return {"type": "bind", "source": str(source).replace("$", "$$"), "target": mount["target"], "read_only": True}


def _volume(entry: Model) -> Model:
    options = entry.get("driver_opts", {})
    is_memory = options.get("type") == options.get("device") == "tmpfs" and "bind" not in options.get("o", "")
    return {"driver_opts": options} if is_memory else {}


def _opt_outs(entry: Model) -> dict[str, str]:
    """Labels that keep tools away. By default, Traefik would serve the copy without the middlewares in its labels."""
    given = entry.get("labels") or {}
    kept = {key: value for key, value in given.items() if key.endswith(".enable") and str(value).lower() == "false"}
    has_routes = entry.get("label_file") or any(key.startswith("traefik.") for key in given)
    return kept | ({"traefik.enable": "false"} if has_routes else {})


def _without(entry: Model, keys: frozenset[str]) -> Model:
    return {key: value for key, value in entry.items() if key not in keys and not key.startswith("x-")}
