"""Finds the objects that refer to an id in the path of a request, directly or through other objects.

Without `parent=`, only values are matched, so a quantity can pass for an id. The judge sees which links are real.
"""

from collections import OrderedDict, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any, Final

from swarmproof.core.json_members import leaves
from swarmproof.core.redaction import redact
from swarmproof.records.histories import resource_notes as notes
from swarmproof.workloads.ledger.request_paths import matches, shape_of
from swarmproof.workloads.ledger.tokens import is_token
from swarmproof.workloads.resources.declaration import Declaration
from swarmproof.workloads.resources.documents import trait_of
from swarmproof.workloads.resources.routes import key_of

#: A process remembers so many references, and as many texts and cursors.
_MAX_REFERENCES: Final = 400_000
#: Longer values are no ids. Without an `id`, any of the first few members that a server adds may be the id.
_MAX_ID_LENGTH: Final = 200
_MAX_IDS: Final = 4
#: Small numbers match everywhere, so chains are limited: in length, in number for each length and kind of request, and
#: in the objects that one request visits.
_MAX_DEPTH: Final = 4
_MAX_CHAINS: Final = 300
_MAX_VISITED: Final = 20_000

#: For each object on the way from a request: its collection, and its member with the reference. "/2" is in its path.
Chain = tuple[tuple[str, str], ...]


@dataclass(eq=False, slots=True)
class Item:
    """An object that the script has created or edited."""

    key: str
    collection: str
    ids: list[str]
    declared: Declaration | None = None
    ref: str = ""
    #: Items and references are numbered together, because nothing refers to an object before it exists.
    number: int = 0
    #: By member. There are several values after an edit without a clear outcome.
    values: dict[str, tuple[str, ...]] = field(default_factory=dict)


