"""Reads manifests: files and folders of YAML or JSON, with several documents or Lists. No error quotes their text."""

import base64
import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from swarmproof.core.redaction import remember, remember_secret
from swarmproof.core.redaction.known import remember_declared
from swarmproof.targets.kubernetes_api import Object

SUFFIXES: Final = (".yaml", ".yml", ".json")
_MAX_FILE_BYTES: Final = 16 * 1024 * 1024
#: Aliases can multiply a small file.
_MAX_VALUES: Final = 1_000_000
_MAX_REPLICAS: Final = 1000
_RENDER: Final = "render it first, as with `kubectl kustomize` or `helm template`, and name the result"


def read_manifests(folder: Path, paths: Sequence[str]) -> list[Object]:
    """The objects in the order of the files. Their secrets are hidden from now on. Errors: ValueError."""
    objects: dict[tuple[str, str, str], Object] = {}
    for file in dict.fromkeys(file for path in paths for file in _files(folder / path)):
        for body in _objects_in(file):
            remember_secrets(body)
            key = (body["kind"], body["metadata"]["name"], str(body["metadata"].get("namespace") or ""))
            if objects.setdefault(key, body) is not body:
                raise ValueError(f"{file}: {title(body)} is defined twice")
    _remember_plain_values(list(objects.values()))
    return list(objects.values())


def _remember_plain_values(objects: Sequence[Object]) -> None:
    """The words and numbers in Secrets, except those in names by which the run's records identify things."""
    names = ["swarmproof", "kubernetes", *(one["metadata"]["name"] for one in objects)]
    for body in (one for one in objects if one["kind"] == "Secret"):
        for value in secret_values(body).values():
            for spelling in (value.strip(), base64.b64encode(value.encode()).decode()):
                if not any(spelling in name for name in names):
                    remember_declared(spelling)


def title(body: Object) -> str:
    return f"{body['kind']}/{body['metadata']['name']}"


def remember_secrets(body: Object) -> None:
    """The values of a Secret, and the settings of other objects that look like secrets."""
    if body["kind"] == "Secret":
        for value in secret_values(body).values():
            for spelling in (value, value.strip(), base64.b64encode(value.encode()).decode()):
                remember_secret(spelling)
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
    """As `kubectl apply -f`, without the subfolders, which often hold variants of the same objects."""
    if not path.exists():
        raise ValueError(f"manifests: there is no {path}")
    if not path.is_dir():
        return [path]
    if not (files := sorted(file for file in path.iterdir() if file.suffix in SUFFIXES and file.is_file())):
        raise ValueError(f"manifests: {path} has no {', '.join(SUFFIXES)} file; subfolders must be listed separately")
    return files


def _objects_in(file: Path) -> Iterator[Object]:
    if file.stem in ("kustomization", "Chart"):
        raise ValueError(f"{file} is not a manifest; {_RENDER}")
    pending = [document for document in _parse(file) if document is not None]
    while pending:
        body = pending.pop(0)
        if not (isinstance(body, dict) and all(isinstance(body.get(key), str) for key in ("kind", "apiVersion"))):
            raise ValueError(f"{file} has a document without `apiVersion` and `kind`")
        if body["kind"].endswith("List") and isinstance(body.get("items"), list):
            pending[:0] = body["items"]
        elif not (isinstance(body.get("metadata"), dict) and isinstance(body["metadata"].get("name"), str)):
            raise ValueError(f"{file} has a {body['kind']} without metadata.name")
        elif wrong := _malformed(body):
            raise ValueError(f"{file}: {title(body)} has no valid {wrong}")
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


def _parse(file: Path) -> list[Any]:
    import yaml  # it comes with the extra

    class Loader(yaml.SafeLoader):  # type: ignore[misc]
        """A date stays text, as for kubectl."""

    Loader.add_constructor("tag:yaml.org,2002:timestamp", Loader.construct_yaml_str)
    try:
        if file.stat().st_size > _MAX_FILE_BYTES:
            raise ValueError(f"{file} is larger than {_MAX_FILE_BYTES >> 20} MiB")
        text = file.read_text("utf-8-sig")
        with suppress(json.JSONDecodeError):
            return [json.loads(text)]
        budget = iter(range(_MAX_VALUES))
        return [_copied(document, budget) for document in yaml.load_all(text, Loader)]
    except OSError as error:
        raise ValueError(f"cannot read {file}: {error.strerror}") from error
    except (yaml.YAMLError, UnicodeDecodeError, RecursionError, _NotJson) as error:
        mark = getattr(error, "problem_mark", None)
        hint = f"; if it is a template, {_RENDER}" if mark and "{{" in text else ""
        raise ValueError(f"{file}{f', line {mark.line + 1},' if mark else ''} is not a valid manifest{hint}") from None


class _NotJson(Exception):
    pass


def _copied(value: Any, budget: Iterator[int]) -> Any:
    """Without shared parts, so that a change of one place changes no other."""
    if next(budget, None) is None or not isinstance(value, dict | list | str | int | float | None):
        raise _NotJson
    if isinstance(value, dict):
        return {key if isinstance(key, str) else json.dumps(key): _copied(one, budget) for key, one in value.items()}
    return [_copied(one, budget) for one in value] if isinstance(value, list) else value
