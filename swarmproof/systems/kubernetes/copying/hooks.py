"""Helm's hooks. `helm template` prints all of them, but `helm install` creates only those of an installation."""

from typing import Final

from swarmproof.targets.kubernetes_api import Object

_INSTALL_HOOKS: Final = frozenset({"pre-install", "post-install"})


def is_installed(body: Object) -> bool:
    """False for a hook that runs only in a test, an upgrade, a rollback or a deletion."""
    hooks = (body["metadata"].get("annotations") or {}).get("helm.sh/hook")
    return hooks is None or any(hook.strip().lower() in _INSTALL_HOOKS for hook in str(hooks).split(","))