class Relations:
    """The references of one process in one test."""

    def __init__(self) -> None:
        self._size = 0
        self._items: dict[str, Item] = {}
        #: By value, also with the object's collection and id: the number, object and member of each reference.
        self._referrers: dict[str, list[tuple[int, Item, str]]] = {}
        #: How many of those were visited, so that a frequent request notes each object once.
        self._cursors: dict[tuple[str, str, Chain, str], int] = {}
        self._chains: dict[tuple[str, int], set[Chain]] = defaultdict(set)
        self._texts: OrderedDict[str, None] = OrderedDict()

    def item(self, key: str, declared: Declaration | None = None) -> Item:
        """Return the object at this path. An undeclared one is known by its collection and id alone."""
        *_, collection, last = f"/{key}".split("/")
        known = self._items.get(key) or (None if declared else self._items.get(f"{collection}/{last}"))
        return known or Item(key, shape_of(collection), [last], declared)

    def created(self, declared: Declaration, key: str, ref: str, scope: Iterable[str], body: Any) -> None:
        if previous := self._items.pop(key, None):
            previous.values.clear()
        item = self.item(key, declared)
        item.ref, item.number = ref, 0 if declared.routes.chosen else self._size
        self.update(item, body, scope=scope)

    def posted(self, path: str, body: Any, reply: Any, *, is_new: bool) -> None:
        """An object of no declared resource may lie between one that is deleted and one that is checked."""
        (*scope, collection), sent = key_of(path).split("/"), dict(leaves(body))
        shown = {name: _as_id(value) for name, value in leaves(reply)}
        added = [value for name, value in shown.items() if value and name not in sent and not value.isalpha()]
        ids = [shown["id"]] if shown.get("id") else list(dict.fromkeys(added))[:_MAX_IDS]
        item = Item("/".join([collection, *ids[:1]]), shape_of(collection), ids, number=self._size)
        key = f"{key_of(path)}/{shown.get('id')}"
        if is_new if key in self._items else len(self._items) < _MAX_REFERENCES:  # otherwise it may be the same again
            self._items[key] = item
        self.update(item, body, scope=scope[:1:-2])

    def update(self, item: Item, body: Any, *, scope: Iterable[str] = (), replaces: bool = False) -> None:
        """`scope` has the ids in its path. `replaces`: the members certainly have these values now."""
        if self._size >= _MAX_REFERENCES:
            return
        if len(self._items) < _MAX_REFERENCES:
            self._items[item.key] = item
        for member, given in (*((f"/{place}", value) for place, value in enumerate(scope)), *leaves(body)):
            known = item.values.pop(member, ()) if replaces else item.values.get(member, ())
            value = _as_id(given)
            # Most values from `text()` are mere contents. One that names another object has been sent before.
            is_content = self.add_text(value) and item.declared and item.declared.checks(member)
            if not value or is_content or not item.ids:
                continue
            if value not in known:
                self._size, self._items[item.key] = self._size + 1, item
                for name in (value, f"{value}/{item.collection}/{item.ids[0]}"):
                    self._referrers.setdefault(name, []).append((self._size, item, member))
            item.values[member] = (value,) if replaces else tuple({*known, value})

    def add_text(self, value: str) -> bool:
        """Return whether it is from `text()`, and was not sent before."""
        if value in self._texts or not is_token(value):
            return False
        self._texts[value] = None
        if len(self._texts) > _MAX_REFERENCES:
            self._texts.popitem(last=False)
        return True

    def mentions(self, method: str, path: str, phase: str = "") -> dict[Declaration, list[notes.Mention]]:
        """Return the objects that this kind of request has not yet concerned in this phase.

        The id is found as in POST /folders/1/action, or in a DELETE of /folders/1, its /notes or its /notes/2.
        """
        steps, request = key_of(path).split("/"), f"{method} {path}"
        found: dict[Declaration, list[notes.Mention]] = defaultdict(list)
        places = range(1, len(steps))
        for place in places[-3:] if method == "DELETE" else places[-2:-1]:
            value, *rest = steps[place:]
            if value not in self._referrers:
                continue
            cause = redact(f"{method} {shape_of('/'.join([*steps[:place], '0', *rest]))}")
            known = self._items.get("/".join(steps[: place + 1]))
            name = "/".join(steps[place:]) if len(rest) == 2 else value
            root = Item("", path, [name], number=known.number if known else 0)
            for chain, item, via in self._below(root, cause, phase):
                if (declared := item.declared) is None or matches(declared.harmless, request):
                    continue
                (collection, first), member = chain[0], chain[-1][1].partition("/")[0]
                kind = notes.DELETION if method == "DELETE" and rest[:1] in ([], [collection]) else notes.ACTION
                parent = (declared.parents or {}).get(first) if len(chain) == 1 and not rest else None
                how = notes.REQUEST if matches(declared.removed_by, request) else ""
                if parent and matches((f"DELETE {parent}",), request):
                    how = notes.EXACT
                link = notes.Link(kind, cause, how, member, chain="/".join(map(".".join, chain)))
                traits = [trait_of(name, values[-1]) for name, values in item.values.items()]
                # An id may be unique only within the others that the path has.
                traits += [name for name, values in item.values.items() if values[-1] in steps]
                found[declared].append(notes.Mention(link, item.key, trait_of("", value), tuple(traits), item.ref, via))
        return found

    def _below(self, root: Item, cause: str, phase: str) -> Iterator[tuple[Chain, Item, str]]:
        """Yield the objects that were not yet visited, each with the key of the object that it refers to."""
        if len(self._cursors) + len(self._chains) > _MAX_REFERENCES:
            self._cursors.clear()
            self._chains.clear()
        pending: list[tuple[Chain, Item]] = [((), root)]
        for chain, parent in pending:
            for name in filter(self._referrers.__contains__, parent.ids if len(pending) < _MAX_VISITED else ()):
                referrers, cursor = self._referrers[name], (phase, cause, chain, name)
                fresh, self._cursors[cursor] = referrers[self._cursors.get(cursor, 0) :], len(referrers)
                for number, item, member in fresh:
                    if number <= parent.number or not _may_refer(item, member, name.partition("/")[0], parent):
                        continue
                    longer = _extended(chain, (item.collection, member))
                    chains = self._chains[cause, len(longer)]
                    if longer and (longer in chains or len(chains) < _MAX_CHAINS):
                        chains.add(longer)
                        pending.append((longer, item))
                        yield longer, item, parent.key


def _as_id(value: Any) -> str:
    """Return the id that a value may be, or that its URL may end with; otherwise ""."""
    is_short = type(value) is int or (type(value) is str and len(value) <= _MAX_ID_LENGTH)
    return str(value).rstrip("/").rpartition("/")[2] if is_short else ""


def _may_refer(item: Item, member: str, value: str, parent: Item) -> bool:
    """Once `parent=` is given, a member refers only to the collection that it declares."""
    if item is parent or value not in item.values.get(member, ()):
        return False
    if item.declared is None or (parents := item.declared.parents) is None or member.startswith("/"):
        return True
    return member in parents and shape_of(parents[member].split("/")[-2]) in shape_of(parent.collection).split("/")


def _extended(chain: Chain, step: tuple[str, str]) -> Chain:
    """Return () for a chain that is too long or returns to a collection. It may descend one tree, by one member."""
    if chain[-2:] == (step, step):
        return chain
    collections = [collection for collection, _ in chain]
    closed = collections if len(set(collections)) < len(collections) else collections[:-1]
    return () if len(chain) == _MAX_DEPTH or step[0] in closed else (*chain, step)
