"""The smallest body that an operation may accept: required members only, and those that a refusal names.

A body is first a template, with functions for new values and a `Reference` for another object's id.
"""

import contextlib
import re
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from itertools import accumulate, pairwise
from typing import Any, Final

from swarmproof.commands.new.api import values
from swarmproof.commands.new.api.candidates import Candidate
from swarmproof.commands.new.api.description import TYPE_TAG, Description, Node, Unusable, number, sequence, text
from swarmproof.commands.new.api.fields import is_envelope, preferred_branches, text_paths
from swarmproof.commands.new.api.operations import Declared
from swarmproof.commands.new.api.refusals import (
    is_name,
    may_be_sent_empty,
    names_id,
    noun,
    singular,
    why_field_is_refused,
    words,
)
from swarmproof.core.json_members import leaves
from swarmproof.workloads.resources.templates import TEXT, Placeholder, Text

#: Of one body. Required members that contain themselves end here.
_MAX_DEPTH: Final = 8
_MAX_VALUES: Final = 500
#: The optional texts that are tried for a body that has none.
_MAX_TEXTS: Final = 8
#: Of a refusal: how much is searched for names, and how many members one refusal may add.
_MAX_REFUSAL_VALUES: Final = 500
_MAX_ADDED: Final = 3
#: Such a member may identify an object by its default, if a create omits it.
_KEYS: Final = frozenset({"id", "key", "name", "slug", "code", "language", "lang", "locale"})
#: For a numeric id that the client chooses. Most frameworks accept a number in a string.
_NEW_NUMBER: Final = Text(9, chars="0123456789", prefix="1")
#: Servers often need one of these without saying so.
_LABELS: Final = ("name", "title")
#: The keys of error documents, and the members in which they repeat the request.
_ERROR_KEYS: Final = frozenset(
    {"type", "message", "msg", "detail", "code", "status", "error", "errors", "title", "name"}
)
_ECHOES: Final = frozenset({"input", "request_body", "body", "url", "exc_info"})


@dataclass(frozen=True)
class Reference:
    """The id of the one object of that resource which all bodies share."""

    name: str
    target: Candidate
    #: The member of that object to send, if not its id: JSON-LD refers by `@id`.
    member: str = ""


Refer = Callable[[str], Candidate | None]


def with_references(template: Any, references: Mapping[Reference, Any]) -> Any:
    """Return the template with the values of its references."""
    if isinstance(template, dict):
        return {name: with_references(one, references) for name, one in template.items()}
    if isinstance(template, list):
        return [with_references(one, references) for one in template]
    return references[template] if isinstance(template, Reference) else template


def update_template(description: Description, candidate: Candidate, update: Declared, refer: Refer) -> dict[str, Any]:
    """Return the members that every update must have. Raises Unusable."""
    return BodyBuilder(description, update.schema, refer, known=path_members(candidate, update)).required()


def path_members(candidate: Candidate, declared: Declared) -> dict[str, Placeholder]:
    """Return, by their letters, the members of a body that would repeat a placeholder of its path."""
    names = declared.endpoint.names
    found = {_letters(name): Placeholder(name) for name in names if words(name) != ["id"]}
    if (own := candidate.names[-1]) in names:
        found |= dict.fromkeys(("id", "dataid", f"{noun(candidate.collection)}id"), Placeholder(own))
    return found


