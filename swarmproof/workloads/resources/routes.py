"""The endpoints of a resource, and how the placeholders of their paths are filled and recognized."""

import contextlib
import re
from collections.abc import Mapping, Sequence
from typing import Any, Final, Literal
from urllib.parse import parse_qs, quote, unquote

from swarmproof.workloads.ledger.request_paths import PLACEHOLDER, path_pattern
from swarmproof.workloads.ledger.tokens import is_token
from swarmproof.workloads.resources.documents import value_at
from swarmproof.workloads.resources.endpoint import Endpoint, Request, filled_path, is_template
from swarmproof.workloads.resources.ids import Origin, id_sources, is_id
from swarmproof.workloads.resources.templates import Interpolated, Placeholder

#: By argument: its methods, an example, and the arguments of `Endpoint` that apply besides the query and the headers.
_ROLES: Final = {
    "create": (("POST", "PUT"), "POST /notes", ("media_type",)),
    "read": (("GET",), "GET", ()),
    "update": (("PATCH", "PUT", "POST"), "PATCH", ("media_type", "body", "replaces", "json_patch")),
    "delete": (("DELETE",), "DELETE", ()),
    "list": (("GET",), "GET /notes", ("rows", "pages")),
}

Ids = str | Sequence[str] | Mapping[str, str]


class Routes:
    """Takes the arguments of `Resource`. Raises TypeError or ValueError if they do not fit together."""

    def __init__(
        self,
        item: str,
        create: str | Endpoint,
        id: Ids = "id",
        *,
        read: str | Endpoint = "GET",
        update: str | Endpoint | None = None,
        delete: str | Endpoint | Literal[False] = "DELETE",
        listing: str | Endpoint | None = None,
    ) -> None:
        if not (is_template(item) and PLACEHOLDER.search(item)):
            raise ValueError('the first argument is the path of one object, such as "/notes/{id}"')
        self.item, self.create = item, as_endpoint("create", create)
        self.read = as_endpoint("read", read, item)
        #: If not, swarmproof sends no DELETE, and `delete` only recognizes those of the script.
        self.can_delete = delete is not False
        self.delete = as_endpoint("delete", delete if self.can_delete else "DELETE", item)
        self.update = None if update is None else as_endpoint("update", update, item)
        self.listing = None if listing is None else as_endpoint("list", listing)
        self.names, in_create = self.read.names, self.create.names
        #: The placeholders of the object's path that a create does not have in its own.
        self.assigned = [name for name in self.names if name not in in_create]
        #: The placeholder that the client fills with a new id, if the server assigns none.
        self.chosen = None if self.assigned else self.names[-1]
        #: The placeholders that name the parent.
        self.scope = [name for name in in_create if name != self.chosen]
        #: The edits that have another path than the read.
        self.aliases = [edit for edit in (self.update, self.delete) if edit and edit.path != item]
        further = [name for edit in self.aliases for name in edit.names if name not in in_create]
        further += [part.name for part in self.placeholders if isinstance(id, Mapping) and part.name in id]
        self.ids = id_sources(id, list(dict.fromkeys([*self.assigned, *further])))
        #: The members that have the ids of the object's path.
        self.id_paths = [self.ids[name].name for name in self.assigned if self.ids[name].origin is not Origin.HEADER]
        #: Where a row of the list may have the last of them.
        self.row_ids = self.id_paths[-1:] or [self.names[-1], "id"]
        self.needs_list = any(source.origin is Origin.LIST for source in self.ids.values())
        self._validate()

    def _validate(self) -> None:
        if self.read.path != self.item:
            raise ValueError("read= has the path of the first argument; omit it there")
        if any(len(set(names)) < len(names) for names in (self.names, self.create.names)):
            raise ValueError("each placeholder of a path needs a name of its own")
        if self.read.placeholders or self.delete.placeholders:
            raise ValueError("read= and delete= can have placeholders only in their paths")
        if any({*self.ids, self.chosen}.isdisjoint(edit.names) for edit in self.aliases):
            raise ValueError("the paths of update= and delete= need a placeholder for an id of the object")
        if self.needs_list and (not self.listing or self.listing.placeholders or {*self.listing.names} - {*self.scope}):
            raise ValueError(
                'id="list:..." needs a request as list=, with only the placeholders of the path of create='
            )
        if self.needs_list and any(source.origin in (Origin.REPLY, Origin.HEADER) for source in self.ids.values()):
            raise ValueError('id="list:..." can be combined only with "sent:..."')

    @property
    def placeholders(self) -> list[Placeholder]:
        """Those in queries, headers and bodies."""
        endpoints = filter(None, (self.create, self.update, self.listing))
        return [part for endpoint in endpoints for part in endpoint.placeholders]

    def check_placeholders(self, further: Sequence[str] = (), in_body: Sequence[Placeholder] = ()) -> None:
        """Raise ValueError for one without a value. `further` are those of the scope, `in_body` those of a create."""
        early = {part.name for part in (*self.create.placeholders, *in_body)}
        if self.listing:
            early |= {*self.listing.names, *(part.name for part in self.listing.placeholders)}
        needed = early | ({part.name for part in self.placeholders} - self.ids.keys())
        if unknown := needed - {*self.create.names, *further}:
            raise ValueError(f"the placeholder {min(unknown)!r} has no value where it is used")

    def update_by(self, method: str) -> Endpoint:
        """Return the declared update, or else a plain one with that method."""
        return self.update or Endpoint(f"{method} {self.item}")

    def item_path(self, values: Mapping[str, Any]) -> str:
        return filled_path(self.item, values)

    def path_of(self, key: str) -> str:
        return quote(key) + "/" * self.item.endswith("/")

    def get(self, path: str) -> Request:
        return self.read.request({}, path=path)

    def identify(self, sent: Any, reply: Any, headers: Mapping[str, str], row: Any = None) -> dict[str, Any] | None:
        """Return the ids of a new object by placeholder; None if one is missing. `row` is its row in the list."""
        documents = {Origin.SENT: sent, Origin.REPLY: reply, Origin.LIST: row}
        found = {
            placeholder: self._in_url(placeholder, headers.get(name.lower(), ""))
            if origin is Origin.HEADER
            else value_at(documents[origin], name)
            for placeholder, (origin, name) in self.ids.items()
        }
        return found if all(map(is_id, found.values())) else None

    def own_ids(self, body: Any) -> dict[str, Any] | None:
        """Return the ids of the object's path if a create sends them all as unique texts, or has them in its path."""
        sent = {name: value_at(body, path) for name, (origin, path) in self.ids.items() if origin is Origin.SENT}
        return sent if all(is_token(sent.get(name)) for name in self.assigned) else None

    def _in_url(self, placeholder: str, url: str) -> str:
        """Behind a proxy, the URL may have another host and prefix. Only the id is taken from it."""
        path = re.split("[?#]", url)[0].rstrip("/")
        if placeholder in self.names and (match := re.search(f"{path_pattern(self.item)}$", path)):
            return unquote(match[self.names.index(placeholder) + 1])
        return unquote(path.rpartition("/")[2])

    def shown_ids(self, document: Any) -> dict[str, Any]:
        """Return the ids that a response has at the members of `id=`."""
        found = {
            name: value_at(document, path) for name, (origin, path) in self.ids.items() if origin is not Origin.HEADER
        }
        return {name: value for name, value in found.items() if is_id(value)}

    def shows_other(self, document: Any, values: Mapping[str, Any]) -> bool:
        return any(str(shown) != str(values[name]) for name, shown in self.shown_ids(document).items())


