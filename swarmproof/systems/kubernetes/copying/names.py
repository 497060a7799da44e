"""Host names in the settings of manifests that would lead a copy of the application back to the real one."""

import base64
import copy
import re
from collections.abc import Callable, Iterator, Sequence
from functools import cached_property
from typing import Any, Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.systems.kubernetes.copying.variables import Setting, expanded
from swarmproof.systems.kubernetes.definition import hosts_of
from swarmproof.systems.kubernetes.sources.manifests import secret_values, tables_in, title
from swarmproof.systems.kubernetes.sources.rendering import FRESH_NAMESPACE
from swarmproof.targets.kubernetes_api import Object

_LABEL: Final = r"[a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?"
#: Any dotted name. It may begin with a variable, as in `$(POD_NAME).db.shop.svc`.
_NAME: Final = re.compile(rf"(?<![-\w]){_LABEL}(?:\.{_LABEL}){{1,12}}(?![-\w])", re.ASCII)
#: As `_NAME`, but also directly after an option or in a shell's default: `-hdb.prod`, `${DB:-db.prod}`, `$(DB).prod`.
_WORD: Final = re.compile(rf"(?:(?<![a-z0-9]){_LABEL}|\$[({{]\w{{1,99}}[)}}])(?:\.{_LABEL}){{1,12}}(?![-\w])", re.ASCII)
_BEFORE_HOST: Final = re.compile(r"(?://|@)$")
_PORT: Final = re.compile(r":\d{2,5}\b")
_HOST_KEY: Final = re.compile(r"host|addr|server|endpoint|broker|externalName", re.IGNORECASE)
_HARMLESS: Final = re.compile(r"kubernetes\.default(\.svc.*)?|kube-dns\.kube-system\.svc.*|127\..*|0\.0\.0\.0")
#: `web.com` is not the Service web of a namespace com.
_DOMAINS: Final = frozenset({"com", "org", "net", "io", "py", "js"})
_SHOWN: Final = 5
#: What a chart has in place of `.Release.Namespace`, unless that is part of a longer name.
_RELEASE_NAMESPACE: Final = re.compile(rf"(?<![-\w]){FRESH_NAMESPACE}(?![-\w])")

#: Gets the key of a setting and its text, and returns the new text.
_Visit = Callable[[str, str], str]


class Mention(NamedTuple):
    """A word that is the address of a Service or a pod if `namespace` exists."""

    #: The title of the object, and the key of the setting.
    owner: str
    key: str
    word: str
    namespace: str

    @property
    def is_secret(self) -> bool:
        return self.owner.startswith("Secret/")

    @property
    def is_domain(self) -> bool:
        return self.namespace in _DOMAINS

    def __str__(self) -> str:
        return f"{self.owner} ({self.key}) names {'a host' if self.is_secret else self.word}"


