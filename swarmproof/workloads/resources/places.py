"""Learns where a read shows what a request has sent.

A value may also come back in an echo of the request or in a revision history, while the field has lost it. So a
field's place is chosen by its name and by where the object is, and only then compared. The value alone decides only if
the object has no member of that name. A text may be wrapped, as in `<p>text</p>`, only in a member that has the
field's name or was declared: any other may be a slug or a log.
"""

from collections.abc import Iterable, Sequence
from itertools import takewhile
from typing import Any

from swarmproof.core.json_members import leaves
from swarmproof.workloads.ledger.tokens import is_token
from swarmproof.workloads.resources.documents import MISSING, members, name_of, texts_in, unwrapped, value_at
from swarmproof.workloads.resources.fields import Field


class Places:
    """Of one object: `created` is the body of its create, `first` its first read, and `id_paths` has its id there."""

    def __init__(self, created: Any, first: Any, id_paths: Sequence[str] = ()) -> None:
        #: By field, the place that has shown its update.
        self.learned: dict[str, str] = {}
        #: The fields whose place has shown their text within a longer one, or in another case.
        self.wrapped: set[str] = set()
        self._created, self._first = created, first
        self._id = next((path.split(".")[:-1] for path in id_paths if value_at(first, path) is not MISSING), [])
        #: The prefixes under which reads have the object itself, such as "data.attributes.".
        self._homes = _outermost(_homes(created, first, id_paths)) or ["".join(f"{step}." for step in self._id)]

    def expected(self, field: Field, document: Any) -> str:
        """Return the place of the field, whatever value it has; "" if there is none, or several."""
        if known := field.read or self.learned.get(field.name):
            return known
        named = [path for path, _ in members(document) if field.may_be_at(path)]
        if near := [path for path in named if self._is_at_home(field, path)]:
            return self._best(field, near)
        return (
            self._showing(field, self._first, value_at(self._created, field.name))
            or self._best(field, [path for path in named if value_at(self._first, path) is not MISSING])
            or _only(path for path in named if path == field.name)
        )

    def value(self, field: Field, document: Any) -> Any:
        place = self.expected(field, document)
        return unwrapped(value_at(document, place)) if place else MISSING

    def learn(self, field: Field, document: Any, value: Any) -> bool:
        """Return whether the field has that value, as it is or wrapped. From then on, its place is fixed."""
        place = self.expected(field, document)
        if not place and not any(
            field.may_be_at(path) and self._is_at_home(field, path) for path, _ in members(document)
        ):
            place = self._showing(field, document, value)
        elif not field.read and is_token(value):  # a text may be shown in several forms, as in title.raw
            place = next((f"{place}.{inner}" for inner in places_of(value, value_at(document, place))), place)
        if not place:
            return False
        if value_at(document, place) != value:
            if not (place := self._wrapping(field, document, place, value)):
                return False
            self.wrapped.add(field.name)
        self.learned[field.name] = place
        return True

    def _wrapping(self, field: Field, document: Any, place: str, value: Any) -> str:
        """Return the place, or its only member, that has this text and no other; otherwise ""."""
        if field.name in self.learned:
            may_wrap = field.name in self.wrapped
        else:
            may_wrap = bool(field.read) or (field.may_be_at(place) and self._is_at_home(field, place))
        shown = value_at(document, place)
        if not (may_wrap and is_token(value) and texts_in(shown) == {value}):
            return ""
        return _only(wrappers_of(value, {place: shown})) if isinstance(shown, str) or not field.read else ""

    def _showing(self, field: Field, document: Any, value: Any) -> str:
        return _only(path for path in places_of(value, document) if self._is_at_home(field, path))

    def _is_at_home(self, field: Field, path: str) -> bool:
        """Return whether it lies directly in the object, or is nested as in a request."""
        parents = [f".{_parent(sent)}" for sent in (field.name, field.in_update)]
        inner = [_parent(path.removeprefix(home)) for home in self._homes if path.startswith(home)]
        return any(parent.endswith(f".{nesting}") for parent in parents for nesting in inner)

    def _best(self, field: Field, paths: Sequence[str]) -> str:
        ranks = {path: self._rank(field, path) for path in paths}
        return _only(path for path, rank in ranks.items() if rank == max(ranks.values()))

    def _rank(self, field: Field, path: str) -> tuple[int, int, bool, int]:
        beside_id = _shared(self._id, path.split("."))
        return beside_id, _shared_ending(field.name, path), f".{path}".endswith(f".{field.name}"), -path.count(".")


def places_of(value: Any, document: Any) -> list[str]:
    """Return the members that have this unique text. Any other value may be there by chance."""
    return [path for path, shown in members(document) if shown == value] if is_token(value) else []


def wrappers_of(value: Any, document: Any) -> list[str]:
    """Return the members that have this unique text, as it is or wrapped."""
    return [path for path, shown in members(document) if unwrapped(shown) == value] if is_token(value) else []


def _homes(created: Any, document: Any, id_paths: Sequence[str]) -> list[str]:
    named, renamed = [], []
    ids = [path for path, _ in members(document) if (path in id_paths if id_paths else name_of(path) == "id")]
    inside = min(map(_parent, ids), key=len, default="")  # the message of an envelope may quote a text
    for sent, value in leaves(created):
        exact = [path for path, shown in members(document) if isinstance(value, str) and value and shown == value]
        for path in {*exact, *(path for path in wrappers_of(value, document) if path.startswith(inside))}:
            member = path if _shared_ending(sent, path) else path.rpartition(".")[0]
            if shared := _shared_ending(sent, member):
                named.append("".join(f"{step}." for step in member.split(".")[:-shared]))
            elif is_token(value) and path in exact:
                renamed.append(_parent(path))
    return named + [home for home in renamed if not named or any(other.startswith(home) for other in named)]


def _outermost(homes: Sequence[str]) -> list[str]:
    return [home for home in set(homes) if not any(home != other and home.startswith(other) for other in homes)]


def _shared_ending(*paths: str) -> int:
    return _shared(*(map(name_of, reversed(path.split("."))) for path in paths))


def _shared(*paths: Iterable[str]) -> int:
    """Count the steps with which they all begin."""
    return len(list(takewhile(lambda steps: len(set(steps)) == 1, zip(*paths, strict=False))))


def _parent(path: str) -> str:
    """With its dot, unless it is the document."""
    return path[: path.rfind(".") + 1]


def _only(paths: Iterable[str]) -> str:
    found = list(paths)
    return found[0] if len(found) == 1 else ""
