"""Finds the objects that pods refer to and that the manifests lack.

These are warnings, not refusals: a Job or a controller of the cluster may create such an object.
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.systems.kubernetes.definition import Definition
from swarmproof.systems.kubernetes.sources.manifests import tables_in, title
from swarmproof.targets.kubernetes_api import Object

_IN_EVERY_NAMESPACE: Final = ("ConfigMap/kube-root-ca.crt", "ServiceAccount/default")
#: The fields of containers and volumes that refer to an object, each with its kind.
_REFERENCES: Final = {
    **dict.fromkeys(("secret", "secretRef", "secretKeyRef"), "Secret"),
    **dict.fromkeys(("configMap", "configMapRef", "configMapKeyRef"), "ConfigMap"),
    "persistentVolumeClaim": "PersistentVolumeClaim",
}
_SHOWN: Final = 3


class Requirement(NamedTuple):
    kind: str
    name: str
    #: A key in the object's data, or "".
    key: str = ""
    is_for_pull: bool = False


def pod_specs(body: Object) -> Iterator[Object]:
    return (part for part in tables_in(body.get("spec")) if isinstance(part.get("containers"), list))


def pull_secrets_of(pod: Object, definition: Definition) -> list[Object]:
    """Those in a pod's spec, or else those that Kubernetes adds from its ServiceAccount."""
    account = definition.of_kind("ServiceAccount").get(_account_of(pod), {})
    return list(pod.get("imagePullSecrets") or account.get("imagePullSecrets") or ())


def missing(definition: Definition) -> dict[Requirement, list[str]]:
    """Each unmet requirement, with the titles of the objects that have it."""
    provided = {*_IN_EVERY_NAMESPACE, *(f"Secret/{secret.name}" for secret in definition.pull_secrets)}
    objects = {title(body): body for body in definition.objects}
    users: dict[Requirement, dict[str, None]] = {}
    for user, body in objects.items():
        for needed in (needed for pod in pod_specs(body) for needed in _requirements(pod, definition)):
            name = f"{needed.kind}/{needed.name}"
            if name in provided or body["spec"].get("replicas") == 0:
                continue
            if name not in objects:
                users.setdefault(needed._replace(key=""), {})[user] = None
            elif needed.key and not _has_key(objects[name], needed.key):
                users.setdefault(needed, {})[user] = None
    return {needed: list(titles) for needed, titles in users.items()}


def warnings(definition: Definition) -> Iterator[str]:
    for needed, titles in missing(definition).items():
        users = name_some(titles, _SHOWN)
        if needed.is_for_pull:
            yield (
                f"the manifests lack Secret/{needed.name}, the registry login of {users}; "
                f"to copy it from the cluster, add NAMESPACE/{needed.name} to `pull_with`"
            )
        else:
            part = f"the key {needed.key} of " if needed.key else ""
            yield (
                f"the manifests lack {part}{needed.kind}/{needed.name}, without which {users} cannot start; "
                "add it to `manifests`, unless a Job or the cluster creates it"
            )


def _account_of(pod: Object) -> str:
    return str(pod.get("serviceAccountName") or pod.get("serviceAccount") or "default")


def _has_key(body: Object, key: str) -> bool:
    is_filled_later = body.get("type") == "kubernetes.io/service-account-token"
    return is_filled_later or any(key in (body.get(field) or {}) for field in ("data", "stringData", "binaryData"))


def _requirements(pod: Object, definition: Definition) -> Iterator[Requirement]:
    yield Requirement("ServiceAccount", _account_of(pod))
    for secret in pull_secrets_of(pod, definition):
        if secret.get("name"):
            yield Requirement("Secret", secret["name"], is_for_pull=True)
    containers = [*pod["containers"], *(pod.get("initContainers") or ())]
    # The kubelet skips a volume that no container mounts.
    mounted = {part.get("name") for part in tables_in(containers) if "mountPath" in part or "devicePath" in part}
    volumes = [volume for volume in pod.get("volumes") or () if volume.get("name") in mounted]
    for part in tables_in([containers, volumes]):
        for field, kind in _REFERENCES.items():
            if isinstance(source := part.get(field), dict) and not source.get("optional"):
                name = source.get("name") or source.get("secretName") or source.get("claimName")
                for item in (source.get("items") or [source]) if name else ():
                    yield Requirement(kind, str(name), str(item.get("key") or ""))
