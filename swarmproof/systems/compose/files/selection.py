"""Changes the resolved file before it is checked: services that are left out, and images that need no build."""

from collections.abc import Callable, Collection
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from swarmproof.systems.compose.cli import Model, literal
from swarmproof.systems.compose.engine import EngineError, find_engine
from swarmproof.systems.compose.files import builds, policy


class Images(NamedTuple):
    model: Model
    #: The services with `image` and `build` that are built because the plan does not say otherwise.
    built_by_default: list[str]
    #: The services with `build` for which an existing or pulled image is preferred, each with the reason.
    not_built: dict[str, str]


def without_services(model: Model, names: Collection[str]) -> Model:
    """The others no longer wait for them. Errors: ValueError if one cannot start without them."""
    if not names:
        return model
    services = {name: dict(entry) for name, entry in model.get("services", {}).items() if name not in names}
    for name, entry in services.items():
        if needed := sorted(shared_with(entry) & set(names)):
            raise ValueError(f"exclude: {name} uses the network, processes or volumes of {needed[0]}; exclude both")
        entry["depends_on"] = {other: how for other, how in entry.get("depends_on", {}).items() if other not in names}
        entry["links"] = [link for link in entry.get("links", ()) if link.partition(":")[0] not in names]
    users = [*services.values(), *(entry.get("build", {}) for entry in services.values())]
    kept = {"services": services}
    for section in model.keys() & {"configs", "networks", "secrets", "volumes"}:
        used = {one if isinstance(one, str) else one.get("source") for user in users for one in user.get(section, ())}
        kept[section] = {name: entry for name, entry in model[section].items() if name in used}
    return model | kept


def shared_with(entry: Model) -> set[str]:
    """The services whose namespaces or volumes a service uses."""
    modes = [entry.get(key, "") for key in ("network_mode", "pid", "ipc")]
    names = {mode.removeprefix("service:") for mode in modes if mode.startswith("service:")}
    return names | {source.removeprefix("service:").partition(":")[0] for source in entry.get("volumes_from", ())}


def choose_images(model: Model, build_images: bool | None, has_image: Callable[[str], bool]) -> Images:
    """Decide for each service with `build` whether the run builds it. `build_images` is the plan's key."""
    services = dict(model.get("services", {}))
    existing = {} if build_images else existing_images(model, has_image)
    tags = builds.built_tags(model, [str(model.get("name"))])
    bases = builds.base_services(model, tags) & existing.keys()
    built_tags = {name: names for name, names in tags.items() if name not in bases}

    def why_not_built(name: str, entry: Model) -> str:
        if not has_source(entry):
            return "its Dockerfile is missing"
        if build_images is False:
            return "the plan has build_images = false"
        if name in bases:
            return "another Dockerfile uses that image, and a build would replace yours"
        refused = [*policy.build_refusals(name, entry), *builds.refusals({"services": {name: entry}}, built_tags)]
        return refused[0] if refused and name in existing else ""

    built_by_default, not_built = [], {}
    for name in tags:
        entry = services[name]
        if entry.get("pull_policy") == "build" or not (entry.get("image") or name in existing):
            continue
        if not build_images and (reason := why_not_built(name, entry)):
            not_built[name] = reason
            continue
        built_by_default += [] if build_images else [name]
        if entry.get("pull_policy") != "never":  # that also prevents a pull, and applies to deploys too
            services[name] = entry | {"pull_policy": "build"}
    used = {name: image for name, image in existing.items() if name in not_built}
    return Images(with_images(model | {"services": services}, used), built_by_default, not_built)


def existing_images(model: Model, has_image: Callable[[str], bool]) -> dict[str, str]:
    """For the services with `build`, the present image that could replace a build.

    The image that Compose names after the project counts only if its source is gone: it is outdated after every edit.
    """
    found = {}
    for name, entry in model.get("services", {}).items():
        if "build" in entry and entry.get("pull_policy") != "build":
            image = entry.get("image") or ("" if has_source(entry) else f"{model.get('name')}-{name}")
            if image and has_image(image):
                found[name] = image
    return found


def with_images(model: Model, images: dict[str, str]) -> Model:
    services = dict(model.get("services", {}))
    for name, image in images.items():
        services[name] = {key: value for key, value in services[name].items() if key != "build"} | {"image": image}
    return model | {"services": services}


def has_source(entry: Model) -> bool:
    """Whether a service with `build` has a Dockerfile. One in a remote context is assumed to exist."""
    build = entry["build"]
    context = Path(literal(build.get("context", ".")))
    is_elsewhere = "dockerfile_inline" in build or not context.is_absolute()
    name = literal(build.get("dockerfile", "Dockerfile"))
    spellings = (name, "dockerfile") if name == "Dockerfile" else (name,)  # as Docker accepts them
    return is_elsewhere or any((context / spelling).is_file() for spelling in spellings)


def engine_has_image(image: str) -> bool:
    """False without an engine: a plan can be checked without one."""
    with suppress(EngineError):
        return find_engine().has_image(image)
    return False