class Names:
    """`external`: the hosts that the run may use. Errors: ValueError if the objects name several namespaces."""

    def __init__(self, objects: Sequence[Object], external: Sequence[str]) -> None:
        self._objects, self._external = objects, external
        #: Those of the Ingresses.
        self.real_hosts = [
            host for one in objects if one["kind"] == "Ingress" for host in hosts_of(one) if host not in external
        ]
        self._services = {one["metadata"]["name"] for one in objects if one["kind"] == "Service"}
        homes = {one["metadata"].get("namespace") or "" for one in objects}
        homes |= {one["metadata"]["name"] for one in objects if one["kind"] == "Namespace"}
        if len(homes := homes - {"", FRESH_NAMESPACE}) > 1:
            raise ValueError(
                f"the manifests name several namespaces ({', '.join(sorted(map(str, homes)))}), and a run has only "
                "one; leave out the objects of the others with `exclude`"
            )
        #: The namespace that the manifests name, or "", and whether `external` lists a host in it.
        self.home: str = next(iter(homes), "")
        self.may_call_home = any(self.home in host.split(".")[1:] for host in external)

    def rewrite(self, body: Object, namespace: str) -> bool:
        """Make the names of the application's own Services lead to this namespace. Returns whether it had any."""
        changed = []

        def replace(found: re.Match[str]) -> str:
            if FRESH_NAMESPACE in found[0].split(".") or (place := self._own_namespace_in(found)) is None:
                return found[0]
            changed.append(parts := found[0].split("."))
            return ".".join([*parts[:place], namespace, *parts[place + 1 :]])

        _visit_settings(body, lambda _, text: _RELEASE_NAMESPACE.sub(namespace, _NAME.sub(replace, text)))
        for reference in _namespace_references(body):
            for key in reference:
                _visit(reference, key, key, lambda _, text: _RELEASE_NAMESPACE.sub(namespace, text))
        return bool(changed)

    def problems(self) -> list[str]:
        return list(dict.fromkeys(f"{where} names {host}" for where, host, is_real in self._hosts() if is_real))

    def mentions(self) -> list[Mention]:
        """Each `A.B` and `POD.A.B` that is neither rewritten nor allowed. Only the cluster knows which are hosts."""
        found: list[Mention] = []
        for owner, key, text in self._settings:
            for word in _WORD.findall(text.lower()):
                parts = word.split(".")
                parts = parts[: parts.index("svc", 1)] if "svc" in parts[1:] else parts
                if len(parts) in (2, 3) and not self._is_allowed(word):
                    found.append(Mention(owner, key, word, parts[-1]))
        return list(dict.fromkeys(found))

    def is_trusted(self, mention: Mention) -> bool:
        """Whether `external` lists its object, whose words then need not be looked up."""
        return mention.owner in self._external

    def warnings(self) -> Iterator[str]:
        if found := list(dict.fromkeys(f"{host} in {where}" for where, host, is_real in self._hosts() if not is_real)):
            yield (
                f"the run's pods may reach hosts outside their namespace: {name_some(found, _SHOWN)}; "
                "list those that they may use in `external`"
            )

    def _own_namespace_in(self, found: re.Match[str]) -> int | None:
        """The position of the namespace, if this is the name of one of the manifests' Services."""
        parts = found[0].split(".")
        place = parts.index("svc", 1) - 1 if "svc" in parts[1:] else len(parts) - 1
        if self._is_external(found[0]) or not place or parts[place - 1] not in self._services:
            return None
        return place if parts[place] == self.home or (not self.home and place < len(parts) - 1) else None

    def _is_external(self, host: str) -> bool:
        return any(
            host == one or host.startswith(f"{one}.svc") or host.startswith(f"{one}.cluster.") for one in self._external
        )

    def _hosts(self) -> list[tuple[str, str, bool]]:
        """Where a host outside the namespace is named, the host, and whether it surely belongs to a real stack."""
        hosts: list[tuple[str, str, bool]] = []
        for owner, key, text in self._settings:
            for found in _NAME.finditer(text):
                if (is_real := self._classify(found, key)) is not None:
                    host = "a host" if owner.startswith("Secret/") else found[0]
                    hosts.append((f"{owner} ({key})", host, is_real))
        return hosts

    @cached_property
    def _settings(self) -> list[Setting]:
        """What the run's pods will see: the texts after `rewrite`, and what Kubernetes puts together from them."""
        objects = [copy.deepcopy(one) for one in self._objects if one["kind"] not in ("Ingress", "Namespace")]
        settings: list[Setting] = []
        for body in objects:

            def note(key: str, text: str, body: Object = body) -> str:
                settings.append(Setting(title(body), key, text))
                return text

            self.rewrite(body, FRESH_NAMESPACE)
            _visit_settings(body, note)
        return [*settings, *expanded(objects, FRESH_NAMESPACE)]

    def _is_allowed(self, host: str) -> bool:
        return self._is_external(host) or bool(_HARMLESS.fullmatch(host)) or FRESH_NAMESPACE in host.split(".")

    def _classify(self, found: re.Match[str], key: str) -> bool | None:
        """None if it is harmless, or no host."""
        host, text, parts = found[0], found.string, found[0].split(".")
        if self._is_allowed(host):
            return None
        if self._own_namespace_in(found) is not None:  # it was put together, so `rewrite` could not change it
            return True
        if parts[0] == "svc":  # `db.$(NAMESPACE).svc.cluster.local`
            return None
        if "svc" in parts[1:] or key == "externalName":
            return True
        is_address = _BEFORE_HOST.search(text[max(found.start() - 2, 0) : found.start()]) or _PORT.match(
            text, found.end()
        )
        if not (is_address or (host == text.strip() and _HOST_KEY.search(key))):
            return None
        if parts[-1] in self._services:  # a pod of a StatefulSet: db-0.db
            return None
        return len(parts) == 2 and ((parts[0] in self._services and parts[1] not in _DOMAINS) or parts[1] == self.home)


def _namespace_references(body: Object) -> Iterator[Object]:
    """The mappings that name namespaces in a RoleBinding, a NetworkPolicy or an affinity."""
    yield from tables_in(body.get("subjects"))
    for part in tables_in(body.get("spec")):
        yield from tables_in(part.get("namespaceSelector"))
        yield from [part] if "topologyKey" in part else ()


def _visit_settings(body: Object, visit: _Visit) -> None:
    """Replace each text that a program in a pod may read, and the target of an ExternalName."""
    if body["kind"] == "Secret":
        for key, text in secret_values(body).items():
            if (changed := visit(key, text)) != text:
                (body.get("stringData") or {}).pop(key, None)
                body["data"] = (body.get("data") or {}) | {key: base64.b64encode(changed.encode()).decode()}
    elif body["kind"] == "ConfigMap":
        for key in body.get("data") or ():
            _visit(body["data"], key, key, visit)
    for part in tables_in(body.get("spec")):
        if isinstance(part.get("name"), str):
            _visit(part, "value", part["name"], visit)
        for key in ("command", "args", "externalName", "host", "searches"):
            _visit(part, key, key, visit)


def _visit(table: dict[str, Any], key: str, label: str, visit: _Visit) -> None:
    if isinstance(value := table.get(key), str):
        table[key] = visit(label, value)
    elif isinstance(value, list):
        table[key] = [visit(label, one) if isinstance(one, str) else one for one in value]
