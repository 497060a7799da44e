"""The smallest body that a create may accept: required members only, and those that a refusal names.

A body is first a template, with `Fresh` where each request needs a new value and `Reference` for another object's id.
"""

import math
import re
import uuid
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from itertools import pairwise
from typing import Any, Final

from swarmproof.commands.new.api.candidates import Candidate
from swarmproof.commands.new.api.description import Description, Node, Unusable, sequence, text
from swarmproof.commands.new.api.refusals import singular, why_field_is_refused, words
from swarmproof.workloads.resources.documents import token

#: Of one body. Required members that contain themselves end here.
_MAX_DEPTH: Final = 5
_MAX_VALUES: Final = 200
_MAX_ITEMS: Final = 5
_MAX_NUMBER: Final = 10**9
#: Of a refusal: how much is searched for names, and how many members one refusal may add.
_MAX_REFUSAL_VALUES: Final = 500
_MAX_ADDED: Final = 3
#: For an integer that may be the id of an object that the description lacks, such as `ticket`.
_UNUSED_ID: Final = 1_987_654_321
_QUANTITIES: Final = frozenset(
    "age amount capacity count day duration height length level limit max min minute position price priority quantity "  # noqa: SIM905
    "rank rating score second size slot stock time timeout total value version weight width year".split()
)
#: Of those, the ones that may identify an object, as the year of a budget does.
_ORDINALS: Final = frozenset({"day", "level", "position", "rank", "slot", "version", "year"})
#: Such a member may identify an object by its default, if a create omits it.
_KEYS: Final = frozenset({"id", "key", "name", "slug", "code", "language", "lang", "locale"})
_TOKEN_CHARS: Final = len(token())

#: Only such names and constants are taken from a description. An address cannot be spelled this way.
NAME: Final = re.compile(r"[A-Za-z_@$][A-Za-z0-9_:-]{0,63}")
_CONSTANT: Final = re.compile(
    r"[A-Za-z0-9_ #+-]{0,64}|v?\d{1,4}(\.\d{1,4}){1,2}|(?!localhost)[a-z]{1,20}/[a-z0-9+-]{1,20}"
)
_CHOICE: Final = re.compile(r"[A-Za-z0-9_ #+./-]{0,64}")
_BY_FORMAT: Final = {"date": "2031-01-02", "date-time": "2031-01-02T03:04:05Z", "time": "03:04:05", "decimal": "1"}
#: Free text that is safe to edit, the likeliest first. Names come last, because a new one may move the object.
_PROSE: Final = ("description", "body", "comment", "note", "content", "text", "summary", "remark", "value", "title")
_LABELS: Final = ("name", "title")
#: The keys of error documents, and the members in which they repeat the request.
_ERROR_KEYS: Final = frozenset(
    {"type", "message", "msg", "detail", "code", "status", "error", "errors", "title", "name"}
)
_ECHOES: Final = frozenset({"input", "request_body", "body", "url", "exc_info"})


class Fresh(Enum):
    TEXT = "text"
    UUID = "uuid"


@dataclass(frozen=True)
class Reference:
    """The id of the one object of that resource which all bodies share."""

    name: str
    target: Candidate


def fill(template: Any, references: Mapping[Reference, Any]) -> Any:
    if isinstance(template, dict):
        return {name: fill(one, references) for name, one in template.items()}
    if isinstance(template, list):
        return [fill(one, references) for one in template]
    if isinstance(template, Fresh):
        return token() if template is Fresh.TEXT else str(uuid.uuid4())
    return references[template] if isinstance(template, Reference) else template


def values_in(template: Any) -> Iterator[Any]:
    if isinstance(template, dict | list):
        for one in template.values() if isinstance(template, dict) else template:
            yield from values_in(one)
    else:
        yield template


def text_fields(description: Description, body: Any, *, is_nested: bool = False) -> list[str]:
    """Return the dotted paths of the members that take any short text, the safest first."""
    schema, found = description.schema(body), []
    for name, given in schema["properties"].items():
        try:
            member = description.schema(given)
            if not NAME.fullmatch(name) or member.get("readOnly") or why_field_is_refused(name, member):
                continue
            if _is_free_text(name, member):
                found.append(name)
            elif member["type"] == "object" and not is_nested and (name == "data" or len(schema["properties"]) == 1):
                found += [f"{name}.{inner}" for inner in text_fields(description, given, is_nested=True)]
        except Unusable:
            continue
    others = schema.get("additionalProperties", is_nested)
    is_open = not schema["properties"] or others is True or isinstance(others, dict)
    if not found and is_open:
        found = ["note", "remark"]
    return sorted(found, key=_rank)


