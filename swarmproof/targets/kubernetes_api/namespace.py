"""Calls that can reach one namespace only. Objects are plain dictionaries, as in the API's JSON."""

import json
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final, NamedTuple
from urllib.parse import quote

from swarmproof.targets.kubernetes_api.api import ANSWER_WITHIN_S, Api, Query
from swarmproof.targets.kubernetes_api.channel import Channel
from swarmproof.targets.kubernetes_api.errors import ApiError
from swarmproof.targets.runtime.errors import TargetError

Object = dict[str, Any]

#: The API version of each resource that swarmproof names. Others are written in full: "apps/v1/daemonsets".
_VERSIONS: Final = {
    **dict.fromkeys(("deployments", "replicasets", "statefulsets", "controllerrevisions"), "apps/v1"),
    "jobs": "batch/v1",
    "endpointslices": "discovery.k8s.io/v1",
    "ingresses": "networking.k8s.io/v1",
    "leases": "coordination.k8s.io/v1",
}
PATCH_TYPES: Final = {
    "strategic": "application/strategic-merge-patch+json",
    "merge": "application/merge-patch+json",
    "json": "application/json-patch+json",
}
_NAME: Final = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")


class Permission(NamedTuple):
    """A verb on a resource, such as ("create", "pods", "eviction")."""

    verb: str
    resource: str
    subresource: str = ""

    def __str__(self) -> str:
        return f"{self.verb} {self.resource.rpartition('/')[2]}" + (f"/{self.subresource}" if self.subresource else "")


def _split(resource: str) -> tuple[str, str]:
    version, _, plural = resource.rpartition("/")
    return version or _VERSIONS.get(plural, "v1"), plural


def _root(version: str) -> str:
    return "/api/v1" if version == "v1" else f"/apis/{version}"


def _segment(name: str) -> str:
    if name in (".", ".."):
        raise TargetError(f"{name!r} is not the name of a Kubernetes object")
    return quote(name, safe="")


def missing_permissions(api: Api, wanted: Iterable[Permission], namespace: str) -> list[Permission]:
    """Ask the server about each one. The reviews change nothing, and every user may ask for them."""

    def is_allowed(permission: Permission) -> bool:
        version, plural = _split(permission.resource)
        attributes = {
            "namespace": namespace,
            "verb": permission.verb,
            "group": version.rpartition("/")[0],
            "resource": plural,
            "subresource": permission.subresource,
        }
        path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
        return bool(api.call("POST", path, body={"spec": {"resourceAttributes": attributes}})["status"]["allowed"])

    return [permission for permission in dict.fromkeys(wanted) if not is_allowed(permission)]


