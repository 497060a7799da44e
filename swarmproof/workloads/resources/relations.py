"""Notes the objects that refer to an id in the path of a request, directly or through other objects.

Only values are matched, so a quantity can pass for an id. The judge sees which links are real (`side_effects.py`).
"""

import functools
import itertools
from collections import OrderedDict, defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from swarmproof.core.redaction import redact
from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.histories.operations import FAIL, INFO, OK
from swarmproof.records.recorder import recorder
from swarmproof.workloads.resources import default_removals
from swarmproof.workloads.resources.clients import Call
from swarmproof.workloads.resources.declaration import Declaration
from swarmproof.workloads.resources.documents import is_token, leaves, trait_of
from swarmproof.workloads.resources.routes import key_of, matches, shape_of

WRITING: Final = ("POST", "PUT", "PATCH", "DELETE")
#: After these, a request is not expected to have removed anything. A 404 may answer a proxy's second attempt.
_REFUSALS: Final = frozenset({400, 401, 403, 405, 409, 412, 422, 423, 429})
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
    """An object that the script has created or edited. Its key is its path, or the end of it if it is undeclared."""

    collection: str
    ids: list[str]
    declared: Declaration | None = None
    key: str = ""
    ref: str = ""
    #: Items and references are numbered together, because nothing refers to an object before it exists.
    number: int = 0
    #: By member. There are several values after an edit without a clear outcome.
    values: dict[str, tuple[str, ...]] = field(default_factory=dict)


class _Root(NamedTuple):
    """An id in a path. `below` is what a DELETE names after it: nothing, a collection, or a collection and an id."""

    request: str
    parent: Item
    below: list[str] | None


def outcome_of(response: Any) -> str:
    status = response.status_code or 0
    return FAIL if status in _REFUSALS else OK if 200 <= status < 400 else INFO


