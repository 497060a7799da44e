"""Refuses a run whose context lacks permissions that it needs."""

from collections.abc import Sequence
from typing import Final

from swarmproof.systems.kubernetes.definition import Definition
from swarmproof.targets.kubernetes_api import Permission
from swarmproof.targets.runtime.errors import TargetError

_ROLES: Final = "`swarmproof new workers` writes the Roles that swarmproof needs"


def require(definition: Definition, namespace: str, needed: Sequence[Permission]) -> None:
    """Errors: TargetError that lists all missing permissions."""
    if missing := definition.cluster.namespace(namespace).missing_permissions(needed):
        where = "new namespaces" if definition.is_fresh else definition.where
        raise lacking(definition.cluster.context, missing, f"in {where}")


def lacking(context: str, missing: Sequence[Permission], where: str) -> TargetError:
    wanted = ", ".join(map(str, missing))
    return TargetError(f"the context {context} may not {wanted} {where}; {_ROLES}")
