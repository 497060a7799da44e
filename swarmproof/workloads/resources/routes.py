"""The two paths of a resource: where its objects are created, and where each one is found."""

import functools
import re
from collections.abc import Mapping, Sequence
from typing import Any, Final
from urllib.parse import quote, unquote

from swarmproof.workloads.resources.documents import value_at

_PLACEHOLDER: Final = re.compile(r"\{([^{}/]+)\}")
_TEMPLATE: Final = re.compile(r"(/([^{}/?#\s]|\{[^{}/]+\})*)+")
_ID_SEGMENT: Final = re.compile(r"(?<![^/])(?!v\d/)[^/\d]*\d[^/]*")


class Routes:
    """Raises TypeError or ValueError for paths that do not fit together."""

    def __init__(self, item: str, create: str, id: str | Sequence[str] = "id") -> None:
        if not (is_template(item) and _PLACEHOLDER.search(item)):
            raise ValueError('the first argument is the path of one object, such as "/notes/{id}"')
        method, _, path = create.partition(" ") if isinstance(create, str) else ("", "", "")
        if method not in ("POST", "PUT") or not _TEMPLATE.fullmatch(path):
            raise ValueError('create= is POST or PUT and a path, such as "POST /notes"')
        self.item, self.create_method, self.create = item, method, path
        self.names, in_create = _PLACEHOLDER.findall(item), _PLACEHOLDER.findall(path)
        if len(set(self.names)) < len(self.names) or len(set(in_create)) < len(in_create):
            raise ValueError("each placeholder of a path needs a name of its own")
        #: The placeholders that the response to a create fills.
        self.assigned = [name for name in self.names if name not in in_create]
        #: The placeholder that the client fills with a new id, if the server assigns none.
        self.chosen = None if self.assigned else self.names[-1]
        #: The placeholders that name the parent.
        self.scope = [name for name in in_create if name != self.chosen]
        ids = [id] if isinstance(id, str) else id
        if not (isinstance(ids, list | tuple) and all(isinstance(one, str) and one for one in ids)):
            raise TypeError('id= is the dotted path of the id in the response to a create, such as "data.id"')
        if self.assigned and len(ids) != len(self.assigned):
            raise ValueError(f"id= needs one dotted path for each of {', '.join(self.assigned)}")
        self.ids = list(ids) if self.assigned else []

    def create_path(self, values: Mapping[str, Any]) -> str:
        return _filled(self.create, values)

    def item_path(self, values: Mapping[str, Any]) -> str:
        return _filled(self.item, values)

    def path_of(self, key: str) -> str:
        return quote(key) + "/" * self.item.endswith("/")

    def assigned_in(self, reply: Any) -> dict[str, str] | None:
        """Return the placeholders that the response to a create fills; None if it lacks one."""
        found = [value_at(reply, path) for path in self.ids]
        if not all(type(one) in (str, int) and one != "" for one in found):
            return None
        return dict(zip(self.assigned, map(str, found), strict=True))


def _filled(template: str, values: Mapping[str, Any]) -> str:
    return _PLACEHOLDER.sub(lambda match: quote(str(values[match[1]]), safe=""), template)


def key_of(path: str) -> str:
    """Return the form in which paths are compared, and recorded as ids."""
    return unquote(path).rstrip("/")


def _pattern(template: str) -> str:
    parts = _PLACEHOLDER.split(template.rstrip("/"))
    return "".join("([^/]+)" if place % 2 else re.escape(part) for place, part in enumerate(parts))


def shape_of(path: str) -> str:
    """Return the path with `{id}` for each segment that has a digit, except a version such as v1."""
    return _ID_SEGMENT.sub("{id}", path)


def is_template(path: object) -> bool:
    return isinstance(path, str) and bool(_TEMPLATE.fullmatch(path))


def matches(templates: tuple[str, ...], request: str) -> bool:
    """Return whether a request fits a template such as "POST /notes/{id}/archive", after any prefix of its path."""
    return bool(templates and _requests(templates).fullmatch(request))


@functools.cache
def _requests(templates: tuple[str, ...]) -> re.Pattern[str]:
    parts = (template.partition(" ") for template in templates)
    return re.compile("|".join(f"{re.escape(method)} (?:/.*)?{_pattern(path)}/?" for method, _, path in parts if path))


class Matcher:
    """Recognizes a resource's paths, as they are sent: with their percent signs."""

    def __init__(self, routes: Routes) -> None:
        self._names = routes.names
        self._create_names = _PLACEHOLDER.findall(routes.create)
        self._create = re.compile(f"{_pattern(routes.create)}/?")
        self._item = re.compile(f"({_pattern(routes.item)})(/.*)?")
        steps = routes.item.rstrip("/").split("/")
        parents = [_pattern("/".join(steps[:end])) for end in range(2, len(steps))]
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

    def is_parent(self, path: str) -> bool:
        """Return whether objects lie under it, as under their collection."""
        return bool(self._parent.fullmatch(path))
