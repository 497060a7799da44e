"""How the members of a request are written in each media type, and read from it again."""

import json
import re
from collections.abc import Callable
from typing import Any, Final
from urllib.parse import parse_qsl, urlencode

from swarmproof.core.json_members import leaves
from swarmproof.workloads.resources.documents import with_value

JSON: Final = "application/json"
MERGE_PATCH: Final = "application/merge-patch+json"
JSON_PATCH: Final = "application/json-patch+json"
FORM: Final = "application/x-www-form-urlencoded"

_SUPPORTED: Final = re.compile(rf"(?:(?:application|text)/(?:[\w.+-]+[+-])?json|{FORM})(?: ?;[ -~]*)?", re.I | re.A)


def is_supported(media_type: object) -> bool:
    return isinstance(media_type, str) and bool(_SUPPORTED.fullmatch(media_type))


def essence(media_type: str) -> str:
    """Return the type without its parameters."""
    return media_type.partition(";")[0].strip().lower()


def as_text(value: Any) -> str:
    """Return a value as a query, a form or a header spells it."""
    return value if isinstance(value, str) else json.dumps(value)


def to_form(members: Any) -> str:
    """A list repeats its name, and the members of an object are named `outer[inner]`."""
    return urlencode([pair for name, value in members.items() for pair in _form_pairs(name, value)])


def _form_pairs(name: str, value: Any) -> list[tuple[str, str]]:
    if isinstance(value, dict):
        return [pair for inner, part in value.items() for pair in _form_pairs(f"{name}[{inner}]", part)]
    return [(name, as_text(part)) for part in (value if isinstance(value, list) else [value]) if part is not None]


def from_form(text: str) -> dict[str, Any]:
    values: dict[str, list[str]] = {}
    for name, value in parse_qsl(text, keep_blank_values=True):
        values.setdefault(name.replace("[", ".").replace("]", ""), []).append(value)
    members: dict[str, Any] = {}
    for path, given in values.items():
        members = with_value(members, path, given[0] if len(given) == 1 else given)
    return members


def to_json_patch(members: Any, exists: Callable[[str], bool]) -> list[dict[str, Any]]:
    """RFC 6902 lets `add` replace a member too, but some servers know only `replace`, which needs one."""
    return [
        {
            "op": "replace" if exists(path) else "add",
            "path": "/" + path.replace("~", "~0").replace("/", "~1").replace(".", "/"),
            "value": value,
        }
        for path, value in leaves(members)
    ]


def from_json_patch(patch: Any) -> dict[str, Any] | None:
    """Return the members that it sets; None if it does anything else, such as changing a part of a list."""
    if not isinstance(patch, list):
        return None
    members: dict[str, Any] = {}
    for step in patch:
        match step:
            case {"op": "test"}:
                pass
            case {"op": "add" | "replace", "path": str(path), "value": value} if re.fullmatch(
                r"(/[^\d/.-][^/.]*)+", path
            ):
                members = with_value(members, path[1:].replace("/", ".").replace("~1", "/").replace("~0", "~"), value)
            case _:
                return None
    return members
