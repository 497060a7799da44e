"""The validated arguments of a `Resource`."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from swarmproof.workloads.ledger.ledger import Ledger
from swarmproof.workloads.resources.fields import Field
from swarmproof.workloads.resources.routes import Routes


@dataclass(frozen=True, eq=False)
class Declaration:
    """`ledger` has the name, the host, the deadline and the statuses."""

    ledger: Ledger
    routes: Routes
    fields: tuple[Field, ...]
    #: It takes the scope.
    example: Callable[[dict[str, Any]], Any] | None
    scope: Callable[[Any], Any] | None
    #: A function as `list=`. A request is in `routes`.
    listing: Callable[[Any], Iterable[Any]] | None
    login: Callable[[Any], Any] | None
    races: bool
    #: By member, the path of the parent that it names; None if they are not declared.
    parents: Mapping[str, str] | None = None
    #: Requests, such as "POST /notes/{id}/archive", and members of edits.
    removed_by: tuple[str, ...] = ()
    harmless: tuple[str, ...] = ()
    #: By field that is not checked, why not.
    unchecked: Mapping[str, str] = field(default_factory=dict)
    #: The fields whose edits are known to succeed without effect.
    ignored: tuple[str, ...] = ()
    #: Such as "locustfile.py:12".
    source: str = ""
    #: The script is a mixed load: it edits every field if the test lasts long enough, and it cleans up.
    edits_all: bool = False
    #: A create may return an existing object.
    upserts: bool = True
    #: By request that the API offers and the script does not send, such as "PUT /notes/{id}", why not.
    unsent: Mapping[str, str] = field(default_factory=dict)
    #: The fields whose edits `new api` has seen read back.
    proved: tuple[str, ...] = ()
    #: The environment variables that hold the login.
    login_variables: tuple[str, ...] = ()

    @property
    def has_list(self) -> bool:
        return bool(self.listing or self.routes.listing)

    def checks(self, member: str) -> bool:
        """Return whether a member of a create or an update is a field, or a part of one."""
        return any(f"{member}.".startswith((f"{item.name}.", f"{item.in_update}.")) for item in self.fields)


#: By name.
RESOURCES: Final[dict[str, Declaration]] = {}
