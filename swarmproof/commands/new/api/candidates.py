"""Finds what may be resources: the path of one object, and the operation that creates such objects."""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from typing import Final

from swarmproof.commands.new.api.description import Description, Node, Unusable
from swarmproof.commands.new.api.refusals import singular, why_operation_is_refused, why_path_is_refused, words

#: Each takes about 20 requests, and the locustfile must stay readable.
MAX_TRIED: Final = 100
_MAX_PATH_CHARS: Final = 300
_MAX_PLACEHOLDERS: Final = 6
#: The creates of one type that are compared with an item's path.
_MAX_CREATES_OF_TYPE: Final = 50

PLACEHOLDER: Final = re.compile(r"\{([^{}/]+)\}")
#: Only such paths reach a request or the locustfile: no query, no `..`, no `%`, no quotes, no control characters.
_PLAIN_PATH: Final = re.compile(r"(/(?!\.+(/|$))([A-Za-z0-9_.~:@$,=+-]|\{[^{}/]+\})+)+/?")


@dataclass(eq=False)
class Candidate:
    """`item` and `create` have placeholders that are identifiers, and equal where they mean the same parent."""

    item: str
    method: str
    create: str
    #: The same two paths as the description spells them.
    described_item: str
    described_create: str
    update: str | None
    can_delete: bool
    #: The resource whose object fills the placeholders of `scope`.
    parent: "Candidate | None" = field(default=None, repr=False)
    #: Why no request is sent for it.
    skipped: str = ""

    @property
    def names(self) -> list[str]:
        return PLACEHOLDER.findall(self.item)

    @property
    def assigned(self) -> list[str]:
        """The placeholders that the response to a create fills. With none, the client chooses the last one."""
        return [name for name in self.names if f"{{{name}}}" not in self.create]

    @property
    def scope(self) -> list[str]:
        found = PLACEHOLDER.findall(self.create)
        return found if self.assigned else found[:-1]

    @property
    def collection(self) -> str:
        """The last fixed part of its path, such as `notes`."""
        return next((part for part in reversed(_shape(self.item).split("/")) if words(part)), "objects")


def noun(name: str) -> str:
    """Return what a collection and a field that refers to it have in common: `flow_runs` and `flowRunId`."""
    return singular("".join(word for word in words(name) if word not in ("id", "ids", "uuid", "uid", "pk")))


def find_candidates(description: Description, skip: Sequence[str] = ()) -> list[Candidate]:
    """Return them with parents before their children. `skip` has shell patterns for paths that the user excludes."""
    items: dict[str, Node] = {}
    unreadable = []
    for path, given in description.paths.items():
        if len(path) <= _MAX_PATH_CHARS and path.count("{") <= _MAX_PLACEHOLDERS and _PLAIN_PATH.fullmatch(path):
            try:
                items[path] = description.resolve(given)
            except Unusable as error:
                unreadable.append(Candidate(_named(path), "POST", "", path, "", None, False, skipped=str(error)))
    found = sorted(_pairs(description, items), key=_order)
    by_shape = {_shape(one.item): one for one in reversed(found)}
    tried = 0
    for one in found:
        if one.scope:
            one.parent = by_shape.get("{}".join(_shape(one.create).split("{}")[: len(one.scope)]) + "{}")
        if tried >= MAX_TRIED:
            one.skipped = f"only {MAX_TRIED} resources are tried; leave out others with --skip"
        else:
            one.skipped = _why_skipped(one, items, skip) or _why_body_is_unusable(description, one)
        tried += not one.skipped
    return [*found, *unreadable]


def _order(one: Candidate) -> tuple[int, bool]:
    """Of two paths to the same objects, the first that is proved is used: preferably one that can update them."""
    return len(one.scope), one.update is None


def _pairs(description: Description, items: dict[str, Node]) -> Iterator[Candidate]:
    posts = {_shape(path): path for path, item in items.items() if "post" in item}
    by_type: dict[str, list[str]] = defaultdict(list)
    for shape, path in posts.items():
        if not shape.endswith("}") and (name := description.result_name(items[path]["post"], ("201",))):
            by_type[name].append(path)
    for path, item in items.items():
        shape = _shape(path)
        if "get" not in item or not shape.endswith("/{}"):
            continue
        method, create = "POST", posts.get(shape[:-3])
        if not create and "delete" in item:
            if "post" in item and ("put" in item or "patch" in item):
                create = path
            else:
                same_type = by_type.get(description.result_name(item["get"], ("200",)), [])
                create = _likeliest_create(path, same_type[:_MAX_CREATES_OF_TYPE])
        if not create and "put" in item:
            method, create = "PUT", path
        if create:
            update = next((one.upper() for one in ("patch", "put") if one in item), None)
            named = _named(path)
            yield Candidate(named, method, _named_like(create, named), path, create, update, "delete" in item)


def _likeliest_create(item: str, creates: Sequence[str]) -> str | None:
    """Choose among the operations that return the item's type: `POST /user/repos` for `/repos/{owner}/{repo}`."""
    nouns = {noun(part) for part in _shape(item).split("/")} - {""}
    related = [path for path in creates if nouns & set(map(noun, _shape(path).split("/")))]
    return min(related, key=lambda path: (bool(why_path_is_refused(path)), path.count("{"), len(path)), default=None)


def _shape(path: str) -> str:
    return PLACEHOLDER.sub("{}", path).rstrip("/").removesuffix(".json")


def _named(path: str, taken: Sequence[str] = ()) -> str:
    used = list(taken)

    def rename(match: re.Match[str]) -> str:
        name = re.sub(r"^(?![A-Za-z])", "p", re.sub(r"[^A-Za-z0-9_]", "_", match[1]))
        while name in used:
            name += "_"
        used.append(name)
        return f"{{{name}}}"

    return PLACEHOLDER.sub(rename, path)


def _named_like(create: str, item: str) -> str:
    """As far as the two paths agree, their placeholders mean the same, whatever the description calls them."""
    parts, item_parts = _named(create, PLACEHOLDER.findall(item)).split("/"), item.split("/")
    for index, (part, item_part) in enumerate(zip(parts, item_parts, strict=False)):
        if PLACEHOLDER.sub("{}", part) != PLACEHOLDER.sub("{}", item_part):
            break
        parts[index] = item_part
    return "/".join(parts)


def _why_skipped(one: Candidate, items: dict[str, Node], skip: Sequence[str]) -> str:
    paths = (one.described_item, one.described_create)
    if any(fnmatchcase(path, f"*{pattern}*") for path in paths for pattern in skip):
        return "--skip excludes it"
    if reason := why_path_is_refused(_shape(one.item)) or why_path_is_refused(_shape(one.create)):
        return reason
    if one.scope and (one.parent is None or len(one.parent.names) != len(one.scope)):
        return "the description has no way to create its parent"
    if one.parent and one.parent.skipped:
        return f"its parent {one.parent.item} is skipped"
    if not one.can_delete and one.parent is None:
        return "it has no DELETE, so its objects could not be removed"
    item = items[one.described_item]
    if one.update and why_operation_is_refused(item[one.update.lower()]):
        one.update = None
    operations = (items[one.described_create][one.method.lower()], item.get("delete"), item["get"])
    return next(filter(None, map(why_operation_is_refused, operations)), "")


def _why_body_is_unusable(description: Description, one: Candidate) -> str:
    try:
        body = description.body(one.described_create, one.method.lower())
        if body is None or description.schema(body)["type"] not in ("object", ""):
            return "its create takes no JSON object"
    except Unusable as error:
        return str(error)
    return ""
