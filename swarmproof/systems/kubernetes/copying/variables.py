"""Expands `$(VAR)` in the variables, commands and arguments of containers, as the kubelet does."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from swarmproof.systems.kubernetes.sources.manifests import secret_values, tables_in, title
from swarmproof.targets.kubernetes_api import Object

#: `$$` is an escaped dollar sign.
_REFERENCE: Final = re.compile(r"\$\$|\$\(([^)]{1,253})\)")
_METADATA: Final = re.compile(r"metadata\.(labels|annotations)\['(.+)'\]")
#: Variables that repeat each other grow exponentially. Linux passes no value of this size to a program.
_MAX_CHARS: Final = 1024 * 1024
_KINDS: Final = {"configMap": "ConfigMap", "secret": "Secret"}


class _Value(NamedTuple):
    text: str
    #: The title of a Secret that is part of it, or "".
    secret: str = ""


#: By the title of a ConfigMap or Secret, and then by key.
_Sources = Mapping[str, Mapping[str, _Value]]


class Setting(NamedTuple):
    #: The title of its object, or that of a Secret if it contains one of its values.
    owner: str
    key: str
    text: str


def expanded(objects: Sequence[Object], namespace: str) -> Iterator[Setting]:
    """The settings that expansion changes, for pods in this namespace. Errors: ValueError."""
    sources = {title(one): _values_in(one) for one in objects if one["kind"] in _KINDS.values()}
    for body in objects:
        for pod in (one for one in tables_in(body) if isinstance(one.get("spec"), dict)):
            metadata = (pod.get("metadata") or {}) | {"namespace": namespace}
            for container in (one for key in ("initContainers", "containers") for one in pod["spec"].get(key) or ()):
                for key, value in _settings_of(container, metadata, sources):
                    where = f"{key} of {title(body)}" if value.secret else key
                    yield Setting(value.secret or title(body), where, value.text)


def _values_in(body: Object) -> dict[str, _Value]:
    if body["kind"] == "Secret":
        return {key: _Value(text, title(body)) for key, text in secret_values(body).items()}
    return {key: _Value(str(text)) for key, text in (body.get("data") or {}).items()}


def _settings_of(container: Object, metadata: Object, sources: _Sources) -> Iterator[tuple[str, _Value]]:
    """A variable sees `envFrom` and the variables before it. A command sees all."""
    known: dict[str, _Value] = {}
    for entry in container.get("envFrom") or ():
        for field, kind in _KINDS.items():
            values = sources.get(f"{kind}/{(entry.get(f'{field}Ref') or {}).get('name')}", {})
            known |= {(entry.get("prefix") or "") + key: value for key, value in values.items()}
    for entry in container.get("env") or ():
        name, text = entry["name"], str(entry.get("value") or "")
        if text or not entry.get("valueFrom"):
            known[name] = _expand(text, known)
            if known[name].text != text:
                yield name, known[name]
        elif value := _value_from(entry["valueFrom"], metadata, sources):
            known[name] = value
        elif "fieldRef" in entry["valueFrom"]:  # a missing optional key keeps the earlier value
            known.pop(name, None)
    for part in tables_in(container):  # with the commands of probes
        for key in ("command", "args"):
            for text in map(str, part.get(key) or ()):
                if (value := _expand(text, known)).text != text:
                    yield key, value


def _value_from(source: Object, metadata: Object, sources: _Sources) -> _Value | None:
    """None if the manifests do not have it, as for a pod's name."""
    for field, kind in _KINDS.items():
        if reference := source.get(f"{field}KeyRef"):
            return sources.get(f"{kind}/{reference.get('name')}", {}).get(reference.get("key"))
    path = (source.get("fieldRef") or {}).get("fieldPath", "")
    if found := _METADATA.fullmatch(path):
        return _Value(str((metadata.get(found[1]) or {}).get(found[2], "")))
    return _Value(metadata["namespace"]) if path == "metadata.namespace" else None


def _expand(text: str, known: Mapping[str, _Value]) -> _Value:
    """An unknown reference stays as it is, and what is inserted is not expanded again."""
    used = [known[name] for name in _REFERENCE.findall(text) if name in known]
    if sum(len(one.text) for one in used) > _MAX_CHARS:
        raise ValueError(f"a setting in the manifests expands to more than {_MAX_CHARS} characters")
    result = _REFERENCE.sub(lambda found: known.get(found[1], _Value(found[0])).text if found[1] else "$", text)
    return _Value(result, next((one.secret for one in used if one.secret), ""))
