"""Every member that an update declares, with its values or the reason why it is not sent."""

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum
from typing import Any, Final, NamedTuple

from swarmproof.commands.new.api import values
from swarmproof.commands.new.api.candidates import Candidate
from swarmproof.commands.new.api.description import Description, Node, Unusable, sequence
from swarmproof.commands.new.api.operations import Declared
from swarmproof.commands.new.api.refusals import is_name, names_id, noun, singular, why_field_is_refused, words
from swarmproof.workloads.resources.fields import Field

#: An object that is deeper, or that comes after so many members, is named as a whole.
_MAX_DEPTH: Final = 4
_MAX_MEMBERS: Final = 300
#: For objects that take any member. A race needs two.
_INVENTED: Final = ("note", "remark")
#: A flag that only one object can have, and a place among the others.
_EXCLUSIVE: Final = frozenset({"default", "primary", "current", "main", "latest", "preferred", "selected"})
_PLACES: Final = frozenset({"position", "pos", "order", "ordering", "sort", "sorting", "rank", "index", "sequence"})
#: These only decide the order. Names come after them, because a new one may move the object.
_PROSE: Final = ("description", "body", "comment", "note", "content", "text", "summary", "remark", "value", "title")


class Unsent(Enum):
    SIDE_EFFECT = "it may hold an address, a command, a password or a permission, which are never sent"
    IDENTIFIER = "it may identify this object or another"
    AFFECTS_OTHERS = "it may reorder other objects, or take a flag from them"
    WRITE_ONLY = "it is write-only"
    LIST = "it is a list"
    NO_VALUES = "no two valid values are known"
    NESTED = "it is an object that contains itself, or is too deep or too large"
    NAME = "its name has a dot or unusual characters"
    UNREADABLE = "a reference in its schema cannot be followed"
    INCOMPLETE = "its object has other required members"
    OTHER_BRANCH = "it belongs to another alternative of the body"


@dataclass(frozen=True)
class Editable:
    """`path` is dotted, in the body of the update. It has either `field` or `unsent`."""

    path: str
    field: Field | None = None
    unsent: Unsent | None = None
    #: The description allows any member there, and we have made this one up.
    is_invented: bool = False


class _Member(NamedTuple):
    path: str
    #: With none, it takes any TEXT.
    values: tuple[Any, ...] | Unsent
    is_invented: bool = False


def editable_fields(description: Description, candidate: Candidate, update: Declared) -> list[Editable]:
    """Return all members but those that are read-only or constant. Free texts come first."""
    found = {one.path: one for one in _Walk(description).members(update.schema)}
    for other in candidate.updates:
        if other is not update and other.endpoint == update.endpoint:
            own = update.schema["properties"]
            different = {
                name: given for name, given in other.schema["properties"].items() if own.get(name) is not given
            }
            for one in _Walk(description).members(other.schema | {"properties": different}):
                if not one.is_invented:
                    found.setdefault(one.path, _Member(one.path, Unsent.OTHER_BRANCH))
    created: set[str] = set()
    if any("new" in words(path) for path in found):
        created = {one.path for one in _Walk(description).members(candidate.creates[0].schema)}
    only_created = {tuple(words(path)): path for path in sorted(created - found.keys())}
    result = []
    for path, given, is_invented in sorted(found.values(), key=_rank):
        if isinstance(given, Unsent):
            result.append(Editable(path, unsent=given))
            continue
        if _names_other(path, given, candidate):
            result.append(Editable(path, unsent=Unsent.IDENTIFIER))
            continue
        # An update's `new_name` is the create's `name`.
        name = path if path in created else only_created.pop(tuple(w for w in words(path) if w != "new"), path)
        field = Field(name, update="" if name == path else path, values=given)
        result.append(Editable(path, field, is_invented=is_invented))
    return result


def text_paths(description: Description, schema: Any) -> list[str]:
    """Return the dotted paths of a create's members that take any TEXT, the safest first."""
    found = _Walk(description, is_partial=False).members(description.schema(schema))
    return [one.path for one in sorted(found, key=_rank) if one.values == ()]


def preferred_branches(description: Description, given: Any) -> list[Node]:
    """Return a member's alternatives. A number that may also be written as a string takes no free text."""
    order = {"boolean": 2, "object": 3, "array": 4}
    found = description.branches(given)
    takes_anything = any(one["type"] == "boolean" for one in found)
    return sorted(found, key=lambda one: order.get(one["type"], values.is_numeric(one) == takes_anything))


def _names_other(path: str, given: tuple[Any, ...], candidate: Candidate) -> bool:
    """If there are queues, the number `queue` names one. So does `queue_name`, and a write may even create it."""
    name = path.rpartition(".")[2]
    if given:
        return type(given[0]) is int and noun(name) in candidate.nouns
    *kind, last = words(name) or [""]
    named = {noun("_".join(kind[start:])) for start in range(len(kind))}
    return last == "name" and noun(candidate.collection) not in named and not named.isdisjoint(candidate.nouns)


def _rank(member: _Member) -> tuple[int, ...]:
    said = [singular(word) for word in words(member.path.rpartition(".")[2])] or [""]
    place = _PROSE.index(said[-1]) if said[-1] in _PROSE else len(_PROSE) + (said != ["name"])
    kind = 2 if isinstance(member.values, Unsent) else bool(member.values)
    return kind, member.is_invented, member.path.count("."), place, len(said)