class BodyBuilder:
    """Makes the template of one body, and changes it after a refusal. `refer(name)` finds what a member refers to.

    `ids` are the placeholders that the response fills, and `known` is the result of `path_members`.
    """

    def __init__(
        self,
        description: Description,
        body: Any,
        refer: Refer,
        ids: Sequence[str] = (),
        known: Mapping[str, Placeholder] | None = None,
    ) -> None:
        #: Of the latest template, by dotted path: the values, sent or default, that may be the key of an object.
        self.fixed: dict[str, Any] = {}
        self._ids, self._known = [words(name) for name in ids], known or {}
        self._description, self._body, self._refer = description, body, refer
        self._added: set[str] = set()
        #: For each member, how many of its values were refused.
        self._refused: Counter[str] = Counter()
        # Of the latest template, by dotted path: optional members that it lacks, and members with values left to try.
        self._absent: dict[str, Any] = {}
        self._variable: list[str] = []
        self._empty_lists: list[str] = []
        self._values = 0
        self._is_create = False

    def required(self) -> dict[str, Any]:
        """Return the template of an update. Raises Unusable."""
        self._absent, self._variable, self._empty_lists, self._values, self.fixed = {}, [], [], 0, {}
        return self._object(self._description.schema(self._body), "", ())

    def template(self) -> dict[str, Any]:
        """Return the template of a create, with a TEXT by which its object is recognised. Raises Unusable."""
        self._is_create = True
        declared = self._description.schema(self._body)["properties"]
        labels = text_paths(
            self._description, {"properties": {name: declared[name] for name in _LABELS if name in declared}}
        )
        self._added.update([name for name in _LABELS if name in labels][:1])
        if _has_text(template := self.required()):
            return template
        texts = text_paths(self._description, self._body)
        for path in [path for path in texts if not self._refused[path]][:_MAX_TEXTS]:
            before = set(self._added)
            self._added.update(accumulate(path.split("."), "{}.{}".format))
            with contextlib.suppress(Unusable):
                if _has_text(template := self.required()):
                    return template
            self._added = before
        raise Unusable("it has no text field by which its objects could be recognised")

    def repair(self, refusal: Any) -> bool:
        """Follow the server's refusal, a document or a text. Return False if it suggests no other body."""
        said = _names_in(refusal)

        def is_named(path: str) -> bool:
            return singular(_letters(path.rpartition(".")[2])) in said

        varied = set(filter(is_named, self._variable))
        added = [path for path, schema in list(self._absent.items()) if is_named(path) and self._can_add(path, schema)]
        if not (varied or added):  # a broken foreign key often gets only a 500
            varied = {path for path in self._variable if self._refer(path.rpartition(".")[2])}
            varied = varied or set(self._empty_lists)  # as in "an order needs at least one product"
        self._refused.update(varied.difference(self._empty_lists))
        self._added.update(varied.intersection(self._empty_lists))
        self._added.update(added[:_MAX_ADDED])
        return bool(varied or added)

    def _can_add(self, path: str, given: Any) -> bool:
        try:
            return not self._description.schema(given).get("readOnly") and self._value(given, path, ()) is not None
        except Unusable:
            return False

    def _object(self, schema: Node, prefix: str, outer: tuple[int, ...]) -> dict[str, Any]:
        declared, result = schema["properties"], {}
        added = {path.removeprefix(prefix) for path in self._added if path.startswith(prefix)}
        wanted = schema["required"] | {name for name in added if "." not in name}
        self._description.spend(len(declared))
        for name in [*declared, *sorted(wanted - declared.keys())]:
            given, path = declared.get(name, schema.get("additionalProperties")), prefix + name
            if name in wanted or (not prefix and is_envelope(self._description, schema, name)):
                if _letters(path) in self._known:
                    result[name] = self._known[_letters(path)]
                elif self._description.schema(given).get("readOnly") is not True:
                    if not is_name(name.replace(".", "_")):
                        raise Unusable("a required member has an unusual name")
                    result[name] = self._value(given, path, outer)
            elif is_name(name):
                self._absent[path] = given
                if self._is_create and (value := self._optional(given, path)) is not None:
                    result[name] = value
                    del self._absent[path]
        # In an update, the edited field is a member too.
        least = number(schema.get("minProperties"), 0) if self._is_create else 0
        for name, given in (declared or {"note": schema.get("additionalProperties")}).items():
            if len(result) < least and name not in result and is_name(name):
                with contextlib.suppress(Unusable):
                    if not self._description.schema(given).get("readOnly"):
                        result[name] = self._value(given, prefix + name, outer)
        return result

    def _optional(self, given: Any, path: str) -> Any:
        """Return a value for an optional member that a create should have nevertheless, or None."""
        name = path.rpartition(".")[2]
        if words(name) == ["auto", "init"]:  # an empty container often cannot have children
            return True
        if words(name) not in self._ids and " ".join(words(name)) not in _KEYS:
            return None
        schema = self._description.schema(given)
        if type(schema.get("default")) not in (str, int) or schema["default"] == "":
            return None
        if values.takes_text(schema, name) and not schema.get("readOnly") and not self._refused[path]:
            return self._value(given, path, ())
        self.fixed[path] = schema["default"]
        return None

    def _value(self, given: Any, path: str, outer: tuple[int, ...], index: int | None = None) -> Any:
        """Use the first alternative that has a value, or else null. `index` is the place in a list."""
        branches, failures = preferred_branches(self._description, given), []
        is_nullable, self._values = branches[0]["nullable"], self._values + 1
        is_link = branches[0]["type"] == "object" or names_id(path) or values.format_of(branches[0]) == "uuid"
        if is_nullable and is_link and path not in self._added and not self._refused[path]:
            self._variable.append(path)
            return None
        if id(given) in outer or len(outer) > _MAX_DEPTH or self._values > _MAX_VALUES:
            raise Unusable("its required members are cyclic, or too many")
        # The alternatives of an object have no values to try in turn, so they take turns themselves.
        first = min(self._refused[path], len(branches) - 1) if branches[0]["type"] == "object" else 0
        if branches[0]["type"] == "object" and first + 1 < len(branches):
            self._variable.append(path)
        for schema in [*branches[first:], *branches[:first]]:
            fixed = dict(self.fixed)
            try:
                return self._branch(schema, path, (*outer, id(given)) if given else outer, index)
            except Unusable as error:
                failures.append(error)
                self.fixed = fixed
        if is_nullable:
            return None
        raise failures[0]

    def _branch(self, schema: Node, path: str, outer: tuple[int, ...], index: int | None) -> Any:
        name = path.rpartition(".")[2]
        if schema["type"] == "null":
            return None
        if schema["type"] == "boolean" and values.listed(schema) != [True]:
            return False
        # Whatever the member is called, the object is one of ours, and its resource may be skipped in turn.
        if values.can_refer(schema, name) and (target := self._target(path)):
            return Reference(name, target, "@id" if values.format_of(schema) == "irireference" else "")
        is_needed = not schema["nullable"] or path in self._added
        if is_needed and values.takes_mailbox(schema, name):
            return values.MAILBOX
        if schema["type"] != "array" or not may_be_sent_empty(name):  # its items are checked under the same name
            self._check_safety(schema, path)
        if schema["type"] == "object":
            return self._object(schema, f"{path}.", outer)
        if schema["type"] == "array":
            return self._list(schema, path, outer)
        if not (choices := self._choices(schema, path)):
            raise Unusable(f"no safe value is known for {path}")
        if self._refused[path] + 1 < len(choices):
            self._variable.append(path)
        place = min(self._refused[path], len(choices) - 1)
        value = choices[place if callable(choices[place]) else (place + (index or 0)) % len(choices)]
        is_key = values.may_identify(name, value) or (words(name) in self._ids and type(value) in (str, int))
        if is_key and not schema.get(TYPE_TAG):
            self.fixed[path] = value
        return value

    def _target(self, path: str) -> Candidate | None:
        """`author.id` and JSON:API's `author.data.id` refer to an author, as `author_id` does."""
        names = [name for name in path.split(".") if name not in ("id", "data")]
        return self._refer(names[-1]) if names else None

    def _check_safety(self, schema: Node, path: str) -> None:
        # Organisations often have one. A random name logs nobody in, and a password is never sent.
        if path == "username" and path in self._description.schema(self._body)["required"]:
            return
        if reason := why_field_is_refused(path.rpartition(".")[2], schema):
            raise Unusable(f"it needs {path}, which is never sent: {reason}")

    def _list(self, schema: Node, path: str, outer: tuple[int, ...]) -> list[Any]:
        leading = sequence(schema.get("prefixItems")) or sequence(schema.get("items"))
        is_wanted = path in self._added or self._refused[path] > 0
        count = max(int(number(schema.get("minItems"), 0)), len(leading), is_wanted)
        if count > _MAX_VALUES:
            raise Unusable("its required members are cyclic, or too many")
        if not count:
            self._variable.append(path)
            self._empty_lists += [] if why_field_is_refused(path.rpartition(".")[2], schema) else [path]
        items = [*leading, *[schema.get("items")] * (count - len(leading))]
        fixed = dict(self.fixed)
        result = [self._value(given, path, outer, index) for index, given in enumerate(items)]
        self.fixed = fixed  # nothing in a list is the key of the object that has it
        return result

    def _choices(self, schema: Node, path: str) -> list[Any]:
        """Return the values to try, in order."""
        name = path.rpartition(".")[2]
        if values.is_listed(schema):
            return values.listed(schema)
        is_id = values.format_of(schema) == "uuid" or names_id(name)
        if values.is_numeric(schema):
            if is_id and words(path) in [["id"], *self._ids] and values.unused_ids(schema):
                return [_NEW_NUMBER]
            # A guessed id could attach our object to somebody else's.
            if is_id:
                return []
            return values.unused_ids(schema) if values.may_be_id(schema, name) else values.numbers(schema)
        if schema["type"] == "file":
            return []
        found, target = values.texts(schema, name), self._refer(name)
        if is_id or target:
            return [*filter(callable, found), *([Reference(name, target)] if target else [])]
        return found


def _letters(name: str) -> str:
    return "".join(words(name))


def _has_text(template: dict[str, Any]) -> bool:
    return any(value is TEXT for _, value in leaves(template))


def _names_in(refusal: Any) -> set[str]:
    """Return the words of a refusal and its pairs of words, which is how it may spell the name of a member."""
    found: set[str] = set()
    pending = [refusal]
    for _ in range(_MAX_REFUSAL_VALUES):
        if not pending:
            break
        node = pending.pop()
        if isinstance(node, dict):
            pending += [key for key, one in node.items() if key not in _ERROR_KEYS or _is_complaint(one)]
            pending += [one for key, one in node.items() if key not in _ECHOES]
        elif isinstance(node, list):
            pending += node[1:] if node[:1] == ["body"] else node  # FastAPI's place of an error begins with it
        elif isinstance(node, str):
            said = ["".join(words(one)) for one in re.findall(r"\w+", text(node))]
            found.update(map(singular, [*said, *map("".join, pairwise(said))]))
    return found


def _is_complaint(value: Any) -> bool:
    """As in {"name": ["This field is required."]}."""
    return isinstance(value, list) and all(isinstance(one, str) for one in value)
