"""Guesses where the id of a new object is, and which of its ids an update or a DELETE takes.

A guess for the read is harmless, and the read confirms it. A guess for a write cannot be tried without effect, so it is
limited to values that cannot name another object.
"""

import re
from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import islice, product
from typing import Any, Final, NamedTuple

from swarmproof.commands.new.api.candidates import Candidate
from swarmproof.commands.new.api.description import Description, Unusable
from swarmproof.commands.new.api.inventory import OwnObject
from swarmproof.commands.new.api.operations import Declared
from swarmproof.commands.new.api.recipe import Recipe
from swarmproof.commands.new.api.refusals import is_name, noun, words
from swarmproof.core.json_members import leaves
from swarmproof.workloads.ledger.request_paths import PLACEHOLDER
from swarmproof.workloads.ledger.tokens import is_token, token
from swarmproof.workloads.resources.api import Exchange
from swarmproof.workloads.resources.documents import members, value_at
from swarmproof.workloads.resources.endpoint import Endpoint
from swarmproof.workloads.resources.ids import IdSource, Origin
from swarmproof.workloads.resources.templates import parts_of

#: From each origin. A guess costs one request.
_MAX_GUESSES: Final = 4
#: The envelopes around an id, as in `data.note.id`.
_MAX_DEPTH: Final = 2
_ID_NAMES: Final = ("id", "number", "iid", "uid", "uuid", "pk", "name", "key", "slug", "login", "username", "index")
_ID_VALUE: Final = re.compile(r"[A-Za-z0-9_-][A-Za-z0-9_.:~=-]{0,199}")
#: Such as a UUID. Unlike a number or a word, it is not also another kind of id of another object.
_RANDOM: Final = re.compile(r"(?=.*[A-Za-z])(?=.*\d).{16,}")


class Made(NamedTuple):
    """One of our objects: the values of its placeholders, its create, and its first read."""

    values: dict[str, Any]
    create: Exchange
    read: Exchange
    own: OwnObject


def id_guesses(candidate: Candidate, create: Exchange, listed_row: Callable[[], Any]) -> Iterator[dict[str, str]]:
    """Yield values for `id=`, the likeliest first. The list costs a request for each create, so it comes last."""
    yield from _guesses(candidate, Origin.REPLY, _id_members(candidate, create.document, create.sent))
    if create.location:
        yield dict.fromkeys(candidate.assigned, str(IdSource(Origin.HEADER, "Location")))
    sent = _id_members(candidate, create.sent, create.sent)
    yield from _guesses(candidate, Origin.SENT, {path: value for path, value in sent.items() if _is_unique(value)})
    yield from _guesses(candidate, Origin.LIST, _id_members(candidate, listed_row(), create.sent))


def row_guesses(candidate: Candidate, row: Any) -> Iterator[dict[str, str]]:
    """Yield the members of a list's row that may fill the placeholders of its object's path, the likeliest first."""
    for sources in _guesses(candidate, Origin.LIST, _id_members(candidate, row, row)):
        yield {name: IdSource.parse(source).name for name, source in sources.items()}


def described_ids(description: Description, candidate: Candidate) -> dict[str, str]:
    """Return the likeliest value for `id=` as long as no create has succeeded."""

    def example(given: Any, depth: int) -> Any:
        inner = description.schema(given)["properties"] if depth else {}
        return {name: example(member, depth - 1) for name, member in inner.items()} or token()

    try:
        found = _id_members(candidate, example(candidate.creates[0].result, _MAX_DEPTH), None)
    except Unusable:
        found = {}
    return next(_guesses(candidate, Origin.REPLY, found), dict.fromkeys(candidate.assigned, "id"))


def _id_members(candidate: Candidate, document: Any, sent: Any) -> dict[str, Any]:
    """Return the members that may be ids: by their name, or because they repeat a text of the create."""
    texts = {part for part in parts_of(sent) if isinstance(part, str)}
    endings = {*_ID_NAMES, "sid", "gid", "guid", *(word for name in candidate.assigned for word in words(name)[-1:])}
    return {
        path: value
        for path, value in members(document)
        if type(value) in (int, str)
        and _ID_VALUE.fullmatch(str(value))
        and path.count(".") <= _MAX_DEPTH
        and all(is_name(step) or step == "0" for step in path.split("."))
        and (value in texts or endings.intersection(words(path)[-1:]))
    }


