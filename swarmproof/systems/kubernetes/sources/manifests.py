"""Reads the objects of files, folders, charts and kustomizations, and hides their secrets. No error quotes them."""

import base64
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from swarmproof.core.redaction import remember, remember_secret
from swarmproof.core.redaction.known import remember_declared, sparing
from swarmproof.core.text_files import open_text
from swarmproof.systems.kubernetes.sources.destination import Destination
from swarmproof.systems.kubernetes.sources.documents import DocumentError, parse_documents
from swarmproof.systems.kubernetes.sources.rendering import FRESH_NAMESPACE, HelmOptions, is_chart, recipes_in, render
from swarmproof.targets.kubernetes_api import Object

SUFFIXES: Final = (".yaml", ".yml", ".json")
_MAX_FILE_CHARS: Final = 16 * 1024 * 1024
_MAX_REPLICAS: Final = 1000


def read_manifests(
    folder: Path, paths: Sequence[str], helm: HelmOptions | None = None, destination: Destination | None = None
) -> list[Object]:
    """The objects in the order of the files. Their secrets are hidden from now on. Errors: ValueError."""
    files, helm = dict.fromkeys(file for path in paths for file in _files(folder / path)), helm or HelmOptions()
    destination = destination or Destination()
    if (helm.values or helm.release) and not any(map(is_chart, files)):
        raise ValueError(f"Helm's values and release name need a chart, and there is none in {', '.join(paths)}")
    objects: dict[tuple[str, str, str], Object] = {}
    for file in files:
        rendered = render(file, helm, destination) if recipes_in(file) else None
        for body in read_file(file) if rendered is None else _objects_in(rendered, f"the output of {file}"):
            if body["metadata"].get("namespace") == FRESH_NAMESPACE:
                del body["metadata"]["namespace"]
            key = (body["kind"], body["metadata"]["name"], str(body["metadata"].get("namespace") or ""))
            if objects.setdefault(key, body) != body:
                raise ValueError(f"{file}: {title(body)} is defined twice, in different ways")
    # The run's records identify things by these names.
    with sparing(["kubernetes", FRESH_NAMESPACE, *(name for _, name, _ in objects)]):
        for body in objects.values():
            remember_secrets(body)
    return list(objects.values())


def read_file(file: Path) -> list[Object]:
    """The objects in a plain file. Their secrets are not remembered. Errors: ValueError."""
    try:
        with open_text(file) as opened:
            return list(_objects_in(opened.read(_MAX_FILE_CHARS + 1), str(file)))
    except OSError as error:
        raise ValueError(f"cannot read {file}: {error.strerror}") from error


def title(body: Object) -> str:
    return f"{body['kind']}/{body['metadata']['name']}"


def remember_secrets(body: Object) -> None:
    """The values of a Secret, and the settings of other objects that look like secrets."""
    if body["kind"] == "Secret":
        for value in secret_values(body).values():
            remember_declared(value.strip())
            remember_declared(base64.b64encode(value.encode()).decode())
            remember(value)
        for value in (body.get("data") or {}).values():
            remember_secret(str(value))
    elif body["kind"] == "ConfigMap":
        remember({"env": {key: str(value) for key, value in (body.get("data") or {}).items()}})
    for part in tables_in(body):
        if isinstance(part.get("name"), str) and isinstance(part.get("value"), str):
            remember({"env": {part["name"]: part["value"]}})


def secret_values(secret: Object) -> dict[str, str]:
    """Those that are text."""
    values = {}
    for key, value in (secret.get("data") or {}).items():
        with suppress(ValueError):
            values[key] = base64.b64decode(str(value)).decode()
    return values | {key: str(value) for key, value in (secret.get("stringData") or {}).items()}


def tables_in(value: Any) -> Iterator[Object]:
    """Each mapping, at any depth."""
    if isinstance(value, dict):
        yield value
    if isinstance(value, dict | list):
        for item in list(value.values() if isinstance(value, dict) else value):
            yield from tables_in(item)


def _files(path: Path) -> list[Path]:
    """Its recipe, or else its files as for `kubectl apply -f`: subfolders often hold variants of the same objects."""
    if not path.exists():
        raise ValueError(f"manifests: there is no {path}")
    if (recipes := recipes_in(path))[1:]:
        raise ValueError(f"manifests: {path} has both {recipes[0].name} and {recipes[1].name}; name one of these files")
    if recipes or not path.is_dir():
        return recipes or [path]
    if not (files := sorted(file for file in path.iterdir() if file.suffix in SUFFIXES and file.is_file())):
        raise ValueError(f"manifests: {path} has no {', '.join(SUFFIXES)} file; subfolders must be listed separately")
    return files


def _objects_in(text: str, source: str) -> Iterator[Object]:
    if len(text) > _MAX_FILE_CHARS:
        raise ValueError(f"{source} is larger than {_MAX_FILE_CHARS >> 20} MiB")
    try:
        pending = parse_documents(text)
    except DocumentError as error:
        hint = "; if it is a template, name its chart's folder" if "{{" in text else ""
        raise ValueError(f"{source} is not a valid manifest: {error}{hint}") from None
    while pending:
        body = pending.pop(0)
        if not (isinstance(body, dict) and all(isinstance(body.get(key), str) for key in ("kind", "apiVersion"))):
            raise ValueError(f"{source} has a document without `apiVersion` and `kind`")
        if body["kind"].endswith("List") and isinstance(body.get("items"), list):
            pending[:0] = body["items"]
        elif not (isinstance(body.get("metadata"), dict) and isinstance(body["metadata"].get("name"), str)):
            raise ValueError(f"{source} has a {body['kind']} without metadata.name")
        elif wrong := _malformed(body):
            raise ValueError(f"{source}: {title(body)} has no valid {wrong}")
        else:
            yield body


def _malformed(body: Object) -> str:
    """The fields that are read before the API server has validated them."""
    kind, spec = body["kind"], body.get("spec")
    if not body["metadata"]["name"]:
        return "metadata.name"
    if not all(isinstance(body["metadata"].get(key) or {}, dict) for key in ("labels", "annotations")):
        return "labels or annotations"
    if kind in ("Secret", "ConfigMap"):
        return next((key for key in ("data", "stringData") if not isinstance(body.get(key) or {}, dict)), "")
    if kind in ("Deployment", "StatefulSet", "Service", "Ingress") and not isinstance(spec, dict):
        return "spec"
    if kind in ("Deployment", "StatefulSet") and isinstance(spec, dict):
        replicas = 1 if spec.get("replicas") is None else spec["replicas"]
        if type(replicas) is not int or not 0 <= replicas <= _MAX_REPLICAS:
            return "spec.replicas"
        return "" if isinstance(spec.get("template"), dict) else "spec.template"
    return ""