class Relations:
    """The references of one process in one test. It watches the requests for all resources."""

    def __init__(self) -> None:
        self._reset()

    def _reset(self) -> None:
        self._events, self._size = recorder.events, 0
        self._items: dict[str, Item] = {}
        #: By path, the number of the object that has it.
        self._births: dict[str, int] = {}
        #: By value, the references to it: their number, object and member.
        self._referrers: dict[str, list[tuple[int, Item, str]]] = {}
        #: The same, also by the collection and the id of the object.
        self._named: dict[tuple[str, ...], list[tuple[int, Item, str]]] = {}
        #: How many of those were visited, so that a frequent request notes each object once.
        self._cursors: dict[tuple[str, str, Chain, str], int] = {}
        self._chains: dict[tuple[str, int], set[Chain]] = defaultdict(set)
        self._texts: OrderedDict[str, None] = OrderedDict()

    def created(self, declared: Declaration, key: str, ref: str, scope: Iterable[str], body: Any) -> None:
        if previous := self._items.pop(key, None):
            previous.values.clear()
        item = self._item(declared, key)
        item.ref, item.number = ref, self._size
        self._note_birth(key, is_new=not declared.routes.chosen)
        self._add(item, [*_in_path(scope), *leaves(body)])

    def _note_birth(self, path: str, *, is_new: bool) -> None:
        """Unless it is certainly new, the create may have returned an object that was there."""
        if is_new if path in self._births else len(self._births) < _MAX_REFERENCES:
            self._births[path] = self._size

    def edited(self, declared: Declaration, key: str, body: Any, *, is_certain: bool) -> None:
        self._add(self._item(declared, key), leaves(body), replaces=is_certain)

    def _item(self, declared: Declaration, key: str) -> Item:
        *_, collection, last = key.split("/")
        return self._items.get(key) or Item(shape_of(collection), [last], declared, key)

    def _add(self, item: Item, members: Iterable[tuple[str, Any]], *, replaces: bool = False) -> None:
        for member, given in members if self._size < _MAX_REFERENCES else ():
            known = item.values.pop(member, ()) if replaces else item.values.get(member, ())
            value = _as_id(given)
            # Most values from `text()` are mere contents. One that names another object has been sent before.
            if not value or (self._is_new_text(value) and item.declared and member in item.declared.fields):
                continue
            if value not in known:
                self._size += 1
                reference = self._size, item, member
                self._referrers.setdefault(value, []).append(reference)
                self._named.setdefault((value, item.collection, item.ids[0]), []).append(reference)
                self._items[item.key] = item
            item.values[member] = (value,) if replaces else tuple({*known, value})

    def _is_new_text(self, value: str) -> bool:
        if value in self._texts or not is_token(value):
            return False
        self._texts[value] = None
        if len(self._texts) > _MAX_REFERENCES:
            self._texts.popitem(last=False)
        return True

    def owns(self, call: Call) -> bool:
        return False

    def on_socket(self, method: str, path: str) -> None:
        if self._events is recorder.events:
            self._note(method, path, "", set())

    def around(self, call: Call, send: Callable[[], Any], *, is_owned: bool) -> Any:
        """Must be the outermost watcher. Objects that arrive during the request get a note without an outcome."""
        if self._events is not recorder.events:
            self._reset()
        if call.method == "PUT":
            self._is_new_text(_as_id(call.path))
        if (log := self._events) is None or call.method not in WRITING or (is_owned and call.method != "DELETE"):
            return send()
        noted: set[tuple[Chain, Item]] = set()
        deleted = self._items.get("/".join(key_of(call.path).split("/")[-2:])) if call.method == "DELETE" else None
        numbers, status = self._note(call.method, call.path, "", noted), INFO
        try:
            status = outcome_of(response := send())
        finally:
            if log is recorder.events:
                for number in numbers:
                    log.complete(number, status)
                if status != FAIL:
                    self._note(call.method, call.path, status, noted)
        if call.method == "POST" and status == OK:
            self._add_undeclared(call, response)
        elif status == OK and deleted:  # the next object with its id has other references
            deleted.values.clear()
        return response

    def _add_undeclared(self, call: Call, response: Any) -> None:
        """An object of no declared resource may lie between one that is deleted and one that is checked."""
        (*scope, collection), sent = key_of(call.path).split("/"), dict(leaves(call.body()))
        shown = {name: _as_id(value) for name, value in leaves(call.document(response))}
        added = [value for name, value in shown.items() if value and name not in sent and not value.isalpha()]
        if ids := [shown["id"]] if shown.get("id") else list(dict.fromkeys(added))[:_MAX_IDS]:
            item = Item(shape_of(collection), ids, key=f"{collection}/{ids[0]}", number=self._size)
            self._note_birth(f"{key_of(call.path)}/{shown.get('id')}", is_new=response.status_code == 201)
            self._add(item, [*_in_path(scope[:1:-2]), *sent.items()])
        for value in sent.values():
            self._is_new_text(_as_id(value))

    def _note(self, method: str, path: str, phase: str, noted: set[tuple[Chain, Item]]) -> list[int]:
        """Begin a note for each chain from the request to further objects of a resource. Returns their numbers."""
        numbers, steps = [], path.split("/")
        for root in self._roots(method, path):
            groups: dict[tuple[Declaration, Chain], list[list[Any]]] = defaultdict(list)
            for chain, item, via in self._below(root, phase):
                if item.declared and (chain, item) not in noted:
                    noted.add((chain, item))
                    traits = [trait_of(member, values[-1]) for member, values in item.values.items()]
                    # An id may be unique only within the others that the path has.
                    traits += [member for member, values in item.values.items() if values[-1] in steps]
                    groups[item.declared, chain].append([item.key, item.ref, via, traits])
            for (declared, chain), objects in groups.items():
                if self._events and not matches(declared.harmless, f"{method} {path}"):
                    link = {"request": redact(root.request), "chain": chain, "group": trait_of("", root.parent.ids)}
                    link |= {"basis": _basis(declared, root, chain, f"{method} {path}")}
                    numbers.append(
                        notes.begin_note(self._events, declared.ledger.name, notes.LINK, **link, objects=objects)
                    )
        return numbers

    def _roots(self, method: str, path: str) -> Iterator[_Root]:
        """As in DELETE /folders/1, DELETE /folders/1/notes, DELETE /folders/1/notes/2, and POST /folders/1/action."""
        steps = key_of(path).split("/")
        for distance in (1, 2, 3) if method == "DELETE" else (2,):
            if (place := len(steps) - distance) > 0 and steps[place] in self._referrers:
                shape = shape_of("/".join([*steps[:place], "0", *steps[place + 1 :]]))
                parent = Item(path, [steps[place]], number=self._births.get("/".join(steps[: place + 1]), 0))
                yield _Root(f"{method} {shape}", parent, steps[place + 1 :] if method == "DELETE" else None)

    def _below(self, root: _Root, phase: str) -> Iterator[tuple[Chain, Item, str]]:
        """Yield the objects that were not yet visited, each with the key of the object that it refers to."""
        if len(self._cursors) + len(self._chains) > _MAX_REFERENCES:
            self._cursors.clear()
            self._chains.clear()
        is_single = len(root.below or ()) == 2
        pending: list[tuple[Chain, Item]] = [((), root.parent)]
        for chain, parent in pending:
            if len(pending) > _MAX_VISITED:
                return
            for value in filter(self._referrers.__contains__, parent.ids):
                referrers, cursor = self._referrers[value], (phase, root.request, chain, value)
                if is_single and not chain:
                    fresh = self._named.get((value, *(root.below or ())), [])
                else:
                    fresh, self._cursors[cursor] = referrers[self._cursors.get(cursor, 0) :], len(referrers)
                for number, item, member in fresh:
                    if number <= parent.number or item is parent or not _may_refer(item, member, value, parent):
                        continue
                    longer = _extended(chain, (item.collection, member))
                    chains = self._chains[root.request, len(longer)]
                    if longer and (longer in chains or len(chains) < _MAX_CHAINS):
                        chains.add(longer)
                        pending.append((longer, item))
                        yield longer, item, parent.key if parent.declared else ""


