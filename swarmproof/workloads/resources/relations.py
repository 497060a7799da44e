"""Which objects belong to which, as far as the script's requests show it. A deletion may remove all that lie below.

Excusing every loss after any DELETE would rarely leave a verdict.
"""

import re
from collections.abc import Iterable, Iterator
from typing import Any, Final, NamedTuple

from swarmproof.records.recorder import recorder
from swarmproof.workloads.resources.documents import leaves
from swarmproof.workloads.resources.routes import key_of

#: The actions on an object that are expected to remove what it contains.
_EMPTYING: Final = frozenset({"archive", "clear", "delete", "destroy", "empty", "purge", "remove", "trash"})
#: A process remembers so many references.
_MAX_REFERENCES: Final = 400_000
#: And so many characters of the names of collections.
_MAX_COLLECTIONS: Final = 10_000
_COLLECTION: Final = re.compile(r"/[a-z_-]+(?=/|$)")


class Item(NamedTuple):
    """An object that the script has created. Only one of a declared resource has the last two members."""

    collection: str
    id: str
    resource: str = ""
    key: str = ""


def item_at(path: str, resource: str = "") -> Item:
    *_, collection, last = f"/{key_of(path)}".split("/")
    return Item(collection.lower(), last, resource, key_of(path) if resource else "")


def parents_in(path: str) -> Iterator[tuple[str, str]]:
    """Yield the nouns and ids in the path of a collection, such as /orgs/1/projects."""
    steps = key_of(path).split("/")
    for place in range(len(steps) - 2, 1, -2):
        yield _noun(steps[place - 1]), steps[place]


def references_in(body: Any) -> Iterator[tuple[str, str]]:
    """Yield the noun and the value of each member that may be an id, such as `folder_id`."""
    for name, value in leaves(body):
        if type(value) in (int, str):
            yield _noun(re.sub(r"[_.]?(?:id|uuid)$", "", name.lower()).rpartition(".")[2]), str(value)


def _noun(word: str) -> str:
    """Return what its singular and its plural have in common."""
    return re.sub(r"(?<=..)(?:ies|es|[esy])$", "", word.lower())


def _is_named(noun: str, collection: str) -> bool:
    return noun in collection.lower() or "parent" in noun


class Relations:
    """The references of one process in one test."""

    def __init__(self) -> None:
        self._reset()

    def _reset(self) -> None:
        self._events, self._size = recorder.events, 0
        #: By id and noun, the objects that have referred to it, by their own collection and id.
        self._referrers: dict[str, dict[str, dict[tuple[str, str], list[Item]]]] = {}
        #: By object and noun, the id that an acknowledged edit has set.
        self._moved: dict[tuple[Item, str], str] = {}
        #: The words in the paths of writing requests, each after a slash.
        self._collections = ""

    def note_collections(self, path: str) -> None:
        if self._events is not recorder.events:
            self._reset()
        for word in _COLLECTION.findall(path.lower()):
            if word not in self._collections and len(self._collections) < _MAX_COLLECTIONS:
                self._collections += word

    def has_collection(self, noun: str) -> bool:
        """Return whether the script has written to a collection that a member with this noun may refer to."""
        return _is_named(noun, self._collections)

    def note(self, item: Item, references: Iterable[tuple[str, str]], *, replaces: bool = False) -> None:
        """`replaces`: the object certainly has these references instead of earlier ones."""
        if self._events is not recorder.events:
            self._reset()
        for noun, value in references:
            self._moved.pop((item, noun), None)
            if noun and self._size < _MAX_REFERENCES:
                namesakes = self._referrers.setdefault(value, {}).setdefault(noun, {}).setdefault(item[:2], [])
                if item not in namesakes[-1:]:
                    self._size += 1
                    namesakes.append(item)
                if replaces:
                    self._moved[item, noun] = value

    def removed_by(self, method: str, path: str) -> set[Item]:
        """Return the objects that a request is expected to remove, except the one whose own path it has."""
        if self._events is not recorder.events:
            return set()
        *_, outer, before, previous, last = f"///{key_of(path)}".split("/")
        word = previous.lower()
        found: list[Item] = []
        if last.lower() in _EMPTYING:  # /projects/1/purge
            found += self._below(before, previous)
        if method == "DELETE":
            # A repository in /repos/OWNER/1 and a folder in /folders/2/children/1, but none in /folders/2/notes/1.
            found += self._below(f"{outer if word == 'children' else before}/{word}", last)
            # /orgs/1/projects and /orgs/1/projects/2
            found += (one for one in self._below(before, previous) if one.collection == last.lower())
            found += self._below(outer, before, only=(word, last))
        removed: set[Item] = set()
        while found:
            if (item := found.pop()) not in removed:
                removed.add(item)
                found += self._below(item.collection, item.id)
        return removed

    def _below(self, collection: str, id: str, only: tuple[str, str] | None = None) -> list[Item]:
        return [
            item
            for noun, referrers in self._referrers.get(id, {}).items()
            if _is_named(noun, collection)
            for items in ([referrers.get(only, [])] if only else referrers.values())
            for item in items
            if self._moved.get((item, noun), id) == id
        ]


RELATIONS: Final = Relations()