class _Walk:
    """With `is_partial`, a member of an optional object is sent without the others."""

    def __init__(self, description: Description, *, is_partial: bool = True) -> None:
        self._description, self._is_partial, self._count = description, is_partial, 0

    def members(
        self, schema: Node, prefix: str = "", outer: tuple[int, ...] = (), *, is_sent: bool = True
    ) -> list[_Member]:
        """`outer` identifies the enclosing schemas. `is_sent` says that every request has this object."""
        found: list[_Member] = []
        outer = (*outer, _identity(schema))
        self._count += len(schema["properties"])
        self._description.spend(len(schema["properties"]))
        for name, given in schema["properties"].items():
            try:
                is_required = name in schema["required"] or (
                    not prefix and is_envelope(self._description, schema, name)
                )
                inner = list(self._member(given, prefix, name, outer, is_sent=is_sent and is_required))
                if self._is_partial and not is_sent and self._writable(schema, schema["required"] - {name}):
                    inner = _refused(inner, Unsent.INCOMPLETE)
            except Unusable:
                inner = [_Member(prefix + name, Unsent.UNREADABLE)]
            found += inner
        is_payload = prefix == "data." and "attributes" not in schema["properties"]
        others = schema.get("additionalProperties", is_payload or not schema["properties"])
        if others is not False and not any(one.values == () and not one.is_invented for one in found):
            with contextlib.suppress(Unusable):
                found += self._invented(schema, others, prefix)
        return found

    def _writable(self, schema: Node, names: set[str]) -> bool:
        return any(not self._description.schema(schema["properties"].get(name)).get("readOnly") for name in names)

    def _invented(self, schema: Node, others: Any, prefix: str) -> list[_Member]:
        given = _values(preferred_branches(self._description, others), "value")
        if isinstance(given, Unsent):
            return []
        return [_Member(prefix + name, given, True) for name in _INVENTED if name not in schema["properties"]]

    def _member(
        self, given: Any, prefix: str, name: str, outer: tuple[int, ...], *, is_sent: bool
    ) -> Iterator[_Member]:
        branches, path = preferred_branches(self._description, given), prefix + name
        schema = branches[0]
        is_constant = "const" in schema or len(sequence(schema.get("enum"))) == 1
        if schema.get("readOnly") is True or (is_constant and len(branches) == 1):
            return
        if not is_name(name):
            yield _Member(path, Unsent.NAME)
        elif why_field_is_refused(name, schema):
            yield _Member(path, Unsent.SIDE_EFFECT)
        elif schema.get("writeOnly") is True:
            yield _Member(path, Unsent.WRITE_ONLY)
        elif schema["type"] != "object":
            yield _Member(path, _values(branches, name))
        elif _identity(schema) in outer or len(outer) > _MAX_DEPTH or self._count > _MAX_MEMBERS:
            yield _Member(path, Unsent.NESTED)
        else:
            found: dict[str, _Member] = {}
            for branch in (one for one in branches if one["type"] == "object"):
                inner = self.members(branch, f"{path}.", outer, is_sent=is_sent)
                for one in inner if branch is schema else _refused(inner, Unsent.OTHER_BRANCH):
                    found.setdefault(one.path, one)
            # Writing into an embedded object with an id of its own could create one that nobody deletes.
            if "id" in schema["properties"] and not is_sent and path != "data":
                yield _Member(path, Unsent.IDENTIFIER)
            else:
                yield from found.values() if found or schema["properties"] else [_Member(path, Unsent.NO_VALUES)]


def is_envelope(description: Description, body: Node, name: str) -> bool:
    """Return whether a member holds all others. It is needed, whether or not the description says so."""
    return len(body["properties"]) == 1 and description.schema(body["properties"].get(name))["type"] == "object"


def _identity(schema: Node) -> int:
    """The same for each reference to one object's schema."""
    return hash(tuple((name, id(given)) for name, given in schema["properties"].items()))


def _refused(found: list[_Member], why: Unsent) -> list[_Member]:
    return [one if isinstance(one.values, Unsent) else _Member(one.path, why) for one in found]


def _values(branches: list[Node], name: str) -> tuple[Any, ...] | Unsent:
    schema, said = branches[0], set(words(name))
    if (schema["type"] == "boolean" and said & _EXCLUSIVE) or (values.is_numeric(schema) and said & _PLACES):
        return Unsent.AFFECTS_OTHERS
    if values.is_listed(schema):
        found = [one for branch in branches for one in values.listed(branch) if not values.is_blank(one)]
    elif schema["type"] == "boolean":
        found = [True, False]
    elif schema["type"] == "array":
        return Unsent.LIST
    elif names_id(name) or values.format_of(schema) == "uuid" or any("id" in one["properties"] for one in branches):
        return Unsent.IDENTIFIER
    elif values.is_numeric(schema):
        if values.may_be_id(schema, name):
            return Unsent.IDENTIFIER
        found = values.numbers(schema)
    elif values.takes_text(schema, name):
        return ()
    else:
        found = values.constant_texts(schema, name) if schema["type"] in ("string", "") else []
    found = list(dict.fromkeys(found))
    return tuple(found[:2]) if len(found) > 1 else Unsent.NO_VALUES