def as_endpoint(argument: str, given: Any, default_path: str = "") -> Endpoint:
    """Validate an argument of `Resource`. Raises ValueError."""
    methods, example, options = _ROLES[argument]
    if isinstance(given, str):
        route, _, query = (f"GET {given}" if given.startswith("/") else given).partition("?")
        with contextlib.suppress(ValueError):
            given = Endpoint(route, query=_query_template(query))
    if not (isinstance(given, Endpoint) and given.method in methods and (given.path or default_path)):
        raise ValueError(f'{argument}= is a {" or ".join(methods)} request, such as "{example}", or an Endpoint')
    plain = Endpoint(given.route, query=given.query, headers=given.headers)
    if unused := [name for name, value in vars(given).items() if name not in options and value != getattr(plain, name)]:
        raise ValueError(f"{unused[0]}= does not apply to the Endpoint of {argument}=")
    return given.at(given.path or default_path)


def _query_template(query: str) -> dict[str, list[Any]]:
    values = parse_qs(query, keep_blank_values=True)
    return {name: [Interpolated(text) if "{" in text else text for text in texts] for name, texts in values.items()}


def key_of(path: str) -> str:
    """Return the form in which paths are compared, and recorded as ids."""
    return unquote(path).rstrip("/")


class Matcher:
    """Recognizes a resource's paths, as they are sent: with their percent signs."""

    def __init__(self, routes: Routes) -> None:
        self._names = routes.names
        self._create_names = routes.create.names
        self._create = re.compile(f"{path_pattern(routes.create.path)}/?")
        self._item = re.compile(f"({path_pattern(routes.item)})(/.*)?")
        self._list = re.compile(
            f"{path_pattern(routes.listing.path)}/?" if routes.listing and routes.needs_list else "(?!)"
        )
        self._aliases = [(edit.method, re.compile(f"{path_pattern(edit.path)}/?")) for edit in routes.aliases]
        steps = routes.item.rstrip("/").split("/")
        parents = [path_pattern("/".join(steps[:end])) for end in range(2, len(steps))]
        self._parent = re.compile(f"(?:{'|'.join(parents) or '(?!)'})/?")

    def create(self, path: str) -> dict[str, str] | None:
        """Return the placeholders, if it is the path of creates."""
        match = self._create.fullmatch(path)
        return dict(zip(self._create_names, map(unquote, match.groups()), strict=True)) if match else None

    def item(self, path: str) -> tuple[str, str] | None:
        """Return the path of the object, and what follows it."""
        match = self._item.fullmatch(path)
        return (match[1], (match.groups()[-1] or "").strip("/")) if match else None

    def placeholders(self, path: str) -> dict[str, str]:
        """Return those of an object's path."""
        match = self._item.fullmatch(path)
        return dict(zip(self._names, map(unquote, match.groups()[1:-1]), strict=True)) if match else {}

    def alias_methods(self, path: str) -> list[str]:
        """Return the methods of the edits that have such a path instead of the object's."""
        return [method for method, pattern in self._aliases if pattern.fullmatch(path)]

    def is_list(self, path: str) -> bool:
        """Return whether it is the list from which new objects get their ids."""
        return bool(self._list.fullmatch(path))

    def is_parent(self, path: str) -> bool:
        """Return whether objects lie under it, as under their collection."""
        return bool(self._parent.fullmatch(path))