def is_prose(path: str) -> bool:
    """Return whether the name is that of a text for people, such as a description or a name."""
    return _rank(path)[0] <= len(_PROSE)


def _rank(path: str) -> tuple[int, int]:
    found = [singular(word) for word in words(path.rpartition(".")[2])] or [""]
    return (_PROSE.index(found[-1]) if found[-1] in _PROSE else len(_PROSE) + (found[-1] != "name")), len(found)


def _is_free_text(name: str, schema: Node) -> bool:
    is_constrained = any(schema.get(key) for key in ("enum", "const", "format"))
    # `queue_name` names another object, which a write may even create.
    names_other = words(name)[1:][-1:] == ["name"] and words(name)[0] not in ("display", "full", "first", "last")
    is_special = names_other or {"id", "uuid", "color", "colour", "base"} & set(words(name))
    has_room = _number(schema.get("maxLength"), _TOKEN_CHARS) >= _TOKEN_CHARS >= _number(schema.get("minLength"), 0)
    return schema["type"] == "string" and has_room and not is_constrained and not is_special


def _number(value: Any, default: float) -> float:
    return value if type(value) in (int, float) and abs(value) <= _MAX_NUMBER else default


class BodyBuilder:
    """Makes the template of one create, and changes it after a refusal. `refer(name)` finds what a member refers to.

    `ids` are the placeholders that the response fills.
    """

    def __init__(
        self, description: Description, body: Any, refer: Callable[[str], Candidate | None], ids: Sequence[str] = ()
    ) -> None:
        #: Of the latest template, by dotted path: the values, sent or default, that may be the key of an object.
        self.fixed: dict[str, Any] = {}
        self._ids = [words(name) for name in ids]
        self._description, self._body, self._refer = description, body, refer
        self._added: set[str] = set()
        #: For each member, how many of its values were refused.
        self._refused: Counter[str] = Counter()
        # Of the latest template, by dotted path: optional members that it lacks, and members with values left to try.
        self._absent: dict[str, Any] = {}
        self._variable: list[str] = []
        self._values = 0

    def template(self) -> dict[str, Any]:
        """Every template has a fresh text, by which its object is recognised. Raises Unusable."""
        texts = text_fields(self._description, self._body)
        self._added.update([name for name in _LABELS if name in texts][:1])
        self._absent, self._variable, self._values, self.fixed = {}, [], 0, {}
        template = self._object(self._description.schema(self._body), "")
        if Fresh.TEXT not in values_in(template):
            if not (free := [path for path in texts if not self._refused[path]]):
                raise Unusable("it has no text field by which its objects could be recognised")
            outer, _, name = free[0].rpartition(".")
            (template.setdefault(outer, {}) if outer else template)[name] = Fresh.TEXT
        return template

    def repair(self, refusal: Any) -> bool:
        """Follow the server's refusal, a document or a text. Return False if it suggests no other body."""
        said = _names_in(refusal)

        def is_named(path: str) -> bool:
            return singular("".join(words(path.rpartition(".")[2]))) in said

        varied = list(filter(is_named, self._variable))
        added = [path for path, schema in list(self._absent.items()) if is_named(path) and self._can_add(path, schema)]
        self._refused.update(varied)
        self._added.update(added[:_MAX_ADDED])
        return bool(varied or added)

    def _is_required(self, name: str) -> bool:
        return name in self._description.schema(self._body)["required"]

    def _default_key(self, name: str, given: Any) -> Any:
        """Return the default of a member that may identify the object, or None."""
        if words(name) not in self._ids and " ".join(words(name)) not in _KEYS:
            return None
        schema = self._description.schema(given)
        return schema["default"] if type(schema.get("default")) in (str, int) and schema["default"] != "" else None

    def _can_add(self, path: str, schema: Any) -> bool:
        try:
            self._value(schema, path)
        except Unusable:
            return False
        return True

    def _object(self, schema: Node, prefix: str) -> dict[str, Any]:
        result = {}
        for name in [*schema["properties"], *sorted(schema["required"] - schema["properties"].keys() - {""})]:
            given, path = schema["properties"].get(name, {}), prefix + name
            is_wanted = name in schema["required"] or path in self._added
            if not NAME.fullmatch(name):
                if is_wanted:
                    raise Unusable("a required member has an unusual name")
            elif words(name) == ["auto", "init"]:  # an empty container often cannot have children
                result[name] = True
            elif not is_wanted:
                self._absent[path] = given
                if (default := self._default_key(name, given)) is None:
                    continue
                schema_of_key = self._description.schema(given)
                if _is_free_text(name, schema_of_key) and not schema_of_key.get("readOnly") and not self._refused[path]:
                    result[name] = self._value(self._absent.pop(path), path)
                else:
                    self.fixed[path] = default
            elif not self._description.schema(given).get("readOnly"):
                result[name] = self._value(given, path)
        return result

    def _value(self, given: Any, path: str, depth: int = 0) -> Any:
        schema, name = self._description.schema(given), path.rpartition(".")[2]
        self._values += 1
        if path.count(".") + depth > _MAX_DEPTH or self._values > _MAX_VALUES:
            raise Unusable("its required members are cyclic, or too many")
        if schema["type"] == "boolean" and "const" not in schema:
            return False
        # Organisations often have one. A random name logs nobody in, and a password is never sent.
        is_label = path == "username" and self._is_required(path)
        if not is_label and (reason := why_field_is_refused(name, schema)):
            raise Unusable(f"it needs {path}, which is never sent: {reason}")
        if schema["type"] == "object":
            return self._object(schema, f"{path}.")
        if schema["type"] == "array":
            count = min(
                max(int(_number(schema.get("minItems"), 0)), path in self._added, self._refused[path]), _MAX_ITEMS
            )
            self._variable += [] if count else [path]
            return [self._value(schema.get("items"), path, depth + 1) for _ in range(count)]
        if not (choices := self._choices(schema, name)):
            raise Unusable(f"no safe value is known for {path}")
        if self._refused[path] + 1 < len(choices):
            self._variable.append(path)
        value = choices[min(self._refused[path], len(choices) - 1)]
        if not depth and (_may_identify(name, value) or (words(name) in self._ids and type(value) in (str, int))):
            self.fixed[path] = value
        return value

    def _choices(self, schema: Node, name: str) -> list[Any]:
        """Return the values to try, in order. Patterns are not evaluated: the server says what it refuses."""
        if listed := [schema["const"]] if "const" in schema else sequence(schema.get("enum")):
            default = [one for one in listed if isinstance(one, str) and one == schema.get("default")]
            return [one for one in [*default, *listed] if _is_plain(one, _CHOICE)]
        kind, form = schema["type"], text(schema.get("format"))
        is_id = form == "uuid" or bool({"id", "ids", "uuid", "uid", "pk", "parent"} & set(words(name)[-1:]))
        target = self._refer(name) if kind != "number" else None
        if target and (is_id or kind == "integer"):
            return [Reference(name, target)]
        if kind in ("integer", "number"):
            lowest = max(_number(schema.get("minimum"), 1), _number(schema.get("exclusiveMinimum"), 0) + 1)
            # A guessed id could attach our object to somebody else's.
            if is_id:
                return []
            may_refer = (
                kind == "integer" and "maximum" not in schema and _QUANTITIES.isdisjoint(map(singular, words(name)))
            )
            return [_UNUSED_ID if may_refer else math.ceil(min(lowest, _number(schema.get("maximum"), lowest)))]
        if form == "uuid":
            return [Fresh.UUID]
        if form in _BY_FORMAT:
            return [_BY_FORMAT[form]]
        examples = [schema.get("example"), *sequence(schema.get("examples"))[:1], schema.get("default")]
        constants = [] if is_id or target else [one for one in examples if one and _is_plain(one, _CONSTANT)]
        if {"color", "colour"} & set(words(name)):
            return [*constants, "#00aabb", "00aabb"]
        if form == "byte" or "base64" in name.lower():
            return ["c3dhcm1wcm9vZg=="]
        shortest, longest = _number(schema.get("minLength"), 0), _number(schema.get("maxLength"), _MAX_NUMBER)
        fresh = [Fresh.TEXT] if shortest <= _TOKEN_CHARS <= longest else []
        filler = "x" * int(min(max(shortest, 1), longest, _MAX_VALUES))
        return [*fresh, *([Reference(name, target)] if target else []), *constants, *([] if fresh else [filler])]


def _may_identify(name: str, value: Any) -> bool:
    said = set(map(singular, words(name)))
    if isinstance(value, str):
        return not said & {"color", "colour"}
    return type(value) in (int, float) and value != _UNUSED_ID and not said & (_QUANTITIES - _ORDINALS)


def _is_plain(value: Any, pattern: re.Pattern[str]) -> bool:
    if isinstance(value, str):
        return bool(pattern.fullmatch(value))
    return isinstance(value, bool) or _number(value, math.inf) != math.inf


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