class Namespace:
    """`resource` is a plural such as "pods". Calls raise ApiError and ApiUnreachable."""

    def __init__(self, api: Api, name: str) -> None:
        if not _NAME.fullmatch(name):
            raise TargetError(f"{name!r} is not a namespace's name: use up to 63 lowercase letters, digits and hyphens")
        self.name, self.context, self._api = name, api.context, api

    @property
    def last_sent_ns(self) -> int:
        """See `Api.last_sent_ns`."""
        return self._api.last_sent_ns

    def describe(self) -> Object:
        """The Namespace object itself."""
        return self._api.call("GET", f"/api/v1/namespaces/{self.name}")

    def missing_permissions(self, wanted: Iterable[Permission]) -> Sequence[Permission]:
        return missing_permissions(self._api, wanted, self.name)

    def get(self, resource: str, name: str) -> Object | None:
        """None if there is no such object."""
        try:
            return self._api.call("GET", self._path(resource, name))
        except ApiError as error:
            if error.status == 404:
                return None
            raise

    def list(self, resource: str, *, labels: str = "", fields: str = "") -> Sequence[Object]:
        """The objects that match these selectors."""
        items: Sequence[Object] = self.snapshot(resource, labels=labels, fields=fields)["items"]
        return items

    def snapshot(self, resource: str, *, labels: str = "", fields: str = "") -> Object:
        """The whole list, whose `metadata.resourceVersion` is where a watch continues."""
        return self._api.call("GET", self._path(resource), {"labelSelector": labels, "fieldSelector": fields})

    def watch(
        self, resource: str, version: str, *, labels: str = "", fields: str = "", for_s: int = 10
    ) -> Iterator[tuple[str, Object]]:
        """Yield ("ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK", object) for each change after `version`, for `for_s`.

        Errors: ApiError with the status 410 if that version is too old.
        """
        query = {"watch": True, "resourceVersion": version, "timeoutSeconds": for_s, "allowWatchBookmarks": True}
        query |= {"labelSelector": labels, "fieldSelector": fields}
        rest = b""
        for piece in self._api.stream(self._path(resource), query, for_s + ANSWER_WITHIN_S):
            *lines, rest = (rest + piece).split(b"\n")
            for event in map(json.loads, filter(None, lines)):
                if event["type"] == "ERROR":
                    status = event["object"]
                    raise ApiError(f"Kubernetes ended the watch of {resource}", status.get("code", 500), "")
                yield event["type"], event["object"]

    def create(self, resource: str, body: Object, *, below: tuple[str, ...] = (), dry_run: bool = False) -> Object:
        """`below`: the object and its subresource, such as (pod, "eviction")."""
        query = {"dryRun": "All" if dry_run else "", "fieldManager": "swarmproof", "fieldValidation": "Strict"}
        return self._api.call("POST", self._path(resource, *below), query, body)

    def apply(self, body: Object, *, dry_run: bool = False) -> Object:
        """Create an object of any kind that lives in a namespace."""
        return self.create(self.resource_of(body), body, dry_run=dry_run)

    def resource_of(self, body: Object) -> str:
        """The full name of a manifest's resource. Errors: TargetError if it is unknown or has no namespace."""
        version, kind = str(body.get("apiVersion")), body.get("kind")
        try:
            known = self._api.call("GET", _root("/".join(map(_segment, version.split("/", 1)))))["resources"]
        except ApiError as error:
            if error.status != 404:
                raise
            known = []
        for resource in known:
            if resource["kind"] == kind and "/" not in resource["name"]:
                if not resource["namespaced"]:
                    raise TargetError(f"a {kind} belongs to the whole cluster, and a run changes only its namespace")
                return f"{version}/{resource['name']}"
        raise TargetError(f"the cluster does not know the kind {kind} of {version}")

    def patch(
        self, resource: str, name: str, body: Any, *, sub: str = "", how: str = "strategic", dry_run: bool = False
    ) -> Object:
        """`sub`: a subresource. `how`: a key of PATCH_TYPES."""
        query = {"dryRun": "All" if dry_run else "", "fieldManager": "swarmproof"}
        return self._api.call("PATCH", self._path(resource, name, *filter(None, [sub])), query, body, PATCH_TYPES[how])

    def delete(self, resource: str, name: str, *, uid: str = "", grace_s: int | None = None) -> Object | None:
        """Also removes its dependents. None if there is no such object, or it has another `uid`."""
        options: Object = {"propagationPolicy": "Background", "gracePeriodSeconds": grace_s}
        if uid:
            options["preconditions"] = {"uid": uid}
        try:
            return self._api.call("DELETE", self._path(resource, name), body=options)
        except ApiError as error:
            if error.status in (404, 409):
                return None
            raise

    def logs(self, pod: str, container: str, **options: Any) -> Iterator[bytes]:
        """Yield pieces of a log. `options` are the API's: follow, previous, timestamps, sinceTime, tailLines ..."""
        silence_s = None if options.get("follow") else ANSWER_WITHIN_S
        return self._api.stream(self._path("pods", pod, "log"), {"container": container, **options}, silence_s)

    def execute(self, pod: str, container: str, command: Sequence[str], *, stdin: bool = True) -> Channel:
        """Start a command in a container. Its words are part of the URL, and so of the cluster's audit log."""
        query = {"container": container, "command": command, "stdin": stdin, "stdout": True, "stderr": True}
        return self.connect(pod, "exec", query)

    def connect(self, pod: str, subresource: str, query: Query) -> Channel:
        """Open "exec", "attach" or "portforward"."""
        return self._api.channel(self._path("pods", pod, subresource), query)

    def _path(self, resource: str, *below: str) -> str:
        version, plural = _split(resource)
        if not all(below):
            raise TargetError(f"a name is missing in a call for {plural}")  # it would address all of them
        return "/".join((_root(version), "namespaces", self.name, plural, *map(_segment, below)))
