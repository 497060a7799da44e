"""The validated arguments of a `Resource`."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from swarmproof.workloads.ledger.ledger import Ledger
from swarmproof.workloads.resources.routes import Routes


@dataclass(frozen=True, eq=False)
class Declaration:
    """`ledger` has the name, the host, the deadline and the statuses."""

    ledger: Ledger
    routes: Routes
    fields: tuple[str, ...]
    update: str | None
    #: It takes the scope.
    example: Callable[[dict[str, Any]], Any] | None
    scope: Callable[[Any], Any] | None
    listing: Callable[[Any], Iterable[Any]] | str | None
    login: Callable[[Any], Any] | None
    races: bool
    #: By member, the path of the parent that it names; None if they are not declared.
    parents: Mapping[str, str] | None = None
    #: Requests, such as "POST /notes/{id}/archive", and members of edits.
    removed_by: tuple[str, ...] = ()
    harmless: tuple[str, ...] = ()


#: By name.
RESOURCES: Final[dict[str, Declaration]] = {}
