"""Gives anonymous volumes a name and the run's labels, by which the cleanup finds them.

The engine removes an anonymous volume only with the container that created it, and a deploy replaces that container.
"""

import hashlib
from collections.abc import Callable, Iterable
from posixpath import normpath

from swarmproof.systems.compose.cli import Model


def with_named_volumes(model: Model, volumes_of_image: Callable[[str], Iterable[str]]) -> Model:
    """A copy of an isolated model. A service keeps the volume at a path for as long as its versions declare one."""
    services, volumes = model["services"], dict(model["volumes"])

    def mounts_of(service: str) -> list[Model]:
        entry = services[service]
        mounts = list(entry.get("volumes", ()))
        tmpfs = entry.get("tmpfs") or ()
        taken = {normpath(one.partition(":")[0]) for one in ([tmpfs] if isinstance(tmpfs, str) else tmpfs)}
        taken |= {normpath(mount["target"]) for mount in mounts}
        for source in entry.get("volumes_from", ()):
            shared = mounts_of(source.removeprefix("service:").partition(":")[0])
            taken |= {normpath(mount["target"]) for mount in shared}
        declared = {normpath(path).replace("$", "$$") for path in volumes_of_image(entry["image"])}
        return mounts + [{"type": "volume", "target": path} for path in sorted(declared - taken)]

    def named(service: str, mount: Model) -> Model:
        if mount["type"] != "volume" or mount.get("source"):
            return mount
        digest = hashlib.sha256(f"{service}:{normpath(mount['target'])}".encode()).hexdigest()
        key = f"swarmproof-anonymous-{digest[:16]}"
        volumes[key] = {"name": f"{model['name']}_{key}", "labels": services[service]["labels"]}
        return mount | {"source": key}

    changed = {
        name: entry | {"volumes": [named(name, one) for one in mounts_of(name)]} for name, entry in services.items()
    }
    return model | {"services": changed, "volumes": volumes}