def _as_id(value: Any) -> str:
    """Return the id that a value may be, or that its URL may end with; otherwise ""."""
    is_short = type(value) is int or (type(value) is str and len(value) <= _MAX_ID_LENGTH)
    return str(value).rstrip("/").rpartition("/")[2] if is_short else ""


def _in_path(values: Iterable[str]) -> Iterator[tuple[str, str]]:
    return zip(map("/{}".format, itertools.count()), values, strict=False)


def _may_refer(item: Item, member: str, value: str, parent: Item) -> bool:
    """Once `parent=` is given, a member refers only to the collection that it declares."""
    if value not in item.values.get(member, ()):
        return False
    if item.declared is None or (parents := item.declared.parents) is None or member.startswith("/"):
        return True
    return member in parents and shape_of(parents[member].split("/")[-2]) in shape_of(parent.collection).split("/")


@functools.lru_cache(_MAX_VISITED)
def _extended(chain: Chain, step: tuple[str, str]) -> Chain:
    """Return () for a chain that is too long or returns to a collection. It may descend one tree, by one member."""
    if chain[-2:] == (step, step):
        return chain
    collections = [collection for collection, _ in chain]
    has_tree = len(set(collections)) < len(collections)
    return (
        () if len(chain) == _MAX_DEPTH or step[0] in (collections if has_tree else collections[:-1]) else (*chain, step)
    )


def _basis(declared: Declaration, root: _Root, chain: Chain, request: str) -> str:
    parent = (declared.parents or {}).get(chain[0][1]) if len(chain) == 1 else None
    if parent and not root.below and matches((f"DELETE {parent}",), request):
        return notes.DECLARED
    if matches(declared.removed_by, request):
        return notes.EXPECTED
    if declared.has_default_removals and not root.below and default_removals.removes_referrers(request, chain[0][1]):
        return notes.EXPECTED if root.below is None else notes.NAMED
    if root.below is None or root.below[:1] not in ([], [chain[0][0]]):
        return notes.POSSIBLE
    return notes.LIKELY if root.parent.ids[0].isdecimal() and not root.below else notes.NAMED


RELATIONS: Final = Relations()
