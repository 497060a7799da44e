"""Makes the namespace selectors of a NetworkPolicy treat the run's namespace as they treated the original one."""

from collections.abc import Mapping
from typing import Final

from swarmproof.targets.kubernetes_api import Object

#: Kubernetes gives every namespace this label.
NAME_LABEL: Final = "kubernetes.io/metadata.name"


def move(spec: Object, original: Mapping[str, str], fresh: Mapping[str, str], *, may_call_original: bool) -> None:
    """`original` and `fresh` are the namespaces' labels. No list of peers becomes empty, which would allow all."""
    for direction, key in (("ingress", "from"), ("egress", "to")):
        for rule in spec.get(direction) or ():
            for peer in list((rule or {}).get(key) or ()):
                selector = peer.get("namespaceSelector")
                if not selector or _selects(selector, original) == _selects(selector, fresh):
                    continue
                if _selects(selector, fresh):
                    _exclude(selector, fresh[NAME_LABEL])
                    continue
                rule[key].append(peer | {"namespaceSelector": {"matchLabels": {NAME_LABEL: fresh[NAME_LABEL]}}})
                if direction == "egress" and may_call_original:
                    continue
                if NAME_LABEL in (selector.get("matchLabels") or {}):
                    rule[key].remove(peer)
                else:
                    _exclude(selector, original[NAME_LABEL])


def _exclude(selector: Object, namespace: str) -> None:
    condition = {"key": NAME_LABEL, "operator": "NotIn", "values": [namespace]}
    selector["matchExpressions"] = [*(selector.get("matchExpressions") or ()), condition]


def _selects(selector: Object, labels: Mapping[str, str]) -> bool:
    """Errors: KeyError for an unknown operator."""
    for condition in selector.get("matchExpressions") or ():
        exists, is_listed = condition["key"] in labels, labels.get(condition["key"]) in (condition.get("values") or ())
        results = {"In": is_listed, "NotIn": not is_listed, "Exists": exists, "DoesNotExist": not exists}
        if not results[condition["operator"]]:
            return False
    return bool((selector.get("matchLabels") or {}).items() <= labels.items())
