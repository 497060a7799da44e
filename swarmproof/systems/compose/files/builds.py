"""The images that services build. A run builds them under its own names, which a Dockerfile cannot refer to."""

import re
from collections.abc import Collection, Iterator, Mapping
from itertools import takewhile
from pathlib import Path
from typing import Final

from swarmproof.systems.compose.cli import Model, literal
from swarmproof.systems.compose.files.refusal import Refusal

_VARIABLE: Final = re.compile(r"\$(?:(\w+)|\{(\w+)(?::?([-+])([^}]*))?\})")


def short_name(image: str) -> str:
    return re.sub(r"^((index\.)?docker\.io/)?(library/)?|:latest$", "", image)


def built_tags(model: Model, projects: Collection[str]) -> dict[str, set[str]]:
    """For each service with `build`, the names of its image in the real stack."""
    tags = {}
    for name, entry in model.get("services", {}).items():
        if "build" in entry:
            names = [entry["image"]] if entry.get("image") else [f"{project}-{name}" for project in projects]
            tags[name] = {short_name(one) for one in (*names, *entry["build"].get("tags", ()))}
    return tags


def refusals(model: Model, tags: Mapping[str, set[str]]) -> Iterator[Refusal]:
    """Such a build would silently use an outdated image, or pull somebody else's of that name."""
    for name, entry in model["services"].items():
        used = _images_used(entry["build"]) - tags[name] if "build" in entry else set()
        for image in sorted(used):
            if other := next((other for other, built in tags.items() if image in built), None):
                is_named = short_name(model["services"].get(other, {}).get("image", "")) == image
                yield Refusal(
                    f"services.{name}.build uses the image {image}, which the run cannot build without replacing yours "
                    f"(run `docker compose build {other}`{'' if is_named else f', and give {other} `image: {image}`'})",
                    name,
                )


def base_services(model: Model, tags: Mapping[str, set[str]]) -> set[str]:
    """The services whose images the builds of others use."""
    used = {image for name in tags for image in _images_used(model["services"][name]["build"]) - tags[name]}
    return {name for name, built in tags.items() if built & used}


def _images_used(build: Model) -> set[str]:
    given = {name: literal(value) for name, value in build.get("args", {}).items() if value is not None}
    variables: dict[str, str] = {}
    stages: set[str] = set()
    images: set[str] = set()
    for instruction, *raw in _instructions(build):
        words = [_expand(word, variables) for word in raw]
        if instruction.upper() == "ARG" and not images:  # only those before the first FROM apply to image names
            variables |= {name: given.get(name, value) for name, _, value in (one.partition("=") for one in words)}
        elif instruction.upper() == "FROM":
            operands = [word for word in words if not word.startswith("--")]
            if len(operands) == 1 or (len(operands) == 3 and operands[1].upper() == "AS"):
                images |= {operands[0]} - stages
                stages.update(map(str.lower, operands[2:]))
        elif instruction.upper() in ("COPY", "RUN"):
            flags = takewhile(lambda word: word.startswith("--"), words)
            images |= set(re.findall(r"\bfrom=([^,\s]+)", " ".join(flags))) - stages
    contexts = {short_name(name): source for name, source in build.get("additional_contexts", {}).items()}
    return {short_name(contexts.get(short_name(one), one).removeprefix("docker-image://")) for one in images}


def _instructions(build: Model) -> list[list[str]]:
    path = Path(literal(build.get("context", ".")), literal(build.get("dockerfile", "Dockerfile")))
    try:
        text = literal(build.get("dockerfile_inline", "")) or path.read_text("utf-8-sig", "replace")
    except OSError:  # the context is remote, or the build will report it
        return []
    text = re.sub(r"\\[ \t]*\n", "", re.sub(r"(?m)^[ \t]*(#.*)?\n", "", text))
    return [line.split() for line in text.splitlines() if line.strip()]


def _expand(word: str, variables: Mapping[str, str]) -> str:
    def value_of(found: re.Match[str]) -> str:
        value = variables.get(found[1] or found[2], "")
        return (value and found[4]) if found[3] == "+" else (value or found[4] or "")

    return _VARIABLE.sub(value_of, re.sub("[\"']", "", word))
