"""The registry logins that a plan names in `pull_with`. No other Secret is ever read from the cluster."""

import base64
import json
import re
from collections.abc import Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from swarmproof.core.redaction import remember_secret
from swarmproof.systems.kubernetes.sources.manifests import tables_in
from swarmproof.targets.kubernetes_api import Cluster, Object
from swarmproof.targets.runtime.errors import TargetError

#: The types of Secret that the kubelet accepts for a pull, each with the key that it reads.
_KEYS: Final = {"kubernetes.io/dockerconfigjson": ".dockerconfigjson", "kubernetes.io/dockercfg": ".dockercfg"}
_CREDENTIALS: Final = ("auth", "password", "identitytoken", "registrytoken")
_REFERENCE: Final = re.compile(r"([a-z0-9][-a-z0-9]{0,62})/([a-z0-9][-.a-z0-9]{0,252})")


class PullSecret(NamedTuple):
    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"

    def read(self, cluster: Cluster) -> Object:
        """Return a manifest with only its login, which is hidden in all output from now on. Errors: TargetError."""
        try:
            body = cluster.namespace(self.namespace).get("secrets", self.name)
        except TargetError as error:
            raise TargetError(f"pull_with: cannot read {self}: {error}") from error
        if body is None:
            raise TargetError(f"pull_with: the namespace {self.namespace} has no Secret/{self.name}")
        if (key := _KEYS.get(body["type"])) is None:
            raise TargetError(f"pull_with: {self} has the type {body['type']}, and only registry logins are copied")
        _hide_credentials(body["data"][key])
        login = {"type": body["type"], "data": {key: body["data"][key]}}
        return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": self.name}, **login}


def parse_pull_secrets(references: str | Sequence[str], objects: Sequence[Object]) -> list[PullSecret]:
    """`objects`: the manifests. Errors: ValueError."""
    secrets: dict[str, PullSecret] = {}
    for reference in [references] if isinstance(references, str) else references:
        if not (match := _REFERENCE.fullmatch(reference)):
            raise ValueError('pull_with: write each as "NAMESPACE/NAME", such as "shop/registry"')
        namespace, name = match.groups()
        if name in secrets:
            raise ValueError(f"pull_with: two are called {name}, and a copy keeps its name")
        if any(body["kind"] == "Secret" and body["metadata"]["name"] == name for body in objects):
            raise ValueError(f"pull_with: the manifests also have Secret/{name}; add that to `exclude`")
        secrets[name] = PullSecret(namespace, name)
    return list(secrets.values())


def _hide_credentials(encoded: str) -> None:
    """The registry's host stays visible, because it is part of each image's name."""
    remember_secret(encoded)
    with suppress(ValueError):
        for entry in tables_in(json.loads(base64.b64decode(encoded))):
            for key in entry.keys() & _CREDENTIALS:
                remember_secret(str(entry[key]))
            with suppress(ValueError):
                remember_secret(base64.b64decode(str(entry.get("auth", ""))).decode().partition(":")[2])