def _guesses(candidate: Candidate, origin: Origin, found: dict[str, Any]) -> Iterator[dict[str, str]]:
    """Yield each set of values once."""

    def ranked(name: str) -> list[str]:
        wanted, is_last = words(name), name == candidate.names[-1]

        def rank(path: str) -> tuple[bool, bool, int, bool, int]:
            outer, _, last = path.rpartition(".")
            # `owner.id` is rarely what stands for {owner}; its name is.
            is_number_for_name = "id" not in wanted and not is_last and isinstance(found[path], int)
            order = _ID_NAMES.index(last) if last in _ID_NAMES else len(_ID_NAMES)
            is_elsewhere = not is_last and words(outer) != wanted
            return is_elsewhere, is_number_for_name, path.count("."), not _is_named(path, name), order

        by_value = {found[path]: path for path in sorted(found, key=rank, reverse=True)}
        return [str(IdSource(origin, path)) for path in sorted(by_value.values(), key=rank)[:_MAX_GUESSES]]

    for sources in islice(product(*map(ranked, candidate.assigned)), _MAX_GUESSES):
        yield dict(zip(candidate.assigned, sources, strict=True))


def has_twin(recipe: Recipe, document: Any) -> bool:
    """Return whether the id is a number that another member has too, so that either may be the right one."""
    found, paths = _id_members(recipe.candidate, document, None), recipe.routes.id_paths
    numbers = [found[path] for path in paths if str(found.get(path)).isdecimal()]
    depth = max((path.count(".") for path in paths), default=0)
    return any(value in numbers and path not in paths and path.count(".") <= depth for path, value in found.items())


def edit_paths(recipe: Recipe, declared: Declared, made: Made) -> list[tuple[Recipe, Endpoint]]:
    """Return the endpoint with each id that it may take, and the recipe with that id. The likeliest is first."""
    candidate, own = recipe.candidate, recipe.candidate.names[-1]
    wanted, read_by = (PLACEHOLDER.findall(given.described_path)[-1] for given in (declared, candidate.read))
    others = {} if recipe.routes.needs_list else _other_ids(recipe, made, wanted)

    def by(source: IdSource) -> tuple[Recipe, Endpoint]:
        name = "_".join(words(source.name.rpartition(".")[2]))
        while name in (*candidate.names, *candidate.scope) or recipe.ids.get(name, str(source)) != str(source):
            name = f"other_{name}"
        path = declared.endpoint.path.replace(f"{{{own}}}", f"{{{name}}}")
        return replace(recipe, ids={**recipe.ids, name: str(source)}), declared.endpoint.at(path)

    # The description names another id than for the read, whose value might be another object's here.
    if named := [source for source in others if _is_named(source.name, wanted) and not _is_named(source.name, read_by)]:
        return [by(named[0])]
    unique = {value: source for source, value in reversed(others.items()) if _is_unique(value)}
    unique.pop(made.values[own], None)
    return [(recipe, declared.endpoint), *map(by, list(reversed(unique.values()))[:_MAX_GUESSES])]


def _other_ids(recipe: Recipe, made: Made, wanted: str) -> dict[IdSource, Any]:
    """Return the ids of the object itself that its read shows, and none that refers to another object."""
    candidate, create = recipe.candidate, made.create
    own, inherited = made.values[candidate.names[-1]], [made.values[name] for name in candidate.scope]
    shown = _id_members(candidate, create.document, create.sent)
    home = min(
        (path.rpartition(".")[0] for path, value in shown.items() if str(value) == str(own)), key=len, default=""
    )
    found = {}
    for path, value in shown.items():
        outer, _, last = path.rpartition(".")
        is_own = "".join(words(last)) in _ID_NAMES or noun(last) == noun(candidate.collection)
        if outer == home and (is_own or _is_named(last, wanted)):
            found[IdSource(Origin.REPLY, path)] = value
    fresh = (path for path, part in leaves(recipe.body) if callable(part) and is_token(value_at(create.sent, path)))
    found |= {IdSource(Origin.SENT, path): value_at(create.sent, path) for path in fresh}
    return {
        source: value
        for source, value in found.items()
        if str(source) != recipe.ids.get(candidate.names[-1])
        and value not in inherited
        and value in parts_of(made.read.document)
    }


def _is_named(path: str, placeholder: str) -> bool:
    return words(path.rpartition(".")[2]) in (words(placeholder), words(placeholder)[-1:])


def _is_unique(value: Any) -> bool:
    return is_token(value) or bool(_RANDOM.fullmatch(str(value)))
